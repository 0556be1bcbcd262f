import { PermanentError, setInboxAccess, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { sendingHandler } from '@strandline/core/mistakes';
import { waitUntil } from '@strandline/test-kit';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { ReplayStart } from '../../../delivery/src/config/options.js';
import { until } from '../../../delivery/test/helpers/fixtures.js';
import { PartitionHarness } from './partition-harness.js';

let harness: PartitionHarness;

beforeEach(() => {
  harness = new PartitionHarness(3);
  harness.group.append(0, 'a', 'b', 'a');
  harness.group.append(1, 'c');
  harness.group.append(2, 'd', 'e');
});

afterEach(async () => {
  await harness.stop();
});

function ids(): string[] {
  return harness.callLog.map((one) => one.split(' ')[2] ?? '').sort();
}

describe('a replay over partitions', () => {
  it.each(['replay', 'rebuild'])(
    'handles all partitions under one name, and leaves no offset behind: %s',
    async (verb) => {
      const starts: ReplayStart[] = [];
      const { pipeline } = harness.process(
        [],
        verb === 'rebuild' ? { onReplayStart: (start) => starts.push(start) } : {},
      );
      const seen = new Set<string>();
      harness.handle = ({ ctx }) => seen.add(`${ctx.pipeline} ${String(ctx.replay)} ${ctx.idempotencyKey}`);
      const replay = await (verb === 'rebuild'
        ? pipeline.rebuild({})
        : pipeline.replay({ from: 'earliest' }));
      const summary = await replay.finished;
      expect(summary).toMatchObject({
        name: 'orders-replay',
        state: 'completed',
        events: 6,
        keys: 5,
        progress: 1,
        from: '0:0 1:0 2:0',
        to: '0:3 1:1 2:2',
        position: '0:3 1:1 2:2',
      });
      expect(ids()).toEqual(['0-1', '0-2', '0-3', '1-1', '2-1', '2-2']);
      expect(harness.callLog.indexOf('p1 a 0-1')).toBeLessThan(harness.callLog.indexOf('p1 a 0-3'));
      expect(seen.has('orders-replay true orders/scripted/2-2')).toBe(true);
      const start = { replay: 'orders-replay', from: '0:0 1:0 2:0', to: '0:3 1:1 2:2' };
      expect(starts).toMatchObject(verb === 'rebuild' ? [start] : []);
      expect(await harness.offsets.list()).toEqual([]);
    },
  );

  it('warns once that a destination has had live events, and only if it has', async () => {
    const { pipeline } = harness.process([0, 1, 2], {
      handle: sendingHandler(() => Promise.resolve(), { isDeclared: false, remedy: '' }),
    });
    const warnings = async (): Promise<unknown> =>
      (await (await pipeline.replay({ from: 'earliest' })).finished).warnings;
    expect(await warnings()).toBeUndefined();
    await pipeline.start();
    await waitUntil('it is saved', async () => (await harness.offsets.load('orders@0'))?.watermark === '0:3');
    expect(await warnings()).toEqual([expect.stringContaining('has had live events')]);
  });

  it('gives an inbox only the settled events that it lacks, in each partition', async () => {
    const records = new Set<string>();
    const replayed: string[] = [];
    const handle = ({ id }: OutboxEvent, { replay }: HandlerContext): void => {
      records.add(id);
      if (replay) replayed.push(id);
    };
    const missing = { state: 'missing', expiredUntil: null, knowsId: false } as const;
    setInboxAccess(handle, {
      coverage: () => Promise.resolve('all'),
      lookUp: (_, events) =>
        Promise.resolve(events.map(({ id }) => (records.has(id) ? { state: 'recorded' } : missing))),
      suspendExpiry: () => Promise.resolve(),
    });
    const { pipeline } = await harness.started([0, 1, 2], { handle });
    await waitUntil('all are handled', () => records.size === 6);
    await pipeline.control.pause();
    harness.group.append(1, 'c');
    for (const id of ['0-1', '0-2', '2-2']) records.delete(id);
    const refused = { incompleteKeys: [{ key: 'a' }], inbox: { refusedKeys: 1 } };
    const early = await (await pipeline.replay({ from: 'earliest', to: { position: '0:2' } })).finished;
    expect([early, replayed]).toMatchObject([refused, ['0-2']]);
    const whole = await (await pipeline.replay({ from: 'earliest' })).finished;
    expect([whole, replayed]).toMatchObject([
      { ...refused, inbox: { recorded: 3, leftToPipeline: 1 } },
      ['0-2', '2-2'],
    ]);
  });

  it('covers one partition if it starts at a position in it', async () => {
    const { pipeline } = harness.process();
    const { finished } = await pipeline.replay({ from: { position: '0:1' } });
    expect(await finished).toMatchObject({ from: '0:1', to: '0:3', events: 2 });
    expect(ids()).toEqual(['0-2', '0-3']);
    await expect(pipeline.replay({ from: { position: '9:1' } })).rejects.toMatchObject({
      code: 'REPLAY_RANGE',
    });
    await expect(pipeline.replay({ from: { position: 'x' } })).rejects.toMatchObject({
      code: 'PIPELINE_POSITION',
    });
  });

  it('from a bookmark covers all partitions, including those added later', async () => {
    const { pipeline } = harness.process();
    await pipeline.bookmark('before');
    harness.group.append(1, 'f');
    harness.group.log.push([]);
    harness.group.append(3, 'g');
    const { finished } = await pipeline.replay({ from: { bookmark: 'before' } });
    expect(await finished).toMatchObject({ from: '0:3 1:1 2:2 3:0', events: 2 });
    expect(ids()).toEqual(['1-2', '3-1']);
  });

  it('can end before a time, and be limited to one key', async () => {
    const { pipeline } = harness.process();
    const first = await pipeline.replay({ from: 'earliest', to: { time: '2026-01-01T00:00:02Z' } });
    expect(await first.finished).toMatchObject({ events: 3 });
    expect(ids()).toEqual(['0-1', '1-1', '2-1']);
    harness.callLog.length = 0;
    const second = await pipeline.replay({ from: { time: '2026-01-01T00:00:02Z' }, key: 'e' });
    expect(await second.finished).toMatchObject({ events: 1, skipped: 2 });
    expect(ids()).toEqual(['2-2']);
  });

  it('only counts events in a dry run', async () => {
    const { pipeline } = harness.process([], { onReplayStart: () => expect.fail('this is a dry run') });
    const { finished } = await pipeline.rebuild({ dryRun: true });
    expect(await finished).toMatchObject({ events: 6, keys: 5, state: 'completed', dryRun: true });
    expect(harness.callLog).toEqual([]);
  });

  it('resumes each partition after an interruption, including a finished one', async () => {
    let starts = 0;
    const first = harness.process([], { onReplayStart: () => (starts += 1) });
    harness.group.append(2, 'd');
    harness.handle = (call) => (call.event.key === 'd' ? call.end.promise : undefined);
    const replay = await first.pipeline.rebuild({});
    await until('the rest is done', () => replay.status().events === 5);
    await waitUntil(
      'it is saved',
      async () => (await harness.offsets.load('orders-replay@0'))?.watermark === '0:3',
    );
    const stopped = replay.stop();
    harness.end('d');
    await stopped;
    expect(await replay.finished).toMatchObject({ state: 'interrupted', events: 6, position: '0:3 1:1 2:2' });
    harness.callLog.length = 0;
    harness.handle = () => undefined;
    const resumed = await first.pipeline.rebuild({});
    expect(await resumed.finished).toMatchObject({ state: 'completed', events: 1 });
    expect(ids()).toEqual(['2-3']);
    expect(starts).toBe(1);
    harness.callLog.length = 0;
    // A second rebuild, which fails with events remaining.
    harness.handle = (call) => (call.event.key === 'd' ? call.end.promise : undefined);
    const again = await first.pipeline.rebuild({});
    await until('the rest is done', () => again.status().events === 5);
    await waitUntil(
      'it is saved',
      async () => (await harness.offsets.load('orders-replay@0'))?.watermark === '0:3',
    );
    harness.handle = () => {
      throw new PermanentError('no more');
    };
    harness.group.append(0, 'later');
    const ended = expect(again.finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
    harness.calls[0]?.end.fail(new PermanentError('not this one'));
    await ended;
    harness.callLog.length = 0;
    harness.handle = () => undefined;
    await expect(
      first.pipeline.replay({ from: { position: '2:0' }, allowIncomplete: true }),
    ).rejects.toMatchObject({
      code: 'REPLAY_UNFINISHED',
    });
    const last = await first.pipeline.rebuild({});
    expect(await last.finished).toMatchObject({ state: 'completed' });
    expect(ids()).toEqual(['2-1', '2-3']);
    expect(starts).toBe(2);
    expect(await harness.offsets.list()).toEqual([]);
  });

  it('runs beside the pipeline with its own concurrency, and stops with it', async () => {
    harness.hold();
    const { pipeline } = await harness.started([0, 1, 2], { concurrency: 2 });
    await until('it runs', () => harness.calls.length === 2);
    let replayed = 0;
    const handler = (): Promise<void> | undefined => harness.calls[replayed++]?.end.promise;
    const replay = await pipeline.replay({ from: 'earliest', handler });
    await until('both run', () => replayed === 2);
    expect(pipeline.totals().admitted).toBe(6);
    for (const call of harness.calls) call.end.open();
    harness.handle = () => undefined;
    await pipeline.stop();
    expect(replay.status().state).not.toBe('running');
  });
});
