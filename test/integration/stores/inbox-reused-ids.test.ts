import { EventEmitter, once } from 'node:events';
import { CALL_RECORD, type HandlerContext, type OutboxEvent, type Witness } from '@strandline/core';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';
import { adapterInbox } from '../shared/inbox-adapters.js';
import { context, InboxDatabase, increment, outboxEvent } from '../shared/inbox-database.js';

/** Commit times before and after the inbox writes its records. */
const LONG_AGO = '2020-01-01T00:00:00.000000Z';
const LATER = '2200-01-01T00:00:00.000000Z';

/** The context of a pipeline that reads a table on this server. */
function on(outboxServer: string | null): HandlerContext {
  return Object.assign(context(), { [CALL_RECORD]: { outboxServer } });
}

/** The same in a pipeline that keeps witnesses. */
function inPipeline(outboxServer: string, kept: Witness[] = []): HandlerContext {
  const witnesses = {
    due: () => ({ key: null, witnesses: [...kept] }),
    add: (one: Witness) => kept.push(one),
  };
  return Object.assign(context(), { [CALL_RECORD]: { outboxServer, eventsOf: 'shop', witnesses } });
}

function logged(transaction: string, payloadText: string, commitTime = LONG_AGO): OutboxEvent {
  return outboxEvent('1', { payloadText, transaction: { id: transaction, ordinal: 1, commitTime } });
}

function repaired(payloadText: string): OutboxEvent {
  return { ...logged('0', payloadText, LATER), position: 'snapshot:["repair"]' };
}

type Delivery = readonly [event: OutboxEvent, server: string | null, outcome: 'applied' | 'skipped'];
const FIRST: Delivery = [logged('7', 'old'), 'a', 'applied'];
const keyless = (event: OutboxEvent): OutboxEvent => ({ ...event, key: `unordered:${event.position}` });
const withUuid = (event: OutboxEvent): OutboxEvent => ({
  ...event,
  id: '0198c0de-0000-7000-8000-000000000001',
});

/** All deliveries of a case have one id. Without a server, the inbox writes only the record that earlier releases wrote. */
const CASES: Readonly<Record<string, readonly Delivery[]>> = {
  'new rows, and redeliveries of each': [
    FIRST,
    [logged('8', 'new'), 'a', 'applied'],
    [logged('9', 'old'), 'a', 'applied'],
    [logged('7', 'old'), 'a', 'skipped'],
    [logged('8', 'new'), 'a', 'skipped'],
    [repaired('new'), 'a', 'skipped'],
  ],
  'a repair after the log': [FIRST, [repaired('old'), 'a', 'skipped'], [repaired('new'), 'a', 'applied']],
  'a repair after json became jsonb': [
    [logged('7', '{"zz":1,"a":[2]}'), 'a', 'applied'],
    [repaired('{"a": [2], "zz": 1}'), 'a', 'skipped'],
    [repaired('{"a": [1], "zz": 2}'), 'a', 'applied'],
    [logged('8', '{"a": [2], "zz": 1}', LATER), 'a', 'applied'],
  ],
  'the log after a repair': [
    [repaired('old'), 'a', 'applied'],
    [logged('7', 'old'), 'a', 'skipped'],
    [logged('8', 'old', LATER), 'a', 'applied'],
  ],
  'another server': [
    FIRST,
    [logged('7', 'old', LATER), 'b', 'skipped'],
    [logged('107', 'old'), 'c', 'skipped'],
    [logged('108', 'new'), 'd', 'applied'],
  ],
  'servers that cannot be told apart': [
    [logged('7', 'old'), '', 'applied'],
    [logged('107', 'old'), '', 'skipped'],
  ],
  'an equal row whose id was reused, whatever the clocks say': [
    FIRST,
    [{ ...logged('107', 'old'), reuse: 'r' }, 'b', 'applied'],
    [{ ...repaired('old'), reuse: 'r' }, 'b', 'skipped'],
  ],
  'a changed mapping': [FIRST, [logged('7', 'mapped otherwise'), 'a', 'skipped']],
  'a restore that reuses the transaction id': [FIRST, [logged('7', 'new', LATER), 'a', 'applied']],
  'a row without a key': [
    [keyless(logged('7', 'old')), 'a', 'applied'],
    [keyless(repaired('old')), 'a', 'skipped'],
  ],
  'a record of an earlier release': [
    [logged('7', 'old'), null, 'applied'],
    [logged('7', 'old'), 'a', 'skipped'],
    [repaired('old'), 'a', 'skipped'],
    [logged('8', 'old', LATER), 'a', 'applied'],
    [logged('8', 'old', LATER), 'a', 'skipped'],
  ],
  'a rollback to an earlier release': [FIRST, [logged('7', 'old'), null, 'skipped']],
  'a UUID': [
    [withUuid(logged('7', 'old')), 'a', 'applied'],
    [withUuid(logged('8', 'new', LATER)), 'a', 'skipped'],
  ],
};

