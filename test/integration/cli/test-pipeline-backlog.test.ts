import { setTimeout as delay } from 'node:timers/promises';
import { databaseKinds } from '@strandline/test-kit';
import {
  DeferError,
  definePipeline,
  memoryOffsets,
  mysql,
  PermanentError,
  postgres,
  type OutboxEvent,
  type PipelineOptions,
} from 'strandline';
import { testPipeline, type TestPipeline, type TestPipelineOptions } from 'strandline/testing';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { gate, increment, InboxDatabase, type Handle, type TestEffect } from '../shared/inbox-database.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'k', payload: 'payload' };
const INSERT = "INSERT INTO outbox (k, payload) VALUES (?, '{}')";

describe.each(databaseKinds)('testPipeline with a backlog on %s', (kind) => {
  let db: InboxDatabase;
  /** For each effect that has run, the number of its key's events that the ordinary client saw. */
  let seen: string[];

  beforeEach(async () => {
    db = await InboxDatabase.create(kind);
    seen = [];
    const id = db.isPostgres ? 'bigserial' : 'bigint auto_increment';
    await db.run(`CREATE TABLE outbox (id ${id} PRIMARY KEY, k varchar(50) NOT NULL, payload json NOT NULL)`);
    onTestFinished(async () => {
      await db[Symbol.asyncDispose]();
    });
  });

  async function start(
    options: object,
    given: TestPipelineOptions = { backlog: true },
  ): Promise<TestPipeline> {
    const source = (db.isPostgres ? postgres : mysql)({ url: db.url, outbox: OUTBOX });
    const all: object = { name: 'orders', source, offsets: memoryOffsets(), ...options };
    const running = await testPipeline(definePipeline(all as PipelineOptions), given);
    onTestFinished(() => running.stop());
    return running;
  }

  /** One transaction for each event. */
  async function write(keys: Iterable<string>): Promise<void> {
    for (const key of keys) await db.run(INSERT, [key]);
  }

  const counting = (more?: TestEffect): Handle =>
    db.handler(
      async (tx, event, ctx) => {
        seen.push(`${event.key}${String(await db.counter(event.key))}`);
        await increment(db.isPostgres)(tx, event, ctx);
        await more?.(tx, event, ctx);
      },
      { shareTransactions: true },
    );

  test.each([
    ['handle', (handle: Handle) => ({ handle, handlers: { other: () => undefined } })],
    ['load', (handle: Handle) => ({ load: () => ({ handle }) })],
    ['groups', (handle: Handle) => ({ handle, groups: { by: 'table' } })],
  ])(
    "with %s, a read on the ordinary client misses the key's previous event in each round",
    async (_, of) => {
      const running = await start(of(counting()));
      await write('ababa');
      expect(seen).toEqual([]);
      await running.settled();
      expect(seen.splice(0).sort()).toEqual(['a0', 'a0', 'a0', 'b0', 'b0']);
      await running.settled();
      await write('aaa');
      expect(seen).toEqual([]);
      await running.settled();
      expect(seen).toEqual(['a3', 'a3', 'a3']);
    },
  );

  test('without the option, that read sees each event that was settled singly', async () => {
    const running = await start({ handle: counting() }, {});
    for (const key of 'aaa') await write(key).then(() => running.settled());
    expect(seen).toEqual(['a0', 'a1', 'a2']);
  });

  if (kind === 'postgres')
    test.each([
      ['reaches the next event of a backlog', true, ['', 'a', 'b']],
      ['reaches no event that is settled singly without the option', false, ['', '', '']],
    ])('SET LOCAL %s', async (_, backlog, inherited) => {
      const effect: TestEffect = async (tx, { key }) => {
        const read = await tx.run("SELECT current_setting('app.tenant', true) AS tenant");
        seen.push((read as { rows: [{ tenant: string | null }] }).rows[0].tenant ?? '');
        await tx.run(`SET LOCAL app.tenant = '${key}'`);
      };
      const running = await start({ handle: db.handler(effect, { shareTransactions: true }) }, { backlog });
      for (const key of 'abc') {
        await write(key);
        if (!backlog) await running.settled();
      }
      await running.settled();
      expect(seen).toEqual(inherited);
    });

  test('shares although a slow effect has made the inbox ask for single events', async () => {
    const running = await start({ handle: counting((_, { key }) => key === 's' && delay(600)) });
    await write('s').then(() => running.settled());
    await write('aaa').then(() => running.settled());
    expect(seen).toEqual(['s0', 'a0', 'a0', 'a0']);
  });

  test('delivers follow-up events as the next backlog, also if a second call comes meanwhile', async () => {
    const [reached, resume] = [gate(), gate()];
    const handle = counting(async (_, { key, id }) => {
      if (key !== 'a') return;
      await write('f');
      if (id !== '1') return;
      reached.open();
      await resume.promise;
    });
    const running = await start({ handle });
    await write('aaa');
    const calls = [running.settled(), running.settled()];
    await reached.promise;
    calls.push(running.settled());
    await db.run('SELECT 1');
    resume.open();
    await Promise.race(calls);
    expect(seen).toEqual(['a0', 'a0', 'a0', 'f0', 'f0', 'f0']);
    await Promise.all(calls);
  });

  test.each([{ window: { events: 8 } }, { maxPerKey: 4, overflow: 'pause' }])(
    'delivers more events than %j admits',
    async (limit) => {
      const running = await start({ handle: counting(), ...limit });
      await write('ab'.repeat(20));
      await running.settled();
      expect([await db.counter('a'), await db.counter('b')]).toEqual([20, 20]);
      expect(new Set(seen).size).toBeLessThan(40);
    },
  );

  test.each([true, false])('reports each failure once, with backlog: %s', async (backlog) => {
    const error = new PermanentError('a bad event');
    const handle = counting((_, { key }) => (key >= 'x' ? Promise.reject(error) : undefined));
    const running = await start({ handle }, { backlog });
    await write('axxya');
    await expect(running.settled()).rejects.toBe(error);
    expect(await db.counter('a')).toBe(2);
    await expect(running.settled(), 'the other failed key').rejects.toBe(error);
    await write('b').then(() => running.settled());
    expect(await db.counter('b')).toBe(1);
    await write('x');
    await expect(running.settled(), 'an event behind the failed one').rejects.toBe(error);
    await running.settled();
  });

  test('reports a failure although another key is deferred for good', async () => {
    const error = new PermanentError('a bad event');
    const handle = ({ key }: OutboxEvent) => Promise.reject(key === 'x' ? error : new DeferError(60_000));
    const running = await start({ handle });
    await write('dx');
    await expect(running.settled()).rejects.toBe(error);
  });

  test('keeps rejecting once the events of a failed key fill the window', async () => {
    const error = new PermanentError('a bad event');
    const running = await start({ handle: () => Promise.reject(error), window: { events: 2 } }, {});
    await write('xxxxb');
    await expect(running.settled()).rejects.toBe(error);
    await expect(running.settled()).rejects.toBe(error);
  });

  test('takes a list, waits for events that one writes for another, and names each that fails', async () => {
    const source = (db.isPostgres ? postgres : mysql)({ url: db.url, outbox: OUTBOX });
    const consumers = ['orders', 'mails'].map((name) =>
      definePipeline({
        name,
        source,
        offsets: memoryOffsets(),
        async handle({ key }) {
          if (key === 'x') throw new PermanentError('a bad event');
          if (name === 'mails' && key === 'a') await write('f');
          seen.push(`${name} ${key}`);
        },
      }),
    );
    await using running = await testPipeline(consumers);
    await write('a').then(() => running.settled());
    expect(seen.toSorted()).toEqual(['mails a', 'mails f', 'orders a', 'orders f']);
    await write('x');
    await expect(running.settled()).rejects.toThrow('orders: a bad event\nmails: a bad event');
    await running.settled();
    await expect(testPipeline([])).rejects.toMatchObject({ code: 'PIPELINE_CONFIG' });
  });

  test('stops while it holds events, without handling them or leaving a slot', async () => {
    const running = await start({ handle: ({ key }: OutboxEvent) => seen.push(key) });
    await write('ab');
    await running.stop();
    await expect(running.settled()).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
    expect(seen).toEqual([]);
    if (db.isPostgres)
      expect(await db.run('SELECT FROM pg_replication_slots WHERE database = current_database()')).toEqual(
        [],
      );
  });

  if (kind === 'postgres')
    test.each(['true', 1, null])('refuses the value %j', async (backlog) => {
      await expect(start({ handle: counting() }, { backlog: backlog as never })).rejects.toMatchObject({
        code: 'PIPELINE_CONFIG',
        message: expect.stringContaining('backlog of testPipeline must be a boolean') as string,
      });
    });
});
