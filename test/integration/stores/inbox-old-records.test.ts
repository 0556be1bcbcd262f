import { CALL_RECORD, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { databaseKinds, TestLog } from '@strandline/test-kit';
import type mysql from 'mysql2/promise';
import pg from 'pg';
import { batchInbox, inbox, routeEffect } from 'strandline';
import { describe, expect, test } from 'vitest';
import { context, InboxDatabase, outboxEvent, type Handle } from '../shared/inbox-database.js';

const SECOND = 1_000;
const HOUR = 3_600_000;
const KEEP = 24 * HOUR;

/** Without a server, the inbox writes and reads only the id record, as releases up to 0.3.0 did. */
const OLD = null;

function on(outboxServer: string | null, log = new TestLog()): HandlerContext {
  return Object.assign(context({ log }), { [CALL_RECORD]: { outboxServer, markHandled: () => undefined } });
}

/** @param lead milliseconds by which its commit time is ahead of the inbox's clock */
function logged(id: string, transaction: string, lead: number): OutboxEvent {
  const commitTime = new Date(Date.now() + lead).toISOString();
  return outboxEvent(id, { type: 'paid', transaction: { id: transaction, ordinal: 1, commitTime } });
}

function repaired(event: OutboxEvent): OutboxEvent {
  return { ...event, position: 'snapshot:["repair"]' };
}

/** Each kind of inbox, on a pool of one connection in this time zone. */
async function inboxes(
  database: InboxDatabase,
  zone: string,
  applied: OutboxEvent[],
): Promise<Record<string, Handle>> {
  const { pool } = database.open(1);
  const one = (_: unknown, event: OutboxEvent): unknown => applied.push(event);
  const many = (_: unknown, events: readonly OutboxEvent[]): unknown => applied.push(...events);
  const routed = routeEffect({ paid: one }, { unknown: 'fail' });
  if (pool instanceof pg.Pool) await pool.query(`set time zone interval '${zone}' hour to minute`);
  else await pool.query(`set time_zone = '${zone}'`);
  // The overloads for both drivers are one function.
  const any = pool as mysql.Pool;
  const batch = batchInbox(any, many, { name: 'batch' });
  return {
    inbox: inbox(any, one, { name: 'single' }),
    batchInbox: (event, ctx) => batch([event], ctx),
    routeEffect: inbox(any, routed, { name: 'routed' }),
  };
}

describe.each(databaseKinds)('inbox records of 0.3.0 on %s', (kind) => {
  test('count while the clocks differ by less than keep, also if the releases take turns', async () => {
    await using database = await InboxDatabase.create(kind);
    const applied: OutboxEvent[] = [];
    const west = await inboxes(database, '-11:00', applied);
    const east = await inboxes(database, '+12:00', applied);
    for (const [name, first] of Object.entries(west))
      for (const lead of [-KEEP + HOUR, 0, 3 * SECOND, HOUR, KEEP - HOUR]) {
        const second = east[name] ?? expect.fail('no handler');
        const [a, b, c] = ['a', 'b', 'c'].map((id) => logged(id + String(lead), id, lead)) as [
          OutboxEvent,
          OutboxEvent,
          OutboxEvent,
        ];
        await first(a, on(OLD));
        for (const event of [a, b]) await second(event, on('server'));
        for (const event of [a, b, c]) await first(event, on(OLD));
        for (const event of [a, b, c, repaired(a), repaired(c)]) await second(event, on('server'));
        expect(applied.splice(0), `${name}, ${String(lead)} ms`).toEqual([a, b, c]);
      }
  });

  test('count for a row that the table gives first and the log afterwards', async () => {
    await using database = await InboxDatabase.create(kind);
    const applied: OutboxEvent[] = [];
    const handle = database.handler((_, event) => applied.push(event));
    const event = logged('1', '7', HOUR);
    await handle(event, on(OLD));
    await handle(repaired(event), on('server'));
    await handle(event, on('server'));
    expect(applied).toEqual([event]);
  });

  test('hide a new row with their id only within keep, and with a warning', async () => {
    await using database = await InboxDatabase.create(kind);
    const applied: OutboxEvent[] = [];
    const handle = database.handler((_, event) => applied.push(event), { keep: '2h' });
    const log = new TestLog();
    const old = ['1', '2', '3'].map((id) => logged(id, '7', -HOUR));
    for (const event of old) await handle(event, on(OLD));
    await database.run("update strandline_inbox set recorded_at = recorded_at - interval '1' minute");
    applied.length = 0;

    const [afterKeep, afterRedelivery] = [logged('1', '8', 3 * HOUR), logged('2', '8', HOUR)];
    await handle(afterKeep, on('server', log));
    // The redelivery leaves an origin record, which tells the next row apart.
    for (const event of [...old.slice(0, 2), afterRedelivery]) await handle(event, on('server', log));
    expect(log.lines.filter(({ level }) => level === 'warn')).toEqual([]);
    await handle(logged('3', '8', HOUR), on('server', log));
    expect(log.count('ids have started over')).toBe(1);
    for (const event of [...old, afterKeep, afterRedelivery]) await handle(event, on('server', log));
    expect(applied).toEqual([afterKeep, afterRedelivery]);
  });
});
