import { PermanentError, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import type { ReplayStart } from '../../../delivery/src/config/options.js';
import { gate, position, eventLoopTurn, until } from '../../../delivery/test/helpers/fixtures.js';
import { events, ReplayHarness } from './replay-harness.js';

const NAME = 'shop-replay';

/** A harness whose replay of the whole log was interrupted after the fourth event. */
async function interrupted(): Promise<ReplayHarness> {
  const harness = new ReplayHarness();
  await using pipeline = harness.define({
    concurrency: 1,
    handle: (event) => {
      harness.seen.push(event.id);
      if (event.id === '4') void replay.stop();
    },
  });
  const replay = await pipeline.replay({ from: 'earliest' });
  expect(await replay.finished).toMatchObject({ state: 'interrupted', position: position(4), events: 4 });
  return harness;
}

describe('an interrupted replay', () => {
  it('resumes up to its original end when it is requested again', async () => {
    const harness = await interrupted();
    harness.log.append(...events(10, 12));
    await using pipeline = harness.define();
    const replay = await pipeline.replay({ from: 'earliest' });
    expect(replay.status()).toMatchObject({ from: position(0), to: position(9) });
    expect(await replay.finished).toMatchObject({ state: 'completed', events: 5 });
    expect(harness.seen.map(Number)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  it('gives no share of a plan that may count the events of the earlier attempt', async () => {
    const harness = await interrupted();
    await using pipeline = harness.define();
    const { plan } = await (await pipeline.replay({ from: 'earliest', dryRun: true })).finished;
    const replay = await pipeline.replay({ from: 'earliest', plan });
    expect(replay.status()).toMatchObject({ state: 'running', progress: null });
    const summary = await replay.finished;
    expect(summary).not.toHaveProperty('plannedEvents');
    const [first, last] = events(5, 9)
      .map(({ transaction }) => transaction.commitTime)
      .filter((_, n) => n % 4 === 0);
    expect(summary).toMatchObject({ events: 5, progress: 1, committed: { first, last } });
  });

  it('is forgotten once it completes, so the same request starts a new replay', async () => {
    const harness = await interrupted();
    await using pipeline = harness.define();
    await (
      await pipeline.replay({ from: 'earliest' })
    ).finished;
    expect(harness.offsets.offsets.has(NAME)).toBe(false);
    expect(await (await pipeline.replay({ from: 'earliest' })).finished).toMatchObject({ events: 9 });
  });

  it('completes at once if its offset is already at the end', async () => {
    const harness = await interrupted();
    const saved = harness.offsets.offsets.get(NAME);
    if (saved === undefined) expect.fail('it was interrupted');
    harness.offsets.offsets.set(NAME, { ...saved, watermark: position(9) });
    await using pipeline = harness.define();
    const replay = await pipeline.replay({ from: 'earliest' });
    expect(await replay.finished).toMatchObject({ state: 'completed', events: 0, progress: 1 });
    expect(harness.offsets.offsets.has(NAME)).toBe(false);
  });

  it.each([
    ['with another start', { from: { position: position(1) } }],
    ['with another end', { from: 'earliest', to: { position: position(9) } }],
    ['of another key', { from: 'earliest', key: 'a' }],
    ['of another type', { from: 'earliest', type: 'odd' }],
    ['by another handler', { from: 'earliest', handler: 'rebuild' }],
  ] as const)('refuses a replay %s, and keeps its offset', async (_, options) => {
    const harness = await interrupted();
    const before = harness.offsets.offsets.get(NAME);
    await using pipeline = harness.define({ handlers: { rebuild: () => undefined } });
    await expect(pipeline.replay(options)).rejects.toMatchObject({
      code: 'REPLAY_UNFINISHED',
      message: expect.stringContaining('Run `strandline replay --from earliest --pipeline shop`') as string,
    });
    expect(harness.offsets.offsets.get(NAME)).toBe(before);
  });

  it('is replaced by a different one with restart', async () => {
    const harness = await interrupted();
    await using pipeline = harness.define();
    const replay = await pipeline.replay({ from: { position: position(7) }, restart: true });
    expect(await replay.finished).toMatchObject({ events: 2 });
    expect(harness.seen.slice(4)).toEqual(['8', '9']);
  });

  it('is resumed by a position that equals its bookmark', async () => {
    const harness = new ReplayHarness();
    harness.offsets.bookmarks.at('deploy', 2);
    await using pipeline = harness.define({
      handle: ({ id }) => {
        harness.seen.push(id);
        void first.stop();
      },
    });
    const first = await pipeline.replay({ from: { bookmark: 'deploy' } });
    await first.finished;
    await using again = harness.define();
    await (
      await again.replay({ from: { position: position(2) } })
    ).finished;
    expect(harness.seen).toEqual(['3', '4', '5', '6', '7', '8', '9']);
    harness.offsets.bookmarks.all.length = 0;
  });

  it('does not repeat the events that were handled while a slow key held back the watermark', async () => {
    const harness = new ReplayHarness();
    const slow = gate();
    await using pipeline = harness.define({
      drainTimeout: 0,
      handle: async ({ key, id }, { signal }) => {
        if (key === 'b') {
          await Promise.race([slow.promise, once(signal)]);
          throw new Error('interrupted');
        }
        harness.seen.push(id);
      },
    });
    const replay = await pipeline.replay({ from: 'earliest' });
    await until('the others are done', () => replay.status().events === 6);
    await replay.stop();
    await using again = harness.define();
    expect(await (await again.replay({ from: 'earliest' })).finished).toMatchObject({ events: 3 });
    expect(harness.seen.slice(6)).toEqual(['1', '4', '7']);
  });

  it('saves its progress when the pipeline stops', async () => {
    const harness = new ReplayHarness();
    const slow = gate();
    const pipeline = harness.define({ handle: ({ id }) => (id === '1' ? undefined : slow.promise) });
    const replay = await pipeline.replay({ from: 'earliest' });
    await until('one is done', () => replay.status().events === 1);
    const stopped = pipeline.stop();
    slow.open();
    await stopped;
    expect((await replay.finished).state).toBe('interrupted');
    expect(harness.offsets.closed).toBe(1);
    expect(harness.offsets.offsets.get(NAME)?.watermark).not.toBe(position(0));
  });

  it('waits for a handler that has stopped the pipeline', async () => {
    const harness = new ReplayHarness();
    const stopped = gate();
    const pipeline = harness.define({
      concurrency: 1,
      handle: async ({ id }) => {
        await pipeline.stop();
        harness.seen.push(`${id} before ${String(harness.offsets.closed)}`);
        stopped.open();
      },
    });
    const replay = await pipeline.replay({ from: 'earliest' });
    expect(await replay.finished).toMatchObject({ state: 'interrupted', events: 1 });
    await pipeline.finished;
    expect([harness.seen, harness.offsets.closed]).toEqual([['1 before 0'], 1]);
  });
});

describe('a permanent handler failure', () => {
  it('stops the replay with the key and position, and the next run resumes at that event', async () => {
    const harness = new ReplayHarness();
    const cause = new PermanentError('card 4711');
    let isBroken = true;
    const handle = ({ id }: OutboxEvent): void => {
      if (id === '5' && isBroken) throw cause;
      harness.seen.push(id);
    };
    await using pipeline = harness.define({ concurrency: 1, handle });
    const replay = await pipeline.replay({ from: 'earliest' });
    const error: unknown = await replay.finished.catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'REPLAY_FAILED', key: 'c', position: position(5), cause });
    expect(String(error)).not.toContain('4711');
    expect(replay.summary()).toMatchObject({ state: 'failed', position: position(4), events: 4 });
    isBroken = false;
    await (
      await pipeline.replay({ from: 'earliest' })
    ).finished;
    expect(harness.seen.map(Number)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });
});

describe('another process with the same replay', () => {
  it('takes it over, and the first process stops', async () => {
    const harness = new ReplayHarness();
    const slow = gate();
    await using pipeline = harness.define({ handle: ({ id }) => (id === '2' ? slow.promise : undefined) });
    const replay = await pipeline.replay({ from: 'earliest' });
    await until('some are done', () => replay.status().events > 0);
    await using another = harness.define();
    const second = await another.replay({ from: 'earliest' });
    slow.open();
    await expect(replay.finished).rejects.toMatchObject({ code: 'REPLAY_TAKEN' });
    expect((await second.finished).state).toBe('completed');
  });
});

describe('onReplayStart', () => {
  it('is awaited before the first event of a new rebuild, but not of a resumed one', async () => {
    const harness = new ReplayHarness();
    const starts: unknown[] = [];
    const emptied = gate();
    const onReplayStart = async ({ replay, from, to }: ReplayStart): Promise<void> => {
      starts.push([replay, from, to]);
      await emptied.promise;
      harness.seen.push('emptied');
    };
    await using pipeline = harness.define({
      concurrency: 1,
      onReplayStart,
      handle: ({ id }) => {
        harness.seen.push(id);
        void pipeline.stop();
      },
    });
    const opening = pipeline.rebuild({});
    for (let i = 0; i < 10; i += 1) await eventLoopTurn();
    expect(harness.seen).toEqual([]);
    emptied.open();
    await (
      await opening
    ).finished;
    await using again = harness.define({ onReplayStart });
    await (
      await again.rebuild({})
    ).finished;
    expect(starts).toEqual([[NAME, position(0), position(9)]]);
    expect(harness.seen).toEqual(['emptied', ...events(1, 9).map(({ id }) => id)]);
  });

  it('is called again by the next attempt if it fails', async () => {
    const harness = new ReplayHarness();
    let calls = 0;
    await using pipeline = harness.define({
      onReplayStart: () => {
        calls += 1;
        if (calls === 1) throw new Error('locked');
      },
    });
    await expect(pipeline.rebuild({})).rejects.toMatchObject({ code: 'REPLAY_HOOK' });
    expect(harness.seen).toEqual([]);
    await (
      await pipeline.rebuild({})
    ).finished;
    expect([calls, harness.seen.length]).toEqual([2, 9]);
  });

  it('saves no end position if it fails, so the next attempt includes newer events', async () => {
    const harness = new ReplayHarness();
    await using failing = harness.define({ onReplayStart: () => Promise.reject(new Error('locked')) });
    await expect(failing.rebuild({})).rejects.toMatchObject({ code: 'REPLAY_HOOK' });
    harness.log.append(...events(10, 11));
    await using pipeline = harness.define({ onReplayStart: () => undefined });
    const summary = await (await pipeline.rebuild({})).finished;
    expect(summary).toMatchObject({ state: 'completed', to: position(11), events: 11 });
  });

  it('receives the key that the rebuild is limited to', async () => {
    const starts: unknown[] = [];
    await using pipeline = new ReplayHarness().define({
      onReplayStart: ({ key }) => starts.push({ key }),
    });
    for (const filter of [{}, { key: 'a' }]) await (await pipeline.rebuild(filter)).finished;
    expect(starts).toEqual([{}, { key: 'a' }]);
  });

  it('does not delay the stop of the pipeline if it hangs', async () => {
    const harness = new ReplayHarness();
    const pipeline = harness.define({ onReplayStart: () => new Promise(() => undefined) });
    const opening = pipeline.rebuild({});
    await until('it is called', () => harness.offsets.offsets.size > 0);
    const refused = expect(opening).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
    await pipeline.stop();
    await refused;
    expect(harness.log.readers.map(({ closed }) => closed > 0)).toEqual([true]);
  });
});

function once(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => {
      resolve();
    });
  });
}
