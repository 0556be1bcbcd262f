import { sourceKinds, testOutbox, waitUntil } from '@strandline/test-kit';
import { deadLetters, PermanentError, type Handler } from 'strandline';
import { expect, test } from 'vitest';
import { InboxDatabase, increment } from './inbox-database.js';
import { Pipelines } from './pipelines.js';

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
    history: {},
    onReplayStart: () => database.run('delete from counters'),
  });
  await pipeline.bookmark('start');
  const from = { bookmark: 'start' };
  const [first = ''] = await outbox.insert([{ key: 'a' }, { key: 'a' }, { key: 'a' }]);
  await waitUntil('the events are applied', async () => (await count()) === 3);

  await (
    await pipeline.replay({ from })
  ).finished;
  expect(await count()).toBe(3);

  failAfterCommit = first;
  await expect((await pipeline.replay({ from })).finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
  expect(await count()).toBe(1);
  failAfterCommit = '';
  await (
    await pipeline.replay({ from })
  ).finished;
  expect(await count(), 'after the resumed replay').toBe(3);

  await pipeline.control.pause();
  await outbox.insert([{ key: 'a' }]);
  await waitUntil('the event waits', () => pipeline.status().unsettled === 1);
  await (
    await pipeline.replay({ from })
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
      history: {},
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