describe.each(databaseKinds)('%s', (kind) => {
  const truncate = `truncate table outbox${kind === 'postgres' ? ' restart identity' : ''}`;

  test('an inbox tells a new row with an old id from a redelivery', async () => {
    await using database = await InboxDatabase.create(kind);
    const { pool } = database.open(2);
    for (const [index, [name, deliveries]] of Object.entries(CASES).entries()) {
      const applied = new Set<OutboxEvent>();
      const handle = database.handlerOn(pool, (_, event) => applied.add(event), {
        name: `n${String(index)}`,
      });
      for (const [event, server] of deliveries) await handle(event, on(server));
      const outcomes = deliveries.map(([event]) => (applied.has(event) ? 'applied' : 'skipped'));
      expect(outcomes, name).toEqual(deliveries.map(([, , outcome]) => outcome));
    }
  });

  test('a batch can hold old rows, new rows with their ids, and repeats of both', async () => {
    await using database = await InboxDatabase.create(kind);
    const applied: OutboxEvent[] = [];
    const handle = database.batchHandler((_, events) => applied.push(...events));
    const rowsOf = (transaction: string): OutboxEvent[] =>
      Array.from({ length: 1_500 }, (_, id) => ({ ...logged(transaction, 'same'), id: String(id) }));
    const [first, second, third] = [rowsOf('1'), rowsOf('2'), rowsOf('3')];
    await handle([...first, ...second.slice(0, 700), ...first], on('a'));
    await handle([...second, ...first, ...third], on('a'));
    await handle([...third, ...second, repaired('same')], on('a'));
    expect(applied).toEqual([...first, ...second, ...third]);
  });

  test('of two processes that get a new row with an old id, one applies it', async () => {
    await using database = await InboxDatabase.create(kind);
    const steps = new EventEmitter();
    const isInside = once(steps, 'inside');
    let calls = 0;
    await database.handler(() => undefined)(logged('7', 'old'), on('a'));
    const first = database.handler(() => {
      steps.emit('inside');
      return once(steps, 'commit');
    })(logged('8', 'new'), on('a'));
    await isInside;
    const second = database.handler(() => (calls += 1))(logged('8', 'new'), on('a'));
    await database.untilWaiting();
    steps.emit('commit');
    await Promise.all([first, second]);
    expect(calls).toBe(0);
  });

  test('after TRUNCATE an inbox applies equal rows once, when an operator has called them new', async () => {
    await using database = await InboxDatabase.create(kind);
    await using stage = await HistoryStage.create(kind);
    const applied: string[] = [];
    const effect = database.handler((_, { id }) => applied.push(id), { name: 'effects' });
    const handle = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
      await effect(event, ctx);
      stage.record(event);
    };
    await stage.deliver(['a'], { handle });
    await stage.insert('a', 'b');
    await stage.sql(truncate);
    await stage.insert('a', 'a', 'b', 'c');

    await expect((await stage.start({ handle })).finished).rejects.toMatchObject({
      code: 'HISTORY_IDS_REUSED',
    });
    await stage.define().verify({ acceptReused: 'new' });
    await stage.start({ handle });
    await waitUntil('all are handled', () => stage.handled.length === 7);
    expect(applied.toSorted()).toEqual(['1', '1', '2', '2', '3', '3', '4']);
  });
});

test.each(databaseKinds)(
  "%s: an inbox whose clock is behind skips an event that comes again from another server's log",
  async (kind) => {
    await using db = await InboxDatabase.create(kind);
    const commitTime = new Date(Date.now() + 3_600_000).toISOString();
    const effect = increment(db.isPostgres);
    for (const [id, handle] of [db.handler(effect), adapterInbox(db, effect)].entries()) {
      const deliver = (transaction: string, server: string): Promise<void> =>
        handle({ ...logged(transaction, 'same', commitTime), id: String(id + 1) }, inPipeline(server));
      await deliver('7', 'a');
      await deliver('107', 'b');
    }
    expect(await db.counter('k')).toBe(2);
  },
);

test.each(databaseKinds)(
  "%s: an inbox whose clock is ahead applies an equal row with an old id from another server's log",
  async (kind) => {
    await using db = await InboxDatabase.create(kind);
    const now = Date.now.bind(Date);
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() - 3_600_000);
    onTestFinished(() => {
      clock.mockRestore();
    });
    const handle = db.handler(increment(db.isPostgres));
    await handle(logged('7', 'same', new Date(Date.now()).toISOString()), inPipeline('a'));
    await handle(logged('107', 'same', new Date(Date.now() + 60_000).toISOString()), inPipeline('b'));
    expect(await db.counter('k')).toBe(2);
  },
);

test.each(databaseKinds)(
  '%s: the record of a row that is read again may expire, although it has become a witness',
  async (kind) => {
    await using db = await InboxDatabase.create(kind);
    const handle = db.handler(increment(db.isPostgres));
    const row = withUuid(repaired('old'));
    await handle(row, inPipeline('a'));
    await db.run("UPDATE strandline_inbox SET recorded_at = '2020-01-01' WHERE inbox = 'shop'");
    const kept: Witness[] = [];
    await handle(row, inPipeline('a', kept));
    expect(kept).toHaveLength(1);
    // The record makes way for a mark, as in an expiry.
    await db.run(
      "UPDATE strandline_inbox SET inbox = 'shop:expired', recorded_at = '2020-01-03' WHERE inbox = 'shop'",
    );
    await handle(logged('8', 'new'), inPipeline('a', kept));
    expect(await db.counter('k')).toBe(2);
  },
);
