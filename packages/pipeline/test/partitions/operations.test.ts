import { PermanentError, StrandlineError, type DeadLetter } from '@strandline/core';
import { MemoryDeadLetters } from '@strandline/test-kit';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { PipelineOptions } from '../../../delivery/src/config/options.js';
import { until } from '../../../delivery/test/helpers/fixtures.js';
import { PartitionHarness, type Process } from './partition-harness.js';

let harness: PartitionHarness;

beforeEach(() => {
  harness = new PartitionHarness(3);
});

afterEach(async () => {
  await harness.stop();
});

function withDeadLetters(options: Partial<PipelineOptions> = {}): Partial<PipelineOptions> {
  return { deadLetters: harness.deadLetters.store(), parking: { poll: 10 }, ...options };
}

/** Makes the keys `bad…` fail permanently. */
function failBad(): void {
  harness.handle = ({ event }) => {
    if (event.key.startsWith('bad')) throw new PermanentError('it is bad');
  };
}

async function settled(process: Process, watermark: string): Promise<void> {
  await until(`${watermark} is saved`, () => process.pipeline.status().savedWatermark === watermark);
}

describe('the dead letters of a partitioned pipeline', () => {
  it('are listed across partitions in the order of insertion, page by page', async () => {
    failBad();
    const process = await harness.started([0, 1, 2], withDeadLetters());
    harness.group.append(0, 'bad0', 'bad0', 'fine');
    await settled(process, '0:3 1:0 2:0');
    harness.group.append(2, 'bad2', 'bad2b');
    await settled(process, '0:3 1:0 2:2');
    harness.group.append(1, 'bad1');
    await settled(process, '0:3 1:1 2:2');
    const client = process.pipeline.deadLetters;
    const all = (await client?.list()) ?? [];
    expect(all.map(({ event }) => event.id)).toEqual(['0-1', '0-2', '2-1', '2-2', '1-1']);
    const paged: string[] = [];
    for (let after: string | null = null; ;) {
      const page: readonly DeadLetter[] = (await client?.list({}, { after, limit: 2 })) ?? [];
      if (page.length === 0) break;
      paged.push(...page.map(({ event }) => event.id));
      after = page.at(-1)?.id ?? null;
    }
    expect(paged).toEqual(['0-1', '0-2', '2-1', '2-2', '1-1']);
    expect(await client?.counts()).toEqual({ keys: 4, waiting: 5, skipped: 0 });
    expect(await client?.show(all[2]?.id ?? '')).toMatchObject({ event: { id: '2-1', position: '2:1' } });
    const exported: string[] = [];
    for await (const { event } of client?.export() ?? []) exported.push(event.id);
    expect(exported).toEqual(['0-1', '0-2', '2-1', '2-2', '1-1']);
    expect(await process.pipeline.key('bad0')).toMatchObject({ letters: [{}, {}], parked: {} });
    // Each partition stores and fences its dead letters under a name of its own.
    expect(await harness.deadLetters.desk().counts('orders@2')).toMatchObject({ waiting: 2 });
    expect(await harness.deadLetters.desk().counts('orders')).toMatchObject({ waiting: 0 });
  });

  it('are retried, skipped and discarded in the partition that has the key', async () => {
    failBad();
    const process = await harness.started([0, 1, 2], withDeadLetters());
    harness.group.append(0, 'bad0', 'bad0');
    harness.group.append(1, 'bad1', 'bad1');
    harness.group.append(2, 'bad2', 'bad2');
    await settled(process, '0:2 1:2 2:2');
    const client = process.pipeline.deadLetters;
    harness.callLog.length = 0;
    harness.handle = () => undefined;
    expect(await client?.retry({ key: 'bad2' })).toEqual(['bad2']);
    await until('it is live again', () => harness.callLog.length === 2);
    expect(harness.callLog).toEqual(['p1 bad2 2-1', 'p1 bad2 2-2']);
    expect(await client?.skip('bad1')).toMatchObject({ event: { id: '1-1' } });
    await until('the rest is handled', () => harness.callLog.length === 3);
    expect(await client?.discard('bad0')).toBe(2);
    expect(await client?.counts()).toEqual({ keys: 0, waiting: 0, skipped: 1 });
    await until('nothing is parked', () => process.pipeline.status().parked === 0);
  });

  it('stay parked in a process that takes the partition over', async () => {
    failBad();
    const first = await harness.started([1], withDeadLetters());
    harness.group.append(1, 'bad1');
    await settled(first, '1:1');
    const second = await harness.started([], withDeadLetters());
    await harness.group.give(1, second.member);
    harness.group.append(1, 'bad1', 'fine');
    await settled(second, '1:3');
    expect(harness.callLog.at(-1)).toBe('p2 fine 1-3');
    expect(second.pipeline.status().parked).toBe(1);
    expect(await second.pipeline.deadLetters?.counts()).toEqual({ keys: 1, waiting: 2, skipped: 0 });
  });

  it.each([
    ['earliest' as const, ['1-1', '1-2']],
    [{ position: '1:1' }, ['1-2']],
  ])('are missed when the store is lost, until the offset is set to %j', async (target, ids) => {
    const inStore = (letters: MemoryDeadLetters) => withDeadLetters({ deadLetters: letters.store() });
    const [lost, empty] = [0, 1].map(() => new MemoryDeadLetters(Date.now, { checkpoints: true })) as [
      MemoryDeadLetters,
      MemoryDeadLetters,
    ];
    failBad();
    const first = await harness.started([1], inStore(lost));
    harness.group.append(1, 'bad1');
    await settled(first, '1:1');
    await harness.stop();
    harness.callLog.length = 0;
    harness.group.append(1, 'bad1');
    const { pipeline } = harness.process([1], inStore(empty));
    await expect(pipeline.start().then(() => pipeline.finished)).rejects.toThrow(/set earliest[^]*set 1:1/);

    await harness.process([], inStore(empty)).pipeline.offset.set(target);
    await settled(await harness.started([1], inStore(empty)), '1:2');
    expect(harness.callLog.map((call) => call.split(' ')[2])).toEqual(ids);
  });

  it('share parking.concurrency across the partitions of a process', async () => {
    failBad();
    const options = withDeadLetters({ parking: { poll: 10, concurrency: 2 } });
    const process = await harness.started([0, 1, 2], options);
    for (const partition of [0, 1, 2]) {
      const key = `bad${String(partition)}`;
      harness.group.append(partition, `${key}a`, `${key}b`, `${key}c`);
    }
    await settled(process, '0:3 1:3 2:3');
    harness.mostAtOnce = 0;
    harness.hold();
    await process.pipeline.deadLetters?.retry();
    for (let n = 1; n <= 9; n += 1) {
      await until('one runs', () => harness.calls.length > 0);
      harness.calls[0]?.end.open();
      await until('it has ended', () => harness.calls[0]?.hasEnded !== true);
    }
    await until('all are live again', () => process.pipeline.status().parked === 0);
    expect(harness.mostAtOnce).toBeLessThanOrEqual(2);
  });
});

