import { setTimeout as sleep } from 'node:timers/promises';
import { startMariadb, startMysql, startPostgres, startRedis } from '@strandline/servers';
import {
  databaseKinds,
  faultless,
  idsOf,
  MemoryHistory,
  onceEach,
  recorded,
  rowsInTurn,
  rowsOf,
  sourceKinds,
  TcpProxy,
  testDatabase,
  TestLog,
  testOutbox,
  testRandom,
  testRedis,
  waitUntil,
  watchFor,
  type DatabaseKind,
  type TestOutbox,
} from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  memoryOffsets,
  redisOffsets,
  type OffsetStore,
  type Source,
} from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { FAST_RECONNECT, reconnects, startRun } from '../shared/liveness-run.js';

/** Milliseconds. More than twice each timeout of `withShortTimeouts` and of the MySQL servers below. */
const SEVERAL_TIMEOUTS = 4_500;

function startServer(kind: DatabaseKind) {
  if (kind === 'postgres') return startPostgres({ exclusive: true });
  return (kind === 'mysql' ? startMysql : startMariadb)({
    exclusive: true,
    settings: { 'net-write-timeout': '2' },
  });
}

/** On Postgres the server times out a silent reader. On MySQL the reader times out a silent server. */
function withShortTimeouts(kind: DatabaseKind, outbox: TestOutbox): Source {
  if (kind !== 'postgres') return outbox.source({ ...FAST_RECONNECT, silenceTimeout: 2_000 });
  const url = new URL(outbox.url);
  url.searchParams.set('options', '-c wal_sender_timeout=1500ms');
  return outbox.source({ ...FAST_RECONNECT, url: url.href });
}

/** Inserts more than the source and the socket buffers hold, and returns the number of rows. */
async function insertBacklog(kind: DatabaseKind, outbox: TestOutbox): Promise<number> {
  if (kind === 'postgres') {
    // One transaction, so that the reader pauses inside it. The server generates the rows: encoding them here would
    // block the event loop, and with it the reader's status messages.
    await using session = await outbox.session();
    await session.run(
      `INSERT INTO outbox (key, payload) SELECT 'k' || i % 50, repeat('x', 300) FROM generate_series(1, 30000) i`,
    );
    return 30_000;
  }
  const rows = rowsInTurn(500, 50).map(({ key }) => ({ key, payload: 'x'.repeat(2_000) }));
  for (let count = 0; count < 40; count += 1) await outbox.insert(rows);
  return 40 * rows.length;
}

/** Whether the event succeeded more than a second before its run ended. The saved offset must include such an event. */
function wasSettledLongBefore({ entries }: MemoryHistory, id: string): boolean {
  const settled = entries.find(({ what, ids: [first] }) => what === 'succeeded' && first === id);
  const last = entries.findLast(({ run }) => run === settled?.run);
  return settled !== undefined && last !== undefined && last.at - settled.at > 1_000;
}

