import { randomUUID } from 'node:crypto';
import type { HandlerParts } from '@strandline/core';
import { ormPackages, TestLog } from '@strandline/test-kit';
import { inbox, routeEffect, type InboxAdapter } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { context, gate, outboxEvent, type Handle, type InboxDatabase } from '../shared/inbox-database.js';
import { createDatabase, dropDatabase, openApp, ormsOn, type Tx } from './outbox-libraries/orm-apps.js';

const SHARED = { shareTransactions: true };
const nothing = (): void => undefined;

/** Delivers so many events, whose payloads count from 1, and returns the number of warnings. */
async function warningsOf(handle: Handle, events: number, options: object = {}): Promise<number> {
  const log = new TestLog();
  const { failed } = await runPipeline(
    { handle, log, onMistake: 'fail', ...options },
    Array.from({ length: events }, (_, n) => ({
      id: randomUUID(),
      key: String(n),
      type: 'paid',
      payload: n + 1,
    })),
  );
  expect(failed).toEqual([]);
  return log.count('sent nothing through its transaction');
}

beforeAll(() => ormPackages.install(), 900_000);

describe.each(['postgres', 'mysql'] as const)(
  'on %s, effects that leave their transaction unused',
  (kind) => {
    let db: InboxDatabase;

    beforeAll(async () => {
      db = await createDatabase(kind);
      return () => dropDatabase(db);
    });

    const OF_POOL = { table: 'of_pool' };

    test.each([false, true])(
      'get one warning at the hundredth, with shareTransactions %s',
      async (shareTransactions) => {
        const handle = db.handler(nothing, { ...OF_POOL, shareTransactions });
        // A shared transaction that takes too long is repeated, and its effects then count again.
        const first = shareTransactions ? 10 : 99;
        expect([
          await warningsOf(handle, first),
          await warningsOf(handle, 100 - first),
          await warningsOf(handle, 110),
        ]).toEqual([0, 1, 0]);
      },
    );

    test('get none if one of them sends a statement, however late', async () => {
      const others = gate();
      const handle = db.handler(async (tx, { payload }) => {
        if (payload === 120) others.open();
        if (payload === 1) await others.promise.then(() => tx.run('SELECT 1'));
      }, OF_POOL);
      expect(await warningsOf(handle, 120)).toBe(0);
    });

    test.each(['single', 'shared', 'batch'])(
      'count in %s calls unless a router ignores their events',
      async (how) => {
        const deliver = (unknown: typeof nothing | 'ignore'): Promise<number> => {
          const effect = routeEffect({ shipped: nothing }, { unknown });
          return how === 'batch'
            ? warningsOf(db.batchHandler(effect, OF_POOL) as never, 110, { batch: { across: 'keys' } })
            : warningsOf(db.handler(effect, { ...OF_POOL, shareTransactions: how === 'shared' }), 110);
        };
        expect([await deliver('ignore'), await deliver(nothing)]).toEqual([0, 1]);
      },
    );

    test.each(ormsOn(kind))('are told from every use of it through %s', async (orm) => {
      await using app = await openApp(orm, db.url);
      const warningsAfter = (first: (tx: Tx) => unknown): Promise<number> =>
        warningsOf(
          app.inbox((tx, { payload }) => (payload === 1 ? first(tx) : undefined), SHARED),
          110,
        );
      const uses: Record<string, (tx: Tx) => unknown> = {
        model: (tx) => app.pay(tx, 'k', 1),
        read: (tx) => app.run(tx, 'SELECT 1'),
        together: (tx) => Promise.all([app.pay(tx, 'k', 1), app.pay(tx, 'k', 2)]),
        executor: (tx) => app.executor(tx).run('SELECT 1', []),
        ...(orm !== 'kysely' && { nested: (tx) => app.nested(tx, (own) => app.pay(own, 'k', 1)) }),
        ...(orm === 'mikro' && { flush: (em) => void em['create']?.('Payment', { orderId: 'k', cents: 1 }) }),
      };
      for (const [name, use] of Object.entries(uses)) expect(await warningsAfter(use), name).toBe(0);
      const isObserved = orm !== 'adapter' && orm !== 'prisma8';
      expect(await warningsAfter(() => app.runAlone('SELECT 1'))).toBe(isObserved ? 1 : 0);
    });
  },
);

interface PostgresJs {
  begin(work: (tx: PostgresJs) => Promise<void>): Promise<void>;
  unsafe(sql: string): Promise<unknown>;
  end(): Promise<void>;
}

const ADD = `UPDATE counters SET n = n + 1 WHERE k = 'a'`;

async function withPostgresJs(name: string): Promise<{
  db: Awaited<ReturnType<typeof createDatabase>>;
  client: InboxAdapter<Tx>;
  onAdapter: () => Handle;
}> {
  const db = await createDatabase('postgres');
  onTestFinished(() => dropDatabase(db));
  const { default: postgres } = (await ormPackages.import(name)) as {
    default: (url: string, options: object) => PostgresJs;
  };
  const { drizzle } = (await ormPackages.import('drizzle-orm/postgres-js')) as {
    drizzle: (sql: PostgresJs) => InboxAdapter<Tx>;
  };
  const sql = postgres(db.url, { onnotice: nothing });
  onTestFinished(() => sql.end());
  const adapter: InboxAdapter<PostgresJs> = {
    transaction: (work) => sql.begin(work),
    runSql: (tx, text) => tx.unsafe(text),
  };
  return { db, client: drizzle(sql), onAdapter: () => inbox(adapter, (tx) => tx.unsafe(ADD)) };
}

test('Postgres.js 3 is refused under Drizzle and in an adapter, also inside a function', async () => {
  const { db, client, onAdapter } = await withPostgresJs('postgres-3');
  const refused = { code: 'INBOX_DRIVER', remedy: expect.stringContaining('version 4') as string };
  expect(() => inbox(client, nothing)).toThrow(expect.objectContaining(refused));
  await expect(runPipeline({ handle: onAdapter() }, [])).rejects.toMatchObject(refused);
  await expect((onAdapter() as HandlerParts).diagnose?.({} as never)).rejects.toMatchObject(refused);
  const hidden = onAdapter();
  await expect(
    runPipeline({ handle: (event, ctx) => hidden(event, ctx) }, [{ key: 'a' }]),
  ).rejects.toMatchObject(refused);
  expect(await db.counter('a')).toBe(0);
});

test('Postgres.js 4 is accepted, and warned of only if its transactions are unused', async () => {
  const { db, client, onAdapter } = await withPostgresJs('postgres');
  const onDrizzle = (): Handle => inbox(client, (tx) => tx['execute']?.(ADD));
  for (const handle of [onDrizzle(), onAdapter()]) await handle(outboxEvent(randomUUID()), context());
  expect(await db.counter('a')).toBe(2);
  expect([await warningsOf(onDrizzle(), 100), await warningsOf(inbox(client, nothing, SHARED), 100)]).toEqual(
    [0, 1],
  );
});