describe('the strands of a partitioned pipeline', () => {
  it('are listed in one order over all partitions, a page at a time', async () => {
    harness.hold();
    const { pipeline } = await harness.started([0, 1, 2], { concurrency: 100 });
    harness.group.append(0, 'a', 'a', 'a', 'a', 'd');
    harness.group.append(1, 'b', 'b', 'b', 'e');
    harness.group.append(2, 'c', 'c', 'f');
    await until(
      'all events are admitted',
      () => pipeline.status().unsettled === 12 && pipeline.status().running === 6,
    );
    const { strands, live, next } = await pipeline.strands({ sort: 'depth', limit: 2 });
    expect([strands.map(({ key }) => key), live]).toEqual([['a', 'b'], 6]);
    const rest = await pipeline.strands({ sort: 'depth', limit: 9, after: next ?? '' });
    expect(rest.strands.map(({ key, depth }) => [key, depth])).toEqual([
      ['c', 2],
      ['d', 1],
      ['e', 1],
      ['f', 1],
    ]);
    expect(rest.next).toBeNull();
    const slow = await pipeline.strands({ sort: 'slowest' });
    expect(slow.strands).toHaveLength(6);
    expect(await pipeline.key('b')).toMatchObject({
      owned: true,
      strand: { depth: 3 },
      waiting: [{ id: '1-1', inFlight: true }, {}, {}],
    });
    expect(await pipeline.payload('f', '2:3')).toEqual({ text: null, length: 0, cut: false });
    await expect(pipeline.payload('g', '2:3')).rejects.toMatchObject({ code: 'PIPELINE_KEY_UNKNOWN' });
    expect(pipeline.details()).toMatchObject({
      strands: 6,
      unsettled: 12,
      partitions: [0, 1, 2],
      watermark: '0:0 1:0 2:0',
      settledBefore: null,
      hot: [
        { key: 'a', events: 4 },
        { key: 'b', events: 3 },
        { key: 'c', events: 2 },
      ],
      source: { state: 'streaming', lagBytes: null, lagEvents: 0 },
    });
    expect(pipeline.details().turns).toHaveLength(6);
  });

  it('are reported as owned only by the process that has the key', async () => {
    harness.hold();
    const first = await harness.started([0, 1]);
    const second = await harness.started([2]);
    harness.group.append(1, 'b');
    harness.group.append(2, 'c');
    await until('both run', () => harness.calls.length === 2);
    expect(await first.pipeline.key('b')).toMatchObject({ owned: true, strand: { depth: 1 } });
    expect(await first.pipeline.key('c')).toMatchObject({ owned: false, strand: null });
    expect(await second.pipeline.key('c')).toMatchObject({ owned: true, strand: { depth: 1 } });
  });

  it('are reported as absent by a process that owns all partitions', async () => {
    const { pipeline } = await harness.started([0, 1, 2]);
    expect(await pipeline.key('a')).toMatchObject({ owned: true, strand: null });
  });

  it('are unavailable in a process that owns no partition', async () => {
    const { pipeline } = await harness.started();
    await expect(pipeline.strands()).rejects.toMatchObject({ code: 'PIPELINE_NOT_OWNER' });
    await expect(pipeline.control.retry('a')).rejects.toMatchObject({ code: 'PIPELINE_NOT_OWNER' });
    expect(await pipeline.key('a')).toMatchObject({ owned: false, strand: null });
  });
});

