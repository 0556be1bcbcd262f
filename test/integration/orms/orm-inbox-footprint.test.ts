import { randomUUID } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import { ormPackages, TcpProxy, TestLog, waitUntil } from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { definePipeline, inbox, memoryOffsets, type InboxAdapter, type Pipeline } from 'strandline';
import { memorySource, runPipeline } from 'strandline/testing';
import { beforeAll, describe, expect, test } from 'vitest';
import { context, outboxEvent, type Handle, type InboxDatabase } from '../shared/inbox-database.js';
import { createDatabase, dropDatabase, openApp, type Tx } from './outbox-libraries/orm-apps.js';
import type { Orm } from './outbox-libraries/orm-sources.js';

/** Beside the effect's own, as in the README of the package. */
const ROUND_TRIPS = {
  postgres: {
    prisma: 6,
    prisma8: 6,
    drizzle: 5,
    kysely: 6,
    typeorm: 5,
    knex: 5,
    sequelize: 5,
    mikro: 8,
    adapter: 8,
  },
  mysql: { prisma: 7, drizzle: 7, kysely: 7, typeorm: 7, knex: 7, sequelize: 7, mikro: 8 },
};

beforeAll(() => ormPackages.install(), 900_000);

describe.each(['postgres', 'mysql'] as const)('on %s', (kind) => {
  let db: InboxDatabase;

  beforeAll(async () => {
    db = await createDatabase(kind);
    return () => dropDatabase(db);
  });

  test.each(Object.entries(ROUND_TRIPS[kind]))(
    'an event through %s takes %i round trips',
    async (orm, expected) => {
      await using proxy = await TcpProxy.start(db.url);
      await using app = await openApp(orm as Orm, proxy.url, { connections: 1, useTextProtocol: true });
      const handle = app.inbox(() => undefined);
      const counts: number[] = [];
      for (let n = 0; n < 6; n += 1) {
        const before = proxy.roundTrips;
        await handle(outboxEvent(randomUUID()), context());
        counts.push(proxy.roundTrips - before);
      }
      // The first event checks the table. A pool may also test a connection that was idle.
      expect(Math.min(...counts)).toBe(expected);
    },
  );

  /** Starts a pipeline, and waits until it has handled an event. */
  async function started(handle: Handle): Promise<Pipeline> {
    const source = memorySource();
    source.append({ key: 'k', payload: { cents: 1 } });
    const pipeline = definePipeline({
      name: randomUUID(),
      source,
      offsets: memoryOffsets(),
      handle,
      log: new TestLog(),
    });
    await pipeline.start();
    await waitUntil('the event is handled', () => pipeline.status().settled === 1);
    return pipeline;
  }

  const listenersOf = (pool: Pick<EventEmitter, 'eventNames' | 'listenerCount'>): string =>
    pool
      .eventNames()
      .map((name) => `${String(name)} ${String(pool.listenerCount(name))}`)
      .join();

  test("a pool's listeners go with the last pipeline", async () => {
    const pool = kind === 'postgres' ? new pg.Pool({ connectionString: db.url }) : mysql.createPool(db.url);
    await using _ = { [Symbol.asyncDispose]: () => pool.end() };
    const before = listenersOf(pool);
    const make = () => inbox(pool as pg.Pool, () => undefined, { table: 'of_pool' });
    const [shared, other] = [make(), make()];
    const during = listenersOf(pool);
    const pipelines = [await started(shared), await started(shared), await started(other)];
    const found: string[] = [];
    for (const pipeline of pipelines.toReversed()) {
      await pipeline.stop();
      found.push(listenersOf(pool));
    }
    expect(during).not.toBe(before);
    expect(found).toEqual([during, during, before]);
    await shared(outboxEvent(randomUUID()), context());
    expect(listenersOf(pool)).toBe(during);
  });

  test.runIf(kind === 'postgres')("Drizzle's pool and its connections keep no listener", async () => {
    await using app = await openApp('drizzle', db.url, { connections: 1 });
    const { $client: pool } = app.client as unknown as { $client: pg.Pool };
    const state = async (): Promise<string[]> => {
      const client = await pool.connect();
      client.release();
      return [listenersOf(pool), listenersOf(client)];
    };
    const pipeline = await started(app.handle);
    expect(await state()).toEqual(['error 1,acquire 1,remove 1', 'error 2']);
    await pipeline.stop();
    // The pool has one of its own on an idle connection.
    expect(await state()).toEqual(['', 'error 1']);
  });

  test("Prisma's engine keeps its own methods, also under an adapter", async () => {
    await using app = await openApp('prisma', db.url);
    const client = app.client as unknown as Tx & { _engine: Tx };
    const methods = (): unknown[] =>
      ['transaction', 'request', 'requestBatch'].map((name) => Reflect.get(client, '_engine')[name]);
    const before = methods();
    const adapter: InboxAdapter<Tx> = {
      transaction: async (work) =>
        await client['$transaction']?.(work, { timeout: 600_000, maxWait: 600_000 }),
      runSql: app.run,
    };
    for (const given of [app.client, adapter]) {
      const handle = inbox(given, (tx, { key }) => app.pay(tx, key, 1));
      expect((await runPipeline({ handle }, [{ key: 'a' }, { key: 'b' }])).handled).toHaveLength(2);
    }
    expect(methods()).toEqual(before);
  });
});