describe.each(databaseKinds)('the stream from %s', (kind) => {
  let server: Awaited<ReturnType<typeof startServer>>;
  beforeAll(async () => {
    server = await startServer(kind);
  });
  afterAll(() => server[Symbol.asyncDispose]());

  if (kind !== 'mariadb')
    test('stays connected while the outbox is idle and a handler is slow', async () => {
      await using outbox = await testOutbox(kind, server.url);
      await using run = await startRun(withShortTimeouts(kind, outbox), { behaviour: { hold: ['slow'] } });
      await outbox.insert(rowsOf('slow'));
      await run.history.until('the slow handler runs', () => run.history.isRunning('slow', 1));
      await watchFor(
        SEVERAL_TIMEOUTS,
        'connected',
        () => run.pipeline.status().source?.state === 'streaming',
      );
      run.handler.release();
      await run.history.untilSucceeded(1);
      expect(reconnects(run.pipeline)).toBe(0);
    });

  test('stays connected while the window is full and the socket is not read', async () => {
    await using outbox = await testOutbox(kind, server.url);
    const witness = await outbox.witness();
    await using run = await startRun(withShortTimeouts(kind, outbox), {
      behaviour: { hold: ['*'] },
      window: { events: 500 },
    });
    const rows = await insertBacklog(kind, outbox);
    // The source alone also pauses briefly while it checks that a transaction is visible.
    const isPaused = (): boolean => {
      const { paused, source } = run.pipeline.status();
      return paused === 'window' && source?.state === 'paused';
    };
    await waitUntil('the window is full and the socket is not read', isPaused);
    await watchFor(SEVERAL_TIMEOUTS, 'paused and connected', isPaused);
    run.handler.release();
    await run.history.untilSucceeded(rows);
    expect(reconnects(run.pipeline)).toBe(0);
    expect(outbox.check(await witness.events(), run.history)).toEqual(onceEach);
  });

  test('loses no event when the server is killed under load and restarted', async () => {
    await using outbox = await testOutbox(kind, server.url);
    await using elsewhere = await testDatabase();
    const witness = await outbox.witness();
    const history = new MemoryHistory();
    const log = new TestLog();
    await using pipeline = definePipeline({
      name: 'alive',
      source: outbox.source(FAST_RECONNECT),
      offsets: memoryOffsets(),
      // A restart of the SQL store repeats the events since its checkpoint, which would hide those that the stream repeats.
      deadLetters: deadLetters({ postgres: { url: elsewhere.url } }),
      log,
      // Each epoch begins at the saved offset, as a new process does.
      handle: (event, { attempt }) =>
        recorded(history.record, { run: pipeline.status().epoch ?? 0, attempt, events: [event] }, () =>
          sleep(testRandom() * 5),
        ),
    });
    await pipeline.start();
    await using writers = outbox.writers({ tolerant: true });
    for (let kill = 1; kill <= 2; kill += 1) {
      await history.untilSucceeded(history.succeeded.size + 200);
      await server.kill();
      // A slot outlasts its connection. MySQL's lock does not, so there the pipeline loses ownership.
      await waitUntil('the pipeline notices', () =>
        kind === 'postgres'
          ? pipeline.status().source?.state === 'reconnecting'
          : log.count('lost ownership') === kill,
      );
      await server.start();
    }
    await history.untilSucceeded(history.succeeded.size + 200);
    await writers.stop();
    const committed = await witness.events();
    await history.untilSucceeded(committed.length);

    const judgement = outbox.check(committed, history);
    if (kind === 'postgres') {
      expect(judgement).toEqual(onceEach);
      expect(reconnects(pipeline)).toBeGreaterThanOrEqual(2);
    } else {
      expect(judgement).toMatchObject(faultless);
      expect(idsOf(judgement.duplicates).filter((id) => wasSettledLongBefore(history, id))).toEqual([]);
      expect(pipeline.status().epoch).toBe(3);
    }
  });
});

describe('a half-open replication connection is replaced', () => {
  const timeouts = { ...FAST_RECONNECT, silenceTimeout: 1_500, connectTimeout: 1_000 };

  test.each(databaseKinds)('on %s, while the outbox is idle', async (kind) => {
    await using outbox = await testOutbox(kind);
    await using proxy = await TcpProxy.startPlain(outbox.url);
    await using run = await startRun(outbox.source({ ...timeouts, url: proxy.url }));
    await outbox.insert(rowsOf('k'));
    await run.history.untilSucceeded(1);
    proxy.freeze('replication');
    await outbox.insert(rowsOf('k', 'k'));
    await run.history.untilSucceeded(3);
    expect(run.history.ids('started').length).toBe(3);
    expect(reconnects(run.pipeline)).toBe(1);
    expect(run.pipeline.status().epoch, 'ownership was never lost').toBe(1);
  });

  // Only the client's timer differs from the case above, and MariaDB shares that code with MySQL.
  test.each(sourceKinds)('on %s, after the window was full', async (kind) => {
    await using outbox = await testOutbox(kind);
    const witness = await outbox.witness();
    await using proxy = await TcpProxy.startPlain(outbox.url);
    await using run = await startRun(outbox.source({ ...timeouts, url: proxy.url }), {
      behaviour: { hold: ['*'] },
      window: { events: 100 },
    });
    const rows = await insertBacklog(kind, outbox);
    await waitUntil('the socket is not read', () => run.pipeline.status().source?.state === 'paused');
    // On MySQL another connection holds the lock. mysql-liveness.test.ts freezes that one.
    proxy.freeze(kind === 'postgres' ? 'all' : 'replication');
    run.handler.release();
    await run.history.untilSucceeded(rows);
    expect(reconnects(run.pipeline)).toBeGreaterThan(0);
    expect(outbox.check(await witness.events(), run.history)).toEqual(onceEach);
  });
});

