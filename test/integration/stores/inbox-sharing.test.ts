import { setTimeout as delay } from 'node:timers/promises';
import { databaseKinds, TestLog, waitUntil } from '@strandline/test-kit';
import { definePipeline, listen, memoryOffsets, route, type Handler } from 'strandline';
import { memorySource, runPipeline } from 'strandline/testing';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { gate, InboxDatabase } from '../shared/inbox-database.js';
import {
  appliedIn,
  effectsTable,
  eventsOf,
  sharingSuite,
  write,
  type SharingClient,
} from '../shared/sharing-suite.js';

const SHARED = { shareTransactions: true };

describe.each(databaseKinds)('%s: shared transactions on a pool', (kind) => {
  let client: SharingClient;
  let db: InboxDatabase;

  beforeAll(async () => {
    db = await InboxDatabase.create(kind);
    await db.run(effectsTable(db));
    const { pool } = db.open(5);
    client = {
      db,
      inbox: (effect, options) =>
        db.handlerOn(pool, (tx, event, ctx) => effect((sql) => tx.run(sql), event, ctx), options),
    };
    return () => db[Symbol.asyncDispose]();
  });

  sharingSuite(() => client);

  test('a later event waits for no open transaction, and sees what was committed before it', async () => {
    const [hasRead, mayCommit, source] = [gate(), gate(), memorySource()];
    const seen: Record<string, boolean> = {};
    const handle = client.inbox(async (run, event) => {
      seen[event.id] = JSON.stringify(await run('SELECT k FROM counters')).includes('committed');
      await write(run, event);
      if (event.id !== 'a2') return;
      hasRead.open();
      await mayCommit.promise;
    }, SHARED);
    for (const event of eventsOf('a', 2)) source.append(event);
    await using pipeline = definePipeline({
      name: 'later',
      log: new TestLog(),
      source,
      offsets: memoryOffsets(),
      load: () => ({ handle }),
    });
    await pipeline.start();
    await hasRead.promise;
    await db.run(`INSERT INTO counters VALUES ('committed', 0)`);
    source.append({ key: 'a', id: 'a3' });
    source.append({ key: 'b', id: 'b1' });
    await waitUntil('the lone event is settled', () => pipeline.status().settled > 0);
    expect([await appliedIn(db), pipeline.status().settled]).toEqual(['b1', 1]);
    mayCommit.open();
    await waitUntil('all are settled', () => pipeline.status().settled === 4);
    expect(seen).toEqual({ a1: false, a2: false, a3: true, b1: true });
  });

  test('a lone event spends no attempt on a row that a shared transaction has locked', async () => {
    await db.run(`INSERT INTO counters VALUES ('hot', 0)`);
    const [isLocked, hasFailed, source] = [gate(), gate(), memorySource()];
    const attempts: number[] = [];
    const handle = client.inbox(async (run, { key }, { attempt }) => {
      const locking = run(`SELECT n FROM counters WHERE k = 'hot' FOR UPDATE NOWAIT`);
      if (key === 'a') return locking.then(isLocked.open).then(() => hasFailed.promise);
      attempts.push(attempt);
      return locking.finally(hasFailed.open);
    }, SHARED);
    for (const event of eventsOf('a', 2)) source.append(event);
    await using pipeline = definePipeline({
      name: 'victim',
      log: new TestLog(),
      source,
      offsets: memoryOffsets(),
      handle,
    });
    await pipeline.start();
    await isLocked.promise;
    source.append({ key: 'b', id: 'b1' });
    await waitUntil('all are settled', () => pipeline.status().settled === 3);
    expect(attempts.slice(0, 2)).toEqual([1, 1]);
  });

  if (kind === 'postgres')
    test("commits at its time limit with only the inbox's grants, and limits only a shared transaction's statements", async () => {
      await runPipeline({ handle: client.inbox((run) => run('SELECT 1'), {}) }, eventsOf('z', 1));
      const url = await db.poorUser();
      await db.run(`GRANT SELECT, INSERT, DELETE ON strandline_inbox TO ${new URL(url).username}`);
      const limits: unknown[] = [];
      const handle = db.handler(
        async (tx, { id }) => {
          limits.push(await tx.run('SHOW lock_timeout'), await tx.run('SHOW statement_timeout'));
          if (id === 'a1') await delay(510);
        },
        SHARED,
        { url, max: 1 },
      );
      await runPipeline({ handle }, eventsOf('a', 2));
      expect(limits).toMatchObject([
        { rows: [{ lock_timeout: '250ms' }] },
        { rows: [{ statement_timeout: '6s' }] },
        { rows: [{ lock_timeout: '0' }] },
        { rows: [{ statement_timeout: '0' }] },
      ]);
    });

  test('keeps the isolation level of the client', async () => {
    const { pool } = db.open(1);
    const [set, show] = db.isPostgres
      ? ['SET SESSION CHARACTERISTICS AS', 'SHOW transaction_isolation']
      : ['SET SESSION', "SHOW VARIABLES LIKE 't%\\_isolation'"];
    await (pool as { query(sql: string): Promise<unknown> }).query(
      `${set} TRANSACTION ISOLATION LEVEL SERIALIZABLE`,
    );
    const handle = db.handlerOn(
      pool,
      async (tx) => {
        expect(JSON.stringify(await tx.run(show))).toMatch(/serializable/i);
      },
      SHARED,
    );
    expect((await runPipeline({ handle }, eventsOf('ab', 2))).handled).toHaveLength(4);
  });

  test('publishes a call for each run of an effect, which ends with the transaction', async () => {
    const calls: string[] = [];
    onTestFinished(
      listen(
        'strandline:turn:end',
        ({ event, outcome }) => void calls.push(`${event.id} ${String(outcome)}`),
      ),
    );
    const handle = client.inbox((run, { id }) => run(id === 'a2' ? 'WRONG' : 'SELECT 1'), SHARED);
    await runPipeline({ handle, retry: { attempts: 1 } }, eventsOf('a', 3));
    expect(calls).toEqual(['a1 put-back', 'a1 settled', 'a2 put-back', 'a2 exhausted']);
  });

  test.each<[string, (handle: Handler) => { handle: Handler }]>([
    [
      'in a function',
      (handle) => ({ handle: Object.assign<Handler, Handler>((event, ctx) => handle(event, ctx), handle) }),
    ],
    ['in a proxy', (handle) => ({ handle: new Proxy(handle, {}) })],
    ['in a route', (handle) => ({ handle: route({}, { unknown: handle }) })],
    ['under a rate limit', (handle) => ({ handle, rateLimit: 1_000 })],
  ])('warns once, and gives each event a transaction, %s', async (_, optionsOf) => {
    const log = new TestLog();
    const before: string[] = [];
    const handle = client.inbox(async (run, event) => {
      before.push(await appliedIn(db));
      await write(run, event);
    }, SHARED);
    await runPipeline({ log, ...optionsOf(handle) }, eventsOf('a', 3));
    expect([...before, log.count('shareTransactions has no effect')]).toEqual(['', 'a1', 'a1 a2', 1]);
  });

  if (kind === 'postgres')
    test('finds the event whose deferred constraint fails the commit', async () => {
      await db.run('CREATE TABLE once (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)');
      const handle = client.inbox(async (run, event) => {
        await write(run, event);
        if (event.id === 'b2') await run('INSERT INTO once VALUES (1), (1)');
      }, SHARED);
      const { failed } = await runPipeline({ handle, retry: { attempts: 1 } }, eventsOf('abc', 2));
      expect(failed).toMatchObject([{ event: { id: 'b2' }, error: { code: '23505' } }]);
      expect(await appliedIn(db)).toBe('a1 a2 b1 c1 c2');
    });

  if (kind !== 'postgres')
    test('shares nothing if its user may not delete a mark', async () => {
      const url = await db.poorUser();
      const { pathname, username } = new URL(url);
      await db.run(`REVOKE DELETE ON ${pathname.slice(1)}.* FROM ${username}`);
      await runPipeline({ handle: client.inbox((run) => run('SELECT 1'), {}) }, eventsOf('z', 1));
      const handle = db.handler(
        async (tx, event) => {
          await write((sql) => tx.run(sql), event);
          if (event.key === 'a') await tx.run('COMMIT');
        },
        SHARED,
        { url },
      );
      await runPipeline({ handle }, eventsOf('abc', 1));
      expect(await appliedIn(db)).toBe('a1 b1 c1');
    });

  test.each([
    'COMMIT',
    'ROLLBACK',
    ...(kind === 'postgres' ? [] : ['TRUNCATE counters', 'beginTransaction']),
  ])('fails only the event whose effect ends the transaction with %s', async (how) => {
    const handle = db.handler(async (tx, event) => {
      await write((sql) => tx.run(sql), event);
      if (event.key !== 'b') return;
      await (how === 'beginTransaction' && how in tx.raw ? tx.raw[how]() : tx.run(how)).catch(
        () => undefined,
      );
    }, SHARED);
    const { failed } = await runPipeline({ handle, retry: { attempts: 1 } }, eventsOf('abc', 1));
    expect(failed.map(({ event }) => event.id)).toEqual(['b1']);
    expect(await appliedIn(db)).toMatch(/^a1 (b1 )?c1$/);
  });

  test('is refused by batchInbox', () => {
    expect(() => db.batchHandler(() => undefined, SHARED)).toThrow('an option of inbox()');
  });
});