describe('the controls of a partitioned pipeline', () => {
  it('apply to all partitions at once, and to those that are assigned later', async () => {
    const first = await harness.started([0, 1]);
    const second = await harness.started();
    expect(await first.pipeline.control.pause({ by: 'somebody' })).toMatchObject({
      changed: true,
      here: true,
    });
    harness.group.append(0, 'a');
    harness.group.append(1, 'b');
    harness.group.append(2, 'c');
    await harness.group.give(2, second.member);
    await until('the events are admitted', () => first.pipeline.status().unsettled === 2);
    await until('the second process is paused', () => second.pipeline.status().paused === 'operator');
    expect(first.pipeline.status().paused).toBe('operator');
    expect(harness.callLog).toEqual([]);
    await first.pipeline.control.resume();
    await until('the first process resumes', () => harness.callLog.length >= 2);
    await until('the second process resumes', () => harness.callLog.length === 3);
    expect((await harness.offsets.controls.load('orders')).revision).toBe(2);
  });

  it('hold and release a key in any partition', async () => {
    const { pipeline } = await harness.started([0, 1, 2]);
    await pipeline.control.hold('b', { note: 'wait' });
    harness.group.append(1, 'b', 'c');
    await until('the other keys continue', () => harness.callLog.length === 1);
    expect(pipeline.status()).toMatchObject({ held: 1 });
    expect(await pipeline.key('b')).toMatchObject({ held: { note: 'wait' }, strand: { state: 'held' } });
    await pipeline.control.release('b');
    await until('delivery continues', () => harness.callLog.length === 2);
    expect((await pipeline.key('b')).happenings.map(({ what }) => what)).toContain('released');
  });

  it('skip and park a key in the partition that has it', async () => {
    const { pipeline } = await harness.started([0, 1, 2], withDeadLetters({ onFailure: 'halt' }));
    failBad();
    harness.group.append(2, 'bad', 'bad');
    await until('the key is halted', () => pipeline.status().halted === 1);
    await expect(pipeline.control.retry('other')).rejects.toMatchObject({ code: 'PIPELINE_KEY_UNKNOWN' });
    expect(await pipeline.control.skip('bad')).toMatchObject({ position: '2:1', outcome: 'done' });
    await until('the key is halted again', () => pipeline.status().halted === 1);
    expect(await pipeline.control.park('bad')).toMatchObject({ position: '2:2', outcome: 'done' });
    expect(await pipeline.deadLetters?.counts()).toEqual({ keys: 1, waiting: 1, skipped: 1 });
  });
});

