import { setTimeout as delay } from 'node:timers/promises';
import { sourceKinds, testOutbox, waitUntil } from '@strandline/test-kit';
import { deadLetters, PermanentError, type Handler } from 'strandline';
import { expect, test } from 'vitest';
import { InboxDatabase, increment, type TestEffect } from '../shared/inbox-database.js';
import { Pipelines } from '../shared/pipelines.js';

test.each(sourceKinds)('%s: each rebuild through an inbox applies every event once', async (kind) => {
  await using outbox = await testOutbox(kind);
  await using database = await InboxDatabase.create(kind);
  await using pipelines = new Pipelines(outbox, 'orders');
  const apply = database.handler(increment(kind === 'postgres'));
  const count = (): Promise<number> => database.counter('a');
  let failAfterCommit = '';
  const handle: Handler = async (event, ctx) => {
    await apply(event, ctx);
    if (event.id === failAfterCommit) throw new PermanentError('lost the answer');
  };
  const pipeline = await pipelines.start(handle, {
    deadLetters: deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: database.url } }),
    onReplayStart: () => database.run('delete from counters'),
  });
  const [first = ''] = await outbox.insert([{ key: 'a' }, { key: 'a' }, { key: 'a' }]);
  await waitUntil('the events are applied', async () => (await count()) === 3);

  await (
    await pipeline.rebuild()
  ).finished;
  expect(await count()).toBe(3);

  failAfterCommit = first;
  await expect((await pipeline.rebuild()).finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
  expect(await count()).toBe(1);
  failAfterCommit = '';
  await (
    await pipeline.rebuild()
  ).finished;
  expect(await count(), 'after the resumed replay').toBe(3);

  await pipeline.control.pause();
  await outbox.insert([{ key: 'a' }]);
  await waitUntil('the event waits', () => pipeline.status().unsettled === 1);
  await (
    await pipeline.rebuild()
  ).finished;
  await pipeline.control.resume();
  await waitUntil('it is settled', () => pipeline.status().unsettled === 0);
  expect(await count(), 'after the live event that the rebuild had applied').toBe(4);
});

test.each(sourceKinds)('%s: a rebuild applies the events of a named inbox again, once', async (kind) => {
  await using outbox = await testOutbox(kind);
  await using database = await InboxDatabase.create(kind);
  await using pipelines = new Pipelines(outbox, 'orders');
  const pipeline = await pipelines.start(
    database.handler(increment(kind === 'postgres'), { name: 'counters' }),
    {
      deadLetters: deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: database.url } }),
      onReplayStart: () => database.run('delete from counters'),
    },
  );
  await outbox.insert([{ key: 'a' }, { key: 'a' }]);
  await waitUntil('the events are applied', async () => (await database.counter('a')) === 2);
  await pipeline.control.pause();
  await outbox.insert([{ key: 'a' }]);
  await waitUntil('the event waits', () => pipeline.status().unsettled === 1);
  for (const options of [{}, { key: 'a' }]) {
    expect(await (await pipeline.rebuild(options)).finished).toMatchObject({ complete: true, events: 3 });
    expect(await database.counter('a')).toBe(3);
  }
  await pipeline.control.resume();
  await waitUntil('it is settled', () => pipeline.status().unsettled === 0);
  expect(await database.counter('a')).toBe(3);
});

test.each([
  ['before', undefined],
  ['after', undefined],
  ['before', 'counters'],
])(
  'an event that fails in a rebuild %s its effect, inbox %s, takes effect once when it is retried',
  async (when, name) => {
    await using outbox = await testOutbox('postgres');
    await using database = await InboxDatabase.create('postgres');
    await using pipelines = new Pipelines(outbox, 'orders');
    const apply = database.handler(increment(true), name === undefined ? {} : { name });
    // The first failure leaves a live record of an event that is parked.
    let fails = 'after';
    const handle: Handler = async (event, ctx) => {
      if (fails === 'before') throw new PermanentError('broken');
      await apply(event, ctx);
      if (fails === 'after') throw new PermanentError('lost the answer');
    };
    const pipeline = await pipelines.start(handle, {
      deadLetters: deadLetters({ postgres: { url: database.url } }),
      onReplayStart: () => database.run('delete from counters'),
    });
    const [, last = ''] = await outbox.insert([{ key: 'a' }, { key: 'a' }]);
    await waitUntil('both are parked', () => pipeline.status().parkedEvents === 2);
    fails = when;
    expect(await (await pipeline.rebuild()).finished).toMatchObject({ unsettledKeys: ['a'] });
    fails = '';
    await pipeline.retryAll();
    await waitUntil(
      'they are delivered',
      async () => (await pipeline.waitFor({ key: 'a', id: last })).state === 'delivered',
    );
    expect(await database.counter('a')).toBe(2);
  },
);

