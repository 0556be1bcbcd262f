import { startPostgres, type PostgresServer } from '@strandline/servers';
import {
  asReader,
  createOutbox,
  insertRows,
  outboxSource,
  rowsInTurn,
  rowsOf,
  TcpProxy,
  testDatabase,
  waitUntil,
  type TestDatabase,
} from '@strandline/test-kit';
import { deadLetters, postgres, type PostgresOptions, type Source } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { FAST_RECONNECT, reconnects, startRun } from '../shared/liveness-run.js';

function through(proxy: TcpProxy, db: TestDatabase, options: Partial<PostgresOptions> = {}): Source {
  const timeouts = { silenceTimeout: 1_000, connectTimeout: 1_000 };
  return postgres({ ...outboxSource(db, asReader(proxy.url)), ...FAST_RECONNECT, ...timeouts, ...options });
}

describe('a half-open connection to Postgres is replaced', () => {
  // postgres-ownership.test.ts freezes both sessions.
  test('when it is the idle SQL session', async () => {
    await using db = await testDatabase();
    await createOutbox(db);
    await using proxy = await TcpProxy.startPlain(db.url);
    await using run = await startRun(through(proxy, db));
    await insertRows(db.pool, rowsOf('k'));
    await run.history.untilSucceeded(1);
    proxy.freeze('sql');
    await insertRows(db.pool, rowsOf('k', 'k'));
    await run.history.untilSucceeded(3);
    expect(run.history.ids('started').length).toBe(3);
    expect(reconnects(run.pipeline)).toBe(1);
  });

  test('while the start snapshot is read', async () => {
    const rows = 5_000;
    await using db = await testDatabase();
    await createOutbox(db);
    await insertRows(db.pool, rowsInTurn(rows, 50));
    await using proxy = await TcpProxy.start(db.url);
    await using run = await startRun(through(proxy, db, { start: 'snapshot' }), {
      behaviour: { hold: ['*'] },
      window: { events: 100 },
    });
    await waitUntil('the window is full', () => run.pipeline.status().paused === 'window');
    proxy.freeze();
    run.handler.release();
    await run.history.untilSucceeded(rows);
    expect(reconnects(run.pipeline)).toBeGreaterThan(0);
    expect(run.history.ids('started').length).toBe(rows);
  });

  test('when new connections hang too, for a while', async () => {
    await using db = await testDatabase();
    await createOutbox(db);
    await using proxy = await TcpProxy.start(db.url);
    await using run = await startRun(through(proxy, db));
    proxy.freezeNewOnes();
    proxy.freeze();
    await insertRows(db.pool, rowsOf('k'));
    await waitUntil('a reconnect has failed', () => run.log.count('; reconnecting') >= 2);
    expect(run.pipeline.status()).toMatchObject({ state: 'running', source: { state: 'reconnecting' } });
    proxy.thaw();
    await run.history.untilSucceeded(1);
    expect(run.history.ids('started').length).toBe(1);
  });

  // The first connection after a loss only checks where the address leads.
  test.each([
    ['the SQL session before its first answer', { connection: 2, chunks: 3 }],
    ['the SQL session between two answers', { connection: 2, chunks: 6 }],
    ['the session that identifies the server', { connection: 3, chunks: 3 }],
    ['the replication session before the stream starts', { connection: 4, chunks: 3 }],
  ])('when a new connection hangs during its setup: %s', async (_, freeze) => {
    await using db = await testDatabase();
    await createOutbox(db);
    await using proxy = await TcpProxy.startPlain(db.url);
    // The proxy counts connections, so those of the SQL store go past it.
    await using run = await startRun(through(proxy, db), {
      deadLetters: deadLetters({ postgres: { url: db.url } }),
    });
    proxy.freezeLater(freeze);
    await db.pool.query(
      `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1`,
      [db.slot()],
    );
    await insertRows(db.pool, rowsOf('k'));
    await run.history.untilSucceeded(1);
    expect(run.history.ids('started').length).toBe(1);
    expect(run.log.count('; reconnecting'), 'one reconnect has failed').toBeGreaterThanOrEqual(2);
  });
});

describe('a fast shutdown of Postgres', () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await startPostgres({ exclusive: true });
  });
  afterAll(() => server[Symbol.asyncDispose]());

  test.each([
    ['while the outbox is idle', 0],
    ['while handlers run', 20],
    ['while the window is full and the socket is not read', 30_000],
  ])('is clean %s, and the stream continues after the restart', async (_, rows) => {
    await using db = await testDatabase(server.url);
    const outbox = await createOutbox(db);
    await using elsewhere = await testDatabase();
    await using run = await startRun(postgres({ ...outbox, ...FAST_RECONNECT }), {
      // A restart of the SQL store would begin a new session at its checkpoint.
      deadLetters: deadLetters({ postgres: { url: elsewhere.url } }),
      behaviour: { hold: ['*'] },
      window: { events: 100 },
    });
    const insert = `INSERT INTO outbox (key, payload) SELECT 'k' || i % 10, repeat('x', 300) FROM generate_series(1, $1::int) i`;
    if (rows > 0) await db.pool.query(insert, [rows]);
    const window = Math.min(rows, 100);
    await waitUntil('the window has all events that fit', () => run.pipeline.status().unsettled === window);
    if (rows > 10_000) {
      await waitUntil('the socket is not read', () => run.pipeline.status().source?.state === 'paused');
    }

    // A server that waits for the reader is ended by force, and crash recovery empties unlogged tables.
    await db.pool.query('CREATE UNLOGGED TABLE survivor AS SELECT 1');
    await server.stop('fast');
    await server.start();
    expect((await db.pool.query('TABLE survivor')).rowCount, 'the shutdown was clean').toBe(1);
    run.handler.release();
    await db.pool.query(insert, [10]);
    await run.history.untilSucceeded(rows + 10);
    expect(run.history.ids('started').length).toBe(rows + 10);
    expect(reconnects(run.pipeline)).toBe(1);
  });
});
