import { PermanentError, StrandlineError, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import type { PipelineOptions } from '../../../delivery/src/config/options.js';
import { NOT_CALLED } from '../../../delivery/src/engine/handlers.js';
import { FaultyDeadLetters } from '../../../delivery/test/helpers/faulty-dead-letters.js';
import { gate, offsetAt, position, eventLoopTurn, until } from '../../../delivery/test/helpers/fixtures.js';
import { events, ReplayHarness } from './replay-harness.js';

const NAME = 'shop-replay';

describe('a replay', () => {
  it.each([
    ['positions', { position: position(2) }, { position: position(6) }],
    ['bookmarks', { bookmark: 'before' }, { bookmark: 'after' }],
    ['times', { time: '2026-01-01T01:00:03+01:00' }, { time: '2026-01-01T00:00:07Z' }],
  ])('handles exactly the events between two %s, in order', async (_, from, to) => {
    const harness = new ReplayHarness();
    harness.offsets.bookmarks.at('before', 2);
    harness.offsets.bookmarks.at('after', 6);
    await using pipeline = harness.define();
    const replay = await pipeline.replay({ from, to });
    const summary = await replay.finished;
    expect(harness.seen).toEqual(['3', '4', '5', '6']);
    expect(summary).toMatchObject({
      name: NAME,
      state: 'completed',
      events: 4,
      skipped: 0,
      retries: 0,
      keys: 3,
      progress: 1,
      remaining: 0,
    });
    expect(replay.status()).toMatchObject({ state: 'completed', position: position(6) });
    expect(harness.log.readers.every(({ closed }) => closed > 0)).toBe(true);
  });

  it('reads from the oldest event to the end of the log at its start', async () => {
    const harness = new ReplayHarness();
    harness.log.idleUntil = 12;
    await using pipeline = harness.define();
    const replay = await pipeline.replay({ from: 'earliest' });
    harness.log.append(...events(13, 14));
    expect(await replay.finished).toMatchObject({ to: position(12), events: 9 });
  });

  it.each([undefined, { max: 2 }])('counts a call that was put back only once (batch: %j)', async (batch) => {
    const harness = new ReplayHarness();
    const calls: string[] = [];
    const handle = (given: OutboxEvent | readonly OutboxEvent[]): unknown => {
      const ids = [given].flat().map(({ id }) => id);
      calls.push(...ids);
      return Promise.resolve(calls.length <= ids.length ? NOT_CALLED : undefined);
    };
    await using pipeline = harness.define({ handle, batch } as Partial<PipelineOptions>);
    const key = 'a';
    expect(await (await pipeline.replay({ from: 'earliest', key })).finished).toMatchObject({ events: 3 });
    const handled = new Set(calls);
    expect([...handled]).toEqual(['3', '6', '9']);
    expect(calls.length).toBeGreaterThan(handled.size);
  });

  it('can end inside a transaction', async () => {
    const harness = new ReplayHarness();
    harness.log.insideTransaction = true;
    await using pipeline = harness.define();
    await (
      await pipeline.replay({ from: 'earliest', to: { position: position(4) } })
    ).finished;
    expect(harness.seen).toEqual(['1', '2', '3', '4']);
  });

  it('of an empty range completes at once', async () => {
    const harness = new ReplayHarness();
    await using pipeline = harness.define();
    const at = { position: position(4) };
    expect(await (await pipeline.replay({ from: at, to: at })).finished).toMatchObject({
      state: 'completed',
      events: 0,
    });
    const before = { time: '2025-01-01T00:00:00Z' };
    expect(await (await pipeline.replay({ from: 'earliest', to: before })).finished).toMatchObject({
      state: 'completed',
      events: 0,
    });
  });

  it('filters by key and type, and counts the other events as skipped', async () => {
    const harness = new ReplayHarness();
    await using pipeline = harness.define();
    const ofKey = await (await pipeline.replay({ from: 'earliest', key: 'a' })).finished;
    expect([harness.seen.splice(0), ofKey.skipped]).toEqual([['3', '6', '9'], 6]);
    const ofBoth = await (await pipeline.replay({ from: 'earliest', key: 'a', type: 'odd' })).finished;
    expect([harness.seen, ofBoth.skipped]).toEqual([['3', '9'], 7]);
    expect(ofBoth).toMatchObject({
      topKeys: [{ name: 'a', events: 2 }],
      topTypes: [{ name: 'odd', events: 2 }],
    });
  });

  it('sets ctx.replay, and uses the idempotency keys of the live pipeline', async () => {
    const harness = new ReplayHarness();
    await using pipeline = harness.define();
    await (
      await pipeline.replay({ from: { position: position(8) }, as: 'shop-again' })
    ).finished;
    expect(harness.contexts[0]).toMatchObject({
      replay: true,
      pipeline: 'shop-again',
      idempotencyKey: 'shop/public.outbox/9',
    });
  });

  it('accepts another handler, by name or as a function', async () => {
    const harness = new ReplayHarness();
    const rebuilt: string[] = [];
    const rebuild = ({ id }: OutboxEvent): number => rebuilt.push(id);
    await using pipeline = harness.define({ handlers: { rebuild } });
    await (
      await pipeline.replay({ from: { position: position(8) }, handler: 'rebuild' })
    ).finished;
    await (
      await pipeline.replay({ from: { position: position(7) }, handler: rebuild })
    ).finished;
    expect([rebuilt, harness.seen]).toEqual([['9', '8', '9'], []]);
    await expect(pipeline.replay({ from: 'earliest', handler: 'toString' })).rejects.toMatchObject({
      code: 'REPLAY_CONFIG',
      message: expect.stringContaining('named handlers: rebuild') as string,
    });
  });

  it('leaves the offset and the dead letters of the pipeline alone', async () => {
    const harness = new ReplayHarness();
    const live = offsetAt(9);
    harness.offsets.offsets.set('shop', live);
    const table = new FaultyDeadLetters();
    await using pipeline = harness.define({
      deadLetters: table.store,
      handle: () => {
        throw new PermanentError('no');
      },
    });
    const replay = await pipeline.replay({ from: 'earliest' });
    await expect(replay.finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
    expect(harness.offsets.offsets.get('shop')).toBe(live);
    expect(table.all).toEqual([]);
    expect(table.store.release).not.toHaveBeenCalled();
  });

  it('is ordered per key and parallel across keys, also with retries', async () => {
    const harness = new ReplayHarness();
    const slow = gate();
    const done: string[] = [];
    await using pipeline = harness.define({
      handle: async ({ key, id }, { attempt }) => {
        if (key === 'a') await slow.promise;
        if (key === 'b' && attempt === 1) throw new Error('not yet');
        done.push(key + id);
      },
    });
    const replay = await pipeline.replay({ from: 'earliest' });
    await until('b and c are done', () => done.length === 6);
    // Without a plan the total is unknown, and the position has passed only two of the nine events.
    expect(replay.status()).toMatchObject({ state: 'running', events: 6, progress: null, remaining: null });
    slow.open();
    const summary = await replay.finished;
    const of = (key: string): string[] => done.filter((one) => one.startsWith(key));
    expect([of('a'), of('b'), of('c')]).toEqual([
      ['a3', 'a6', 'a9'],
      ['b1', 'b4', 'b7'],
      ['c2', 'c5', 'c8'],
    ]);
    expect(summary).toMatchObject({ events: 9, retries: 3 });
  });

  it('waits for handlers without a limit, because drainTimeout applies only to stopping', async () => {
    const harness = new ReplayHarness();
    const slow = gate();
    await using pipeline = harness.define({
      drainTimeout: 0,
      handle: async ({ id }, { signal }) => {
        if (id === '9') await slow.promise;
        harness.seen.push(`${id}${String(signal.aborted)}`);
      },
    });
    const replay = await pipeline.replay({ from: { position: position(6) } });
    await until('the others are done', () => harness.seen.length === 2);
    for (let i = 0; i < 10; i += 1) await eventLoopTurn();
    slow.open();
    await replay.finished;
    expect(harness.seen).toEqual(['7false', '8false', '9false']);
  });

  it('waits for an unreachable offset store', async () => {
    const harness = new ReplayHarness();
    await using pipeline = harness.define();
    let refusals = 3;
    harness.offsets.answer = () => {
      refusals -= 1;
      if (refusals >= 0)
        throw new StrandlineError('OFFSETS_UNAVAILABLE', 'Unreachable.', 'Wait.', { transient: true });
    };
    const replay = await pipeline.replay({ from: 'earliest' });
    expect(await replay.finished).toMatchObject({ state: 'completed', events: 9 });
    expect(refusals).toBeLessThan(0);
  });

  it('runs beside other replays, but not beside one of the same name', async () => {
    const harness = new ReplayHarness();
    const slow = gate();
    await using pipeline = harness.define({ handle: () => slow.promise });
    const first = await pipeline.replay({ from: 'earliest' });
    await expect(pipeline.replay({ from: 'earliest' })).rejects.toMatchObject({ code: 'REPLAY_TAKEN' });
    const second = await pipeline.replay({ from: 'earliest', as: 'another' });
    slow.open();
    expect((await first.finished).events + (await second.finished).events).toBe(18);
    await (
      await pipeline.replay({ from: 'earliest' })
    ).finished;
  });
});

describe('a dry run', () => {
  it('counts, calls no handler, and saves nothing', async () => {
    const harness = new ReplayHarness();
    await using pipeline = harness.define({
      onReplayStart: () => harness.seen.push('hook'),
    });
    const replay = await pipeline.replay({
      from: 'earliest',
      type: 'odd',
      allowIncomplete: true,
      dryRun: true,
    });
    expect(await replay.finished).toMatchObject({
      dryRun: true,
      state: 'completed',
      events: 5,
      skipped: 4,
      keys: 3,
      topKeys: [
        { name: 'b', events: 2 },
        { name: 'a', events: 2 },
        { name: 'c', events: 1 },
      ],
      topTypes: [{ name: 'odd', events: 5 }],
    });
    expect([harness.seen, harness.offsets.offsets.size]).toEqual([[], 0]);
  });

  it('can be interrupted', async () => {
    const harness = new ReplayHarness();
    await using pipeline = harness.define();
    harness.log.idleUntil = 20;
    const replay = await pipeline.replay({ from: 'earliest', dryRun: true });
    await replay.stop();
    expect((await replay.finished).state).toBe('interrupted');
  });
});

describe('a replay is refused', () => {
  it.each([
    ['its options are invalid', { from: { time: 'soon' } }, 'REPLAY_CONFIG'],
    ['a date is impossible', { from: { time: '2026-02-30T00:00:00Z' } }, 'REPLAY_CONFIG'],
    ['it has the name of the pipeline', { from: 'earliest', as: 'shop' }, 'REPLAY_CONFIG'],
    ['its name is invalid', { from: 'earliest', as: 'Shop!' }, 'REPLAY_CONFIG'],
    ['there is no such handler', { from: 'earliest', handler: 'gone' }, 'REPLAY_CONFIG'],
    ['there is no such bookmark', { from: { bookmark: 'gone' } }, 'REPLAY_BOOKMARK'],
    [
      'its end is after the end of the log',
      { from: 'earliest', to: { position: position(10) } },
      'REPLAY_RANGE',
    ],
    ['it begins after the end of the log', { from: { position: position(10) } }, 'REPLAY_RANGE'],
    [
      'it ends before it begins',
      { from: { position: position(5) }, to: { bookmark: 'here' } },
      'REPLAY_RANGE',
    ],
    [
      'its times are reversed',
      { from: { time: '2026-01-01T00:00:05Z' }, to: { time: '2026-01-01T00:00:04Z' } },
      'REPLAY_RANGE',
    ],
    ['it begins in another log', { from: { bookmark: 'foreign' } }, 'LOG_FOREIGN'],
    ['it ends in another log', { from: 'earliest', to: { bookmark: 'foreign' } }, 'LOG_FOREIGN'],
    ['its name belongs to another pipeline', { from: 'earliest', as: 'mails', restart: true }, 'REPLAY_NAME'],
  ] as const)('if %s', async (_, options, code) => {
    const harness = new ReplayHarness();
    harness.offsets.bookmarks.at('here', 3);
    harness.offsets.bookmarks.at('foreign', 3, { system: '1' });
    harness.offsets.offsets.set('mails', offsetAt(4));
    await using pipeline = harness.define();
    await expect(pipeline.replay(options)).rejects.toMatchObject({ code });
    expect(harness.log.readers.every(({ closed }) => closed > 0)).toBe(true);
    expect([...harness.offsets.offsets]).toEqual([['mails', offsetAt(4)]]);
  });

  it('if the pipeline was stopped', async () => {
    const pipeline = new ReplayHarness().define();
    await pipeline.stop();
    await expect(pipeline.replay({ from: 'earliest' })).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
  });

  it('if its default name would be too long', async () => {
    await using pipeline = new ReplayHarness().define({ name: 'x'.repeat(45) });
    await expect(pipeline.replay({ from: 'earliest' })).rejects.toMatchObject({ code: 'REPLAY_CONFIG' });
  });
});