test.each(sourceKinds)(
  '%s: a retry, the history and a replay have the row, whatever handlers change',
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using database = await InboxDatabase.create(kind);
    await using pipelines = new Pipelines(outbox, 'orders');
    const seen: string[] = [];
    const handle: Handler = (event, { attempt }) => {
      seen.push([event.key, event.type, event.payloadText].join());
      Object.assign(event, { key: 'changed', type: 'changed', payloadText: 'changed' });
      if (attempt === 1) throw new Error('try again');
    };
    const pipeline = await pipelines.start(handle, {
      deadLetters: deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: database.url } }),
      history: { payloads: true },
      handlers: { named: handle },
      retry: { initialDelay: 0 },
    });
    await pipeline.bookmark('start');
    await outbox.insert([{ key: 'a', payload: 'row' }]);
    await waitUntil('the event is retried', () => seen.length === 2);
    for (const handler of ['named', (...args: Parameters<Handler>) => handle(...args)])
      await (
        await pipeline.replay({ from: { bookmark: 'start' }, handler })
      ).finished;
    expect(seen).toEqual(Array.from({ length: 6 }, () => 'a,,row'));
  },
);

test.each(sourceKinds)(
  '%s: a rebuild shares transactions, and records only the events that ran',
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using database = await InboxDatabase.create(kind);
    await using pipelines = new Pipelines(outbox, 'orders');
    /** For each effect: `ctx.replay`, and the count that other connections see. */
    const calls: string[] = [];
    let [slow, bad] = ['', ''];
    const effect: TestEffect = async (tx, event, ctx) => {
      calls.push(`${String(ctx.replay)} ${String(await database.counter('a'))}`);
      await increment(kind === 'postgres')(tx, event, ctx);
      if (event.id === slow) await delay(510);
      if (event.id === bad) throw new PermanentError('bad');
    };
    const pipeline = await pipelines.start(database.handler(effect, { shareTransactions: true }), {
      deadLetters: deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: database.url } }),
      handlers: { plain: ({ key }) => void calls.push(key) },
      onReplayStart: ({ isLive }) => (isLive ? database.run('delete from counters') : undefined),
    });
    const insert = (): Promise<string[]> => outbox.insert([{ key: 'a' }, { key: 'a' }, { key: 'a' }]);
    const liveRecords = async (): Promise<unknown[]> =>
      database.run("select event from strandline_inbox where inbox = 'orders'");
    await insert();
    await waitUntil('the events are applied', async () => (await database.counter('a')) === 3);
    const ofLive = await liveRecords();
    for (const [options, expected] of [
      [{}, 'true 0'],
      [{ keys: ['a'] }, 'true 0'],
      [{ handler: 'plain' }, 'a'],
    ] as const) {
      calls.length = 0;
      expect(await (await pipeline.rebuild(options)).finished).toMatchObject({ complete: true, events: 3 });
      expect(calls).toEqual([expected, expected, expected]);
    }

    await pipeline.control.pause();
    [slow = '', bad = ''] = await insert();
    await waitUntil('the events wait', () => pipeline.status().unsettled === 3);
    const before = await database.records();
    await (
      await pipeline.rebuild({})
    ).finished;
    expect(calls).toContain('false 3');
    // Four events in the run, and one of them for the live pipeline too.
    expect((await database.records()) - before).toBe((5 * ofLive.length) / 3);
    bad = '';
    await pipeline.control.resume();
    await waitUntil('they are settled', () => pipeline.status().unsettled === 0);
    expect(await database.counter('a')).toBe(6);
  },
);

test('mysql: a rebuild mends the keys of a shared transaction that an effect has committed', async () => {
  await using outbox = await testOutbox('mysql');
  await using database = await InboxDatabase.create('mysql');
  await using pipelines = new Pipelines(outbox, 'orders');
  await database.run('create procedure commits() commit');
  const keys = ['a', 'b', 'c'];
  let bad = 'b';
  const effect: TestEffect = async (tx, event, ctx) => {
    await increment(false)(tx, event, ctx);
    if (event.key === bad) await tx.run('call commits()');
  };
  const pipeline = await pipelines.start(database.handler(effect, { shareTransactions: true }), {
    deadLetters: deadLetters({ mysql: { url: database.url } }),
    onReplayStart: ({ key }) => database.run('delete from counters where k = ?', [key]),
  });
  await outbox.insert([...keys, ...keys].map((key) => ({ key })));
  await waitUntil('all keys are parked', () => pipeline.status().parked === 3);
  bad = '';
  expect(await (await pipeline.rebuild({ keys })).finished).toMatchObject({ complete: true });
  await pipeline.retryAll();
  await waitUntil('they are released', () => pipeline.status().parked === 0);
  expect(await Promise.all(keys.map((key) => database.counter(key)))).toEqual([2, 2, 2]);
});

test.each(sourceKinds)(
  "%s: a rebuild's time limit keeps the live records that were there before",
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using database = await InboxDatabase.create(kind);
    await using pipelines = new Pipelines(outbox, 'orders');
    const records: number[] = [];
    const effect: TestEffect = async (_tx, _event, { replay }) => {
      if (replay && records.push(await database.records()) === 1) await delay(510);
    };
    const pipeline = await pipelines.start(database.handler(effect, { shareTransactions: true }), {
      deadLetters: deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: database.url } }),
      onReplayStart: () => undefined,
    });
    await outbox.insert([{ key: 'a' }, { key: 'a' }]);
    await waitUntil('they are settled', () => pipeline.status().settled === 2);
    const ofLive = await database.records();
    await (
      await pipeline.rebuild({})
    ).finished;
    // The second effect finds those of both live events, and of the rebuild's first.
    expect(records).toEqual([ofLive, 1.5 * ofLive]);
  },
);
