import { randomBytes } from 'node:crypto';
import { inboxAccessOf } from '@strandline/core';
import { databaseKinds, statementsOf } from '@strandline/test-kit';
import type { Pool, PoolClient } from 'pg';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { inboxGrants } from '../../../packages/handlers/src/inbox/statements/needs.js';
import {
  context,
  increment,
  InboxDatabase,
  outboxEvent,
  type Handle,
  type Tx,
} from '../shared/inbox-database.js';

const event = outboxEvent('1');

/** The statements that the message of `INBOX_SCHEMA` asks for. */
async function asked(work: Promise<unknown>): Promise<string[]> {
  const error: unknown = await work.then(
    () => null,
    (failure: unknown) => failure,
  );
  expect(error).toMatchObject({ code: 'INBOX_SCHEMA' });
  const [, statements = ''] = /exactly this: (.*);$/.exec((error as Error).message) ?? [];
  return statementsOf(statements);
}

describe.each(databaseKinds)('%s: the table of an inbox', (kind) => {
  test('is made at the first use, by whoever comes first', async () => {
    await using db = await InboxDatabase.create(kind);
    const handlers = Array.from({ length: 8 }, () => db.handler(increment(db.isPostgres)));
    await Promise.all(handlers.map((handle, n) => handle(outboxEvent(String(n)), context())));
    expect([await db.counter('k'), await db.records()]).toEqual([8, 8]);
  });

  test('is asked for when it is missing and not to be made; with the statements asked for it works', async () => {
    await using db = await InboxDatabase.create(kind);
    const options = { create: false, table: 'our inbox' };
    const handle = db.handler(increment(db.isPostgres), options);
    const statements = await asked(handle(event, context()));
    expect(await db.counter('k')).toBe(0);
    for (const statement of statements) await db.run(statement);
    for (let n = 0; n < 2; n += 1) await handle(event, context());
    expect(await db.counter('k')).toBe(1);
  });

  test('is asked for by a user who may not make it', async () => {
    await using db = await InboxDatabase.create(kind);
    const url = await db.poorUser();
    const poor = db.handler(increment(db.isPostgres), {}, { url });
    const statements = await asked(poor(event, context()));
    for (const statement of statements) await db.run(statement);
    if (db.isPostgres) await db.run('GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC');
    for (let n = 0; n < 2; n += 1) await poor(event, context());
    expect([await db.counter('k'), await db.records()]).toEqual([1, 1]);
  });

  test('lies in another schema when it is told so, and may have any name', async () => {
    await using db = await InboxDatabase.create(kind);
    const [row] = await db.run(
      'SELECT DATABASE() AS name'.replace('DATABASE', db.isPostgres ? 'current_schema' : 'DATABASE'),
    );
    const options = { table: `${String(row?.['name'])}.In"\`box` };
    for (let n = 0; n < 2; n += 1) await db.handler(increment(db.isPostgres), options)(event, context());
    expect(await db.counter('k')).toBe(1);
    expect(await db.records(db.isPostgres ? '"In""`box"' : '`In"``box`')).toBe(1);
    const nowhere = db.handler(increment(db.isPostgres), { table: 'nowhere.inbox' });
    await asked(nowhere(event, context()));
  });

  test.each([
    ['a missing key', (ddl: string) => ddl.replace(/, PRIMARY KEY \(inbox, event\)/, '')],
    [
      'a key of too much',
      (ddl: string) => ddl.replace('KEY (inbox, event)', 'KEY (inbox, event, recorded_at)'),
    ],
    ['another type', (ddl: string) => ddl.replace(/event (bytea|BINARY\(32\))/, 'event VARCHAR(32)')],
    [
      'a missing column',
      (ddl: string) =>
        ddl
          .replace(/recorded_at (timestamptz|DATETIME\(6\))/, 'at timestamp')
          .replace('inbox, recorded_at', 'inbox'),
    ],
    [
      'what does not roll back',
      (ddl: string) =>
        ddl
          .replace('InnoDB', 'MyISAM')
          .replace('CREATE TABLE', kind === 'postgres' ? 'CREATE UNLOGGED TABLE' : 'CREATE TABLE'),
    ],
  ])('is refused with %s', async (_, change) => {
    await using db = await InboxDatabase.create(kind);
    const [ddl = ''] = await asked(db.handler(increment(db.isPostgres), { create: false })(event, context()));
    expect(change(ddl)).not.toBe(ddl);
    await db.run(change(ddl));
    await asked(db.handler(increment(db.isPostgres))(event, context()));
    expect(await db.counter('k')).toBe(0);
  });

  test('that was dropped is made anew by the next attempt', async () => {
    await using db = await InboxDatabase.create(kind);
    const handle = db.handler(increment(db.isPostgres));
    await handle(event, context());
    await db.run('DROP TABLE strandline_inbox');
    await expect(handle(event, context())).rejects.toBeDefined();
    await handle(event, context());
    expect([await db.counter('k'), await db.records()]).toEqual([2, 1]);
  });

  describe('with a schema for each tenant', () => {
    /** Returns the statement that enters the tenant's schema. */
    async function addTenant(db: InboxDatabase): Promise<{ enter: string; name: string } & AsyncDisposable> {
      const name = `${new URL(db.url).pathname.slice(1)}_t`;
      await db.run(`CREATE SCHEMA ${name}`);
      const drop = async (): Promise<void> => {
        if (!db.isPostgres) await db.run(`DROP SCHEMA ${name}`);
      };
      return {
        name,
        enter: db.isPostgres ? `SET search_path TO ${name}` : `USE ${name}`,
        [Symbol.asyncDispose]: drop,
      };
    }

    test('stays where it is when an effect enters one', async () => {
      await using db = await InboxDatabase.create(kind);
      await using tenant = await addTenant(db);
      const effect = vi.fn((tx: Tx) => tx.run(tenant.enter));
      const handle = db.handler(effect, {}, { max: 1 });
      for (const id of ['1', '2', '1']) await handle(outboxEvent(id), context());
      expect([effect.mock.calls.length, await db.records()]).toEqual([2, 2]);
    });

    test.each([true, false])(
      'is the usual one if the first connection is in one (exists: %s)',
      async (exists) => {
        await using db = await InboxDatabase.create(kind);
        await using tenant = await addTenant(db);
        const effect = vi.fn();
        if (exists) await db.handler(effect)(event, context());
        const { pool } = db.open(1);
        await (pool as Pool).query(tenant.enter);
        for (const handle of [db.handlerOn(pool, effect), db.handler(effect)]) await handle(event, context());
        expect([effect.mock.calls.length, await db.records()]).toEqual([1, 1]);
      },
    );

    test('is the one in the schema that a hook gives each new connection', async () => {
      await using db = await InboxDatabase.create(kind);
      await using tenant = await addTenant(db);
      const effect = vi.fn();
      await db.handler(effect, { table: `${tenant.name}.strandline_inbox` })(event, context());
      // Another service's.
      if (db.isPostgres) await db.handler(() => undefined)(outboxEvent('2'), context());
      const { pool } = db.open(1);
      const hook = (connection: PoolClient): void => void connection.query(tenant.enter);
      (pool as Pool).on((db.isPostgres ? 'connect' : 'connection') as 'connect', hook);
      await db.handlerOn(pool, effect)(event, context());
      expect(effect).toHaveBeenCalledOnce();
    });
  });

  describe('is pruned', () => {
    const hour = 3_600_000;

    beforeEach(() => {
      vi.useFakeTimers({ toFake: ['performance'] });
    });
    afterEach(() => {
      vi.useRealTimers();
    });

    const hoursAgo = (n: number): string =>
      new Date(Date.now() - n * hour).toISOString().replace('Z', '000Z');

    /** Adds records that are so many hours old. */
    async function addRecords(db: InboxDatabase, inbox: string, ages: readonly number[]): Promise<void> {
      for (const age of ages) {
        const at = db.isPostgres
          ? `statement_timestamp() - interval '${String(age)} hours'`
          : `UTC_TIMESTAMP(6) - INTERVAL ${String(age)} HOUR`;
        await db.run(`INSERT INTO strandline_inbox (inbox, event, recorded_at) VALUES (?, ?, ${at})`, [
          inbox,
          randomBytes(32),
        ]);
      }
    }

    /** The ages of the records in hours. */
    async function ages(db: InboxDatabase, inbox = 'shop'): Promise<number[]> {
      const age = db.isPostgres
        ? `EXTRACT(epoch FROM statement_timestamp() - recorded_at) / 3600`
        : 'TIMESTAMPDIFF(SECOND, recorded_at, UTC_TIMESTAMP(6)) / 3600';
      const rows = await db.run(`SELECT ${age} AS age FROM strandline_inbox WHERE inbox = ?`, [inbox]);
      return rows.map((row) => Math.round(Number(row['age']))).toSorted((a, b) => b - a);
    }

    /** A handler whose table is there, and empty. */
    async function prepare(db: InboxDatabase, kept: number): Promise<Handle> {
      const handle = db.handler(() => undefined, { keep: kept });
      await handle(outboxEvent('first'), context());
      await db.run('DELETE FROM strandline_inbox');
      return handle;
    }

    test('of what is older than all that is not settled and saved, by as much as is kept', async () => {
      await using db = await InboxDatabase.create(kind);
      const handle = await prepare(db, 3 * hour);
      await addRecords(db, 'shop', [30, 11, 9, 2]);
      await addRecords(db, 'mails', [30]);
      // Nothing is known.
      vi.advanceTimersByTime(61_000);
      await handle(outboxEvent('1'), context({ settledBefore: null }));
      expect(await ages(db)).toEqual([30, 11, 9, 2, 0]);
      // What is needed goes back to seven hours, and three before that.
      await handle(outboxEvent('2'), context({ settledBefore: hoursAgo(7) }));
      expect(await ages(db)).toEqual([9, 2, 0, 0]);
      // Once a minute.
      await handle(outboxEvent('3'), context({ settledBefore: hoursAgo(0) }));
      expect(await ages(db)).toEqual([9, 2, 0, 0, 0]);
      vi.advanceTimersByTime(61_000);
      await handle(outboxEvent('4'), context({ settledBefore: hoursAgo(0) }));
      expect(await ages(db)).toEqual([2, 0, 0, 0, 0]);
      expect(await ages(db, 'mails')).toEqual([30]);
    });

    test('by a user who has only the grants of setup', async () => {
      await using db = await InboxDatabase.create(kind);
      await prepare(db, hour);
      await addRecords(db, 'shop', [30]);
      const url = await db.poorUser();
      const { username, pathname } = new URL(url);
      const table = { schema: db.isPostgres ? 'public' : pathname.slice(1), name: 'strandline_inbox' };
      await db.run(
        db.isPostgres
          ? `REVOKE ALL ON strandline_inbox FROM ${username}`
          : `REVOKE ALL, GRANT OPTION FROM ${username}`,
      );
      for (const grant of inboxGrants(db.isPostgres ? 'postgres' : 'mysql', table, username))
        await db.run(grant);
      const handle = db.handler(() => undefined, { keep: hour }, { url });
      vi.advanceTimersByTime(61_000);
      await handle(outboxEvent('1'), context({ settledBefore: hoursAgo(0) }));
      expect(await ages(db)).toEqual([0]);
    });

    test('never of what is younger than is kept, whatever the clock of the outbox says', async () => {
      await using db = await InboxDatabase.create(kind);
      const handle = await prepare(db, 3 * hour);
      await addRecords(db, 'shop', [4, 2]);
      vi.advanceTimersByTime(61_000);
      await handle(outboxEvent('1'), context({ settledBefore: '2099-01-01T00:00:00.000000Z' }));
      expect(await ages(db)).toEqual([2, 0]);
    });

    test('not right after the start: what was in flight before comes again first', async () => {
      await using db = await InboxDatabase.create(kind);
      const handle = await prepare(db, 3 * hour);
      await addRecords(db, 'shop', [30]);
      vi.advanceTimersByTime(50_000);
      await handle(outboxEvent('1'), context({ settledBefore: hoursAgo(0) }));
      expect(await ages(db)).toEqual([30, 0]);
    });

    test('a replay distrusts all before the oldest record if an earlier release may have had a shorter keep', async () => {
      await using db = await InboxDatabase.create(kind);
      const access = inboxAccessOf(await prepare(db, 24 * hour)) ?? expect.fail('no inbox');
      await addRecords(db, 'shop', [1, 0]);
      const trustedHours = async (hasEarlierRelease: boolean): Promise<number> => {
        const request = { replay: 'again', live: 'shop', outboxServer: null, hasEarlierRelease };
        const [answer] = await access.lookUp(request, [outboxEvent('1')]);
        return Math.round((Date.now() - Number(answer?.state === 'missing' && answer.expiredUntil)) / hour);
      };
      expect([await trustedHours(false), await trustedHours(true)]).toEqual([22, 1]);
    });

    test('as fast as it grows, a piece with each turn', async () => {
      await using db = await InboxDatabase.create(kind);
      const handle = await prepare(db, 3 * hour);
      const many = Array.from({ length: 2_100 }, () => `(?, ?, '2020-01-01 00:00:00')`).join(', ');
      await db.run(
        `INSERT INTO strandline_inbox (inbox, event, recorded_at) VALUES ${many}`,
        Array.from({ length: 2_100 }, () => ['shop', randomBytes(32)]).flat(),
      );
      vi.advanceTimersByTime(61_000);
      const left: number[] = [];
      for (const id of ['1', '2', '3', '4']) {
        await handle(outboxEvent(id), context({ settledBefore: hoursAgo(0) }));
        left.push(await db.records());
      }
      // One row is the mark of the deletions.
      expect(left).toEqual([1_098, 95, 4, 5]);
    });
  });
});