describe('the offset of a partitioned pipeline', () => {
  it('can be shown and moved while the pipeline is stopped, for all partitions or for one', async () => {
    const first = await harness.started([0, 1, 2]);
    harness.group.append(0, 'a', 'b', 'c');
    harness.group.append(1, 'd');
    await settled(first, '0:3 1:1 2:0');
    await expect(first.pipeline.offset.set('earliest')).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
    await first.pipeline.stop();
    const { offset } = harness.process().pipeline;
    expect(await offset.show()).toMatchObject({
      offset: { watermark: '0:3 1:1 2:0', identity: { system: 'scripted', 'partition@1': '1' } },
      log: { head: '0:3 1:1 2:0', earliest: '0:0 1:0 2:0', reachable: true },
      replaced: null,
    });
    expect(await offset.set({ position: '0:1' })).toMatchObject({
      from: '0:3 1:1 2:0',
      to: '0:1',
      direction: 'back',
    });
    expect((await offset.show()).offset?.watermark).toBe('0:1 1:1 2:0');
    await expect(offset.set({ position: '0:9' })).rejects.toMatchObject({ code: 'PIPELINE_POSITION' });
    await expect(offset.set({ position: '7:1' })).rejects.toMatchObject({ code: 'PIPELINE_POSITION' });
    await expect(offset.set({ position: 'nonsense' })).rejects.toMatchObject({ code: 'PIPELINE_POSITION' });
    expect((await offset.undo()).to).toBe('0:3');
    expect((await offset.show()).offset?.watermark).toBe('0:3 1:1 2:0');
    await offset.set({ time: '2026-01-01T00:00:02Z' });
    expect((await offset.show()).offset?.watermark).toBe('0:1 1:1 2:0');
    await offset.set('earliest');
    expect((await offset.show()).offset?.watermark).toBe('0:0 1:0 2:0');
    const text = await offset.export();
    await offset.set('now');
    expect((await offset.import(text)).to).toBe('0:0 1:0 2:0');
    await offset.reset();
    expect((await offset.show()).offset).toBeNull();
    harness.callLog.length = 0;
    await harness.started([0, 1, 2]);
    await until('all events are redelivered', () => harness.callLog.length === 4);
  });
});