describe('when Redis', () => {
  test('is killed, the pipeline works through one window, reports a pause, and continues once Redis is back', async () => {
    await using redis = await startRedis({ exclusive: true });
    await using outbox = await testOutbox('postgres');
    const witness = await outbox.witness();
    const window = { events: 200 };
    await using run = await startRun(outbox.source(), {
      behaviour: { delay: 2 },
      offsets: redisOffsets({ url: redis.url, keyPrefix: 'killed', commandTimeout: 1_000 }),
      window,
    });
    await outbox.insert(rowsInTurn(100, 10));
    await run.history.untilSucceeded(100);
    await waitUntil('all is saved', () => run.pipeline.status().unsaved === 0);

    await redis.kill();
    await outbox.insert(rowsInTurn(1_000, 10));
    await waitUntil('it pauses', () => run.pipeline.status().paused === 'offsets');
    await waitUntil('the admitted events are settled', () => run.pipeline.status().unsettled === 0);
    await waitUntil('a commit has failed', () => !run.pipeline.status().offsetsAvailable);
    const { unsaved, state } = run.pipeline.status();
    expect(state).toBe('running');
    expect(unsaved, 'it kept working').toBeGreaterThanOrEqual(window.events);
    expect(unsaved, 'it stopped at the limit').toBeLessThan(2 * window.events);
    await watchFor(500, 'paused', () => {
      const status = run.pipeline.status();
      return status.paused === 'offsets' && status.unsaved === unsaved;
    });

    await redis.start();
    await run.history.untilSucceeded(1_100);
    await waitUntil('all is saved', () => run.pipeline.status().unsaved === 0);
    expect(run.pipeline.status()).toMatchObject({ paused: null, offsetsAvailable: true });
    expect(outbox.check(await witness.events(), run.history)).toEqual(onceEach);
  });

  test('loses the offset, the owner saves it again, and a restart resumes there', async () => {
    await using redis = await testRedis();
    await using outbox = await testOutbox('postgres');
    const open = (): OffsetStore => redisOffsets({ url: redis.url, keyPrefix: redis.prefix });
    {
      await using run = await startRun(outbox.source(), { offsets: open(), behaviour: { hold: ['slow'] } });
      await outbox.insert(rowsOf('slow', 'k', 'k'));
      await run.history.untilSucceeded(2);
      await waitUntil('all is saved', () => run.pipeline.status().unsaved === 0);
      const [key = ''] = await redis.client.keys(`${redis.prefix}:{alive/*}:offset`);
      const before = await redis.client.hgetall(key);
      await redis.client.del(key);
      await outbox.insert(rowsOf('k'));
      await waitUntil('the offset is saved again', () => redis.client.exists(key));
      await waitUntil('all is saved', () => run.pipeline.status().unsaved === 0);
      expect(run.log.has('the offset store had lost the offset')).toBe(true);
      const after = await redis.client.hgetall(key);
      expect(after).toMatchObject({ epoch: before['epoch'], watermark: before['watermark'] });
      run.handler.release();
      await run.history.untilSucceeded(4);
    }
    await using run = await startRun(outbox.source(), { offsets: open() });
    await outbox.insert(rowsOf('k'));
    await run.history.untilSucceeded(1);
    expect(run.history.ids('started').length, 'only the new event').toBe(1);
  });
});
