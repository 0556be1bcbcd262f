import type { BatchContext, HandlerContext, OutboxEvent } from '@strandline/core';
import { sourceKinds, waitUntil } from '@strandline/test-kit';
import { PermanentError, type Pipeline, type PipelineOptions, type ReplayOptions } from 'strandline';
import { expect, test } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';

/** A replay that retried a skipped event, or opened the breaker, would not end. */
const NO_RETRY = { retry: { initialDelay: '1h', maxDelay: '1h' }, breaker: { keys: 2 } };

async function statesOf(pipeline: Pipeline, key: string): Promise<string> {
  return (await pipeline.history?.ofKey(key))?.events.map(({ state }) => state).join() ?? '';
}

test.each(sourceKinds)('%s: a replay passes over the events that were skipped live', async (kind) => {
  await using stage = await HistoryStage.create(kind);
  const failsOnce = new Set(['a', 'b', 'gone']);
  const poison = new Set<string>();
  const handle = (event: OutboxEvent): void => {
    if (failsOnce.delete(event.key)) {
      poison.add(event.id);
      throw new PermanentError('poison');
    }
    stage.handled.push(event);
  };
  const live = await stage.start({ handle, onFailure: 'skip' });
  await live.bookmark('start');
  const from = { bookmark: 'start' };
  const ids = await stage.insert('a', 'b', 'gone', 'a', 'b', 'gone', 'fine');
  await stage.untilHandled(ids.slice(3));
  await live.deadLetters?.discard('gone');
  await live.stop();
  // An owner deletes discarded dead letters with its first commit.
  const next = await stage.start({ filter: ({ key }: OutboxEvent) => key !== 'noise' });
  await stage.insert('noise');
  await waitUntil(
    'the filtered event is recorded',
    async () => (await statesOf(next, 'noise')) === 'filtered',
  );
  await waitUntil(
    'the discarded dead letter is deleted',
    async () => (await next.deadLetters?.list({ key: 'gone' }, { after: null, limit: 1 }))?.length === 0,
  );
  expect(await statesOf(next, 'gone')).toBe('discarded,delivered');
  await next.stop();

  const seen: string[] = [];
  const throwing = (input: OutboxEvent | readonly OutboxEvent[]): void => {
    const events = 'key' in input ? [input] : input;
    if (events.some(({ id }) => poison.has(id))) throw new Error('poison');
    seen.push(...events.map(({ id }) => id));
  };
  const reporting = (events: readonly OutboxEvent[], ctx: HandlerContext): void => {
    const failed = events.filter(({ id }) => poison.has(id));
    for (const event of failed) (ctx as BatchContext).fail(event, new Error('poison'));
    throwing(events.filter(({ key }) => !failed.some((event) => event.key === key)));
  };
  const replay = async (request: Partial<ReplayOptions>, options: object): Promise<unknown> => {
    seen.length = 0;
    const filter = ({ key }: OutboxEvent): boolean => key !== 'noise';
    await using pipeline = stage.define({ ...NO_RETRY, filter, ...options } as Partial<PipelineOptions>);
    return await (
      await pipeline.replay({ from, ...request })
    ).finished;
  };
  for (const [request, options] of [
    [{}, { handle: throwing }],
    [{ handler: throwing }, { batch: { max: 10 } }],
    [{ handler: throwing }, { batch: { max: 10, across: 'keys' } }],
    [{ handler: reporting }, { batch: { max: 10, across: 'keys' } }],
  ] as const) {
    expect(await replay(request, options)).toMatchObject({ state: 'completed', events: 4, passedOver: 3 });
    expect(seen.toSorted()).toEqual(ids.slice(3).toSorted());
  }

  const broken = (): never => {
    throw new PermanentError('broken');
  };
  await expect(replay({ handler: broken, key: 'a' }, {})).rejects.toThrow(`event ${ids[3] ?? ''},`);
});

test('the history tells a skipped or discarded event from a later row with its id and key', async () => {
  await using stage = await HistoryStage.create('postgres');
  let calls = 0;
  const handle = (): void => {
    if ((calls += 1) === 1) throw new PermanentError('poison');
  };
  const first = await stage.start({ handle, onFailure: 'skip' });
  const ids = await stage.insert('a');
  await stage.sql('truncate outbox restart identity');
  await waitUntil('the first is skipped', async () => (await statesOf(first, 'a')) === 'skipped');
  expect(await stage.insert('a')).toEqual(ids);
  await expect(first.finished).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
  await stage.define().verify({ acceptReused: 'new' });
  const live = await stage.start({ handle, onFailure: 'skip' });
  await waitUntil('the second has settled', async () => /,(?!pending)/.test(await statesOf(live, 'a')));
  expect(await statesOf(live, 'a')).toBe('skipped,delivered');
  await live.deadLetters?.discard('a');
  expect(await statesOf(live, 'a')).toBe('discarded,delivered');
  await live.stop();
  const next = await stage.start({ handle });
  await stage.insert('b');
  await waitUntil(
    'only a mark is left',
    async () => (await next.deadLetters?.list({ key: 'a' }, { after: null, limit: 1 }))?.length === 0,
  );
  expect(await statesOf(next, 'a')).toBe('discarded,delivered');
});

test.each(['mysql', 'mariadb'] as const)(
  '%s: a replay passes over the insert of a skipped snapshot row that was updated, and not over a new row with its id',
  async (kind) => {
    await using stage = await HistoryStage.create(kind);
    const options = { source: stage.source('snapshot'), onFailure: 'skip' } as const;
    await stage.deliver(['before'], { name: `${stage.name}-0` });
    const from = { position: stage.handled[0]?.position ?? '' };
    const [id = ''] = await stage.insert('a', 'b');
    await stage.sql(`update outbox set payload = '{"tries": 1}' where id = ${id}`);
    const failing = (event: OutboxEvent): void => {
      if (event.id === id) throw new PermanentError('poison');
      stage.handled.push(event);
    };
    await stage.deliver(['a'], { ...options, ...stage.unrecorded, handle: failing });
    const replay = async (): Promise<unknown> => {
      await using pipeline = stage.define({ ...options, ...stage.unrecorded, handle: failing });
      return await (
        await pipeline.replay({ from })
      ).finished;
    };
    expect(await replay()).toMatchObject({ state: 'completed', events: 2, passedOver: 1 });

    await stage.sql(`delete from outbox where id = ${id}`);
    await stage.sql(
      `insert into outbox (id, \`key\`, token, place, payload) values (${id}, 'a', 'new', 0, '{"new": true}')`,
    );
    await stage.deliver(['a'], { ...options, ...stage.unrecorded });
    await expect(replay()).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
  },
);