describe('the bookmarks of a partitioned pipeline', () => {
  it('have a position in each partition, under one name', async () => {
    const { pipeline } = harness.process();
    harness.group.append(0, 'a', 'b');
    harness.group.append(2, 'c');
    expect(await pipeline.bookmark('before')).toMatchObject({ position: '0:2 1:0 2:1' });
    await expect(pipeline.bookmark('before')).rejects.toMatchObject({ code: 'PIPELINE_BOOKMARK' });
    await pipeline.bookmarks.create('one', { position: '0:1' });
    expect(await pipeline.bookmarks.list()).toMatchObject([
      { name: 'before', position: '0:2 1:0 2:1', reachable: true },
      { name: 'one', position: '0:1', reachable: true },
    ]);
    harness.group.append(1, 'd');
    await pipeline.offset.set({ bookmark: 'before' });
    await harness.started([0, 1, 2]);
    await until('the later event is delivered', () => harness.callLog.length === 1);
    expect(harness.callLog).toEqual(['p2 d 1-1']);
    expect(await pipeline.bookmarks.delete('before')).toBe(true);
  });

  it('keep the doubt of a time that the log may no longer reach, also with a new partition', async () => {
    const { pipeline } = harness.process();
    harness.group.retainedSince = '2026-01-02';
    await pipeline.bookmarks.create('old', { time: '2026-01-01T00:00:00Z' });
    harness.group.log.push([]);
    expect((await pipeline.offset.set({ bookmark: 'old' })).timeWarning).toContain('may lack');
    const replay = await pipeline.replay({ from: { bookmark: 'old' } });
    expect(await replay.finished).toMatchObject({ complete: false });
  });

  it('point to the start of a partition that was added later', async () => {
    const { pipeline } = harness.process();
    harness.group.append(0, 'a');
    await pipeline.bookmark('before');
    harness.group.log.push([]);
    harness.group.append(3, 'new');
    await pipeline.offset.set({ bookmark: 'before' });
    expect((await pipeline.offset.show()).offset?.watermark).toBe('0:1 1:0 2:0 3:0');
  });
});

describe('a partitioned pipeline that is not running', () => {
  it('logs nothing at stop(), unlike a running one, which logs once', async () => {
    const idle = harness.process();
    await idle.pipeline.stop();
    expect(idle.logs.lines).toEqual([]);
    const { pipeline, logs } = await harness.started([0, 1, 2]);
    await pipeline.stop();
    expect(logs.matching('stopped').filter(({ fields }) => !('partition' in fields))).toHaveLength(1);
  });

  it('tails all partitions, or one', async () => {
    const { pipeline } = harness.process();
    harness.group.append(0, 'a', 'b');
    harness.group.append(2, 'c');
    const ending = new AbortController();
    const seen: string[] = [];
    for await (const { id } of pipeline.tail({ from: 'earliest', signal: ending.signal })) {
      seen.push(id);
      if (seen.length === 3) harness.group.append(1, 'd');
      if (seen.length === 4) ending.abort();
    }
    expect(new Set(seen)).toEqual(new Set(['0-1', '0-2', '2-1', '1-1']));
    const one: string[] = [];
    for await (const { id } of pipeline.tail({ from: { position: '0:1' } })) {
      one.push(id);
      break;
    }
    expect(one).toEqual(['0-2']);
  });

  it("passes on the source's error when the partitions cannot be counted", async () => {
    const { pipeline, member } = harness.process([], withDeadLetters());
    member.failure = new StrandlineError('KAFKA_UNREACHABLE', 'It is unreachable.', 'Start it.', {
      transient: true,
    });
    await expect(pipeline.deadLetters?.counts()).rejects.toMatchObject({ code: 'KAFKA_UNREACHABLE' });
    await expect(pipeline.offset.show()).rejects.toMatchObject({ code: 'KAFKA_UNREACHABLE' });
  });

  it('refuses to prune', async () => {
    await expect(harness.process().pipeline.prune()).rejects.toMatchObject({ code: 'PIPELINE_CONFIG' });
    expect(() => harness.process([], { prune: { after: '1d' } as never })).toThrow('prune');
  });
});
