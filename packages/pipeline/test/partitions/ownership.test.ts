import { StrandlineError } from '@strandline/core';
import { waitUntil } from '@strandline/test-kit';
import { afterEach, describe, expect, it } from 'vitest';
import { gate, eventLoopTurn, until } from '../../../delivery/test/helpers/fixtures.js';
import { PartitionHarness } from './partition-harness.js';

let harness: PartitionHarness;

afterEach(async () => {
  await harness.stop();
});

describe('a partitioned pipeline', () => {
  it('runs the partitions that it is assigned on joining, as one pipeline', async () => {
    harness = new PartitionHarness(4);
    const { pipeline, member } = await harness.started([0, 3]);
    expect(pipeline.status()).toMatchObject({ name: 'orders', state: 'running', owned: true });
    harness.group.append(0, 'a', 'b');
    harness.group.append(3, 'c');
    harness.group.append(1, 'nobody');
    await until('all is handled', () => harness.callLog.length === 3);
    await until('it is saved', () => pipeline.status().savedWatermark === '0:2 3:1');
    expect(pipeline.status()).toMatchObject({
      watermark: '0:2 3:1',
      settled: 3,
      unsettled: 0,
      partitions: [
        { partition: 0, state: 'running', watermark: '0:2' },
        { partition: 3, state: 'running', watermark: '3:1' },
      ],
    });
    expect(await harness.offsets.load('orders@3')).toMatchObject({ watermark: '3:1' });
    expect(await harness.offsets.load('orders')).toBeNull();
    expect(member.streams.get(0)?.confirmed.at(-1)).toBe('0:2');
    expect(pipeline.totals()).toMatchObject({ admitted: 3, settled: 3, ownershipsGained: 2 });
  });

  it('stands by until it is assigned a partition', async () => {
    harness = new PartitionHarness(1);
    const { pipeline, member } = await harness.started();
    expect(pipeline.status()).toMatchObject({ state: 'standby', owned: false, watermark: null });
    harness.group.append(0, 'a');
    await harness.group.give(0, member);
    await until('it runs', () => pipeline.status().state === 'running');
    await until('it is handled', () => harness.callLog.length === 1);
    await harness.group.give(0, null);
    expect(pipeline.status()).toMatchObject({ state: 'standby', owned: false, partitions: [] });
    expect(pipeline.totals()).toMatchObject({ settled: 1, ownershipsGained: 1 });
  });

  it('appears to its handlers as one pipeline', async () => {
    harness = new PartitionHarness(4);
    const { logs } = await harness.started([3]);
    let seen: unknown;
    harness.handle = ({ ctx, event }) => {
      seen = [ctx.pipeline, ctx.replay, ctx.idempotencyKey, ctx.settledBefore];
      ctx.log.info({}, `handled ${event.id}`);
    };
    harness.group.append(3, 'a');
    await until('it is handled', () => seen !== undefined);
    expect(seen).toEqual(['orders', false, 'orders/scripted/3-1', null]);
    expect(logs.matching('handled 3-1')).toMatchObject([
      { fields: { pipeline: 'orders', partition: 3, key: 'a' } },
    ]);
  });

  it('gives up a partition only after its running calls have ended and are saved', async () => {
    harness = new PartitionHarness(2);
    harness.hold();
    const first = await harness.started([0, 1]);
    const second = await harness.started();
    harness.group.append(0, 'a', 'a', 'b');
    await until('two run', () => harness.calls.length === 2);
    const given = harness.group.give(0, second.member);
    await eventLoopTurn();
    harness.group.append(0, 'c');
    harness.end('b');
    await eventLoopTurn();
    expect(harness.group.owners.get(0)).toBe(first.member);
    harness.end('a');
    // The key's queued event does not start in this process.
    await given;
    expect(await harness.offsets.load('orders@0')).toMatchObject({
      watermark: '0:1',
      completed: [{ first: '0:3', last: '0:3' }],
    });
    await until('the other one continues', () => harness.callLog.length === 4);
    expect(harness.callLog.map((one) => one.slice(0, 2))).toEqual(['p1', 'p1', 'p2', 'p2']);
    expect(harness.callLog.slice(2).map((one) => one.split(' ')[2])).toEqual(['0-2', '0-4']);
    expect(first.pipeline.status()).toMatchObject({ state: 'running', partitions: [{ partition: 1 }] });
    expect(harness.overlaps).toEqual([]);
  });

  it('keeps a revoked partition for as long as a handler runs', async () => {
    harness = new PartitionHarness(1);
    harness.hold();
    const first = await harness.started([0], { drainTimeout: 1 });
    const second = await harness.started();
    harness.group.append(0, 'a');
    await until('it runs', () => harness.calls.length === 1);
    const [call] = harness.calls;
    let isReassigned = false;
    const given = harness.group.give(0, second.member).then(() => {
      isReassigned = true;
    });
    await until('its signal aborts', () => call?.ctx.signal.aborted === true);
    // This takes longer than a stopping pipeline waits for its handlers.
    await waitUntil('the drain has timed out', () => first.logs.matching('did not end in time').length > 0);
    await eventLoopTurn();
    expect(isReassigned).toBe(false);
    harness.end('a');
    await given;
    await until('the other one handles it again', () => harness.callLog.length === 2);
    expect(harness.overlaps).toEqual([]);
  }, 20_000);

  it('stops a partition that is revoked while it starts', async () => {
    harness = new PartitionHarness(2);
    const opening = gate();
    const process = harness.process([]);
    process.member.beforeOpen = (partition) => (partition === 1 ? opening.promise : Promise.resolve());
    await process.pipeline.start();
    await harness.group.give(1, process.member);
    const given = harness.group.give(1, null);
    opening.open();
    await given;
    expect(process.pipeline.status()).toMatchObject({ state: 'standby', partitions: [] });
    harness.group.append(1, 'a');
    await eventLoopTurn();
    expect(harness.callLog).toEqual([]);
  });

  it('stands by for a lost partition, and resumes when it is assigned again', async () => {
    harness = new PartitionHarness(2);
    harness.hold();
    const first = await harness.started([0, 1]);
    const second = await harness.started();
    harness.group.append(0, 'a', 'a');
    harness.group.append(1, 'z');
    await until('they run', () => harness.calls.length === 2);
    const [call] = harness.calls;
    first.member.lose(0);
    expect(call?.ctx.signal.aborted).toBe(true);
    await harness.group.give(0, second.member);
    harness.end('a');
    await until('the other one has it', () => second.pipeline.status().state === 'running');
    await until('the new owner redelivers the unsaved event', () => harness.callLog.length === 3);
    expect(harness.callLog[2]).toBe('p2 a 0-1');
    expect(first.pipeline.status()).toMatchObject({
      state: 'running',
      partitions: [
        { partition: 0, state: 'standby' },
        { partition: 1, state: 'running' },
      ],
    });
    harness.end('a');
    await until('the next one runs', () => harness.callLog.length === 4);
    harness.end('a');
    await harness.group.give(0, first.member);
    harness.group.append(0, 'b');
    await until('delivery continues', () => harness.callLog.length === 5);
    expect(harness.callLog[4]).toBe('p1 b 0-3');
    expect(harness.overlaps).toEqual([]);
    expect(first.pipeline.totals().ownershipsLost).toBe(1);
  });

  it('can be stopped while it joins', async () => {
    harness = new PartitionHarness(1);
    const joining = gate();
    const process = harness.process([0]);
    process.member.beforeJoin = () => joining.promise;
    const started = process.pipeline.start();
    const stopped = process.pipeline.stop();
    joining.open();
    await stopped;
    await started;
    expect(process.pipeline.status().state).toBe('stopped');
    expect(process.closed()).toBe(1);
    expect(harness.group.owners.size).toBe(0);
  });

  it('drains all partitions when it stops, leaves, and closes its stores once', async () => {
    harness = new PartitionHarness(3);
    harness.hold();
    const process = await harness.started([0, 1, 2]);
    for (const partition of [0, 1, 2])
      harness.group.append(partition, `k${String(partition)}`, `k${String(partition)}`);
    await until('they run', () => harness.calls.length === 3);
    const stopped = process.pipeline.stop();
    await eventLoopTurn();
    expect(process.pipeline.status().state).toBe('stopping');
    for (const key of ['k0', 'k1', 'k2']) harness.end(key);
    await stopped;
    await process.pipeline.finished;
    expect(harness.callLog).toHaveLength(3);
    expect(process.member.left).toBe(1);
    expect(process.closed()).toBe(1);
    expect(harness.group.owners.size).toBe(0);
    expect(await harness.offsets.load('orders@2')).toMatchObject({ watermark: '2:1' });
    expect(process.pipeline.totals().settled).toBe(3);
  });

  it('resumes each partition at its own offset', async () => {
    harness = new PartitionHarness(2);
    const first = await harness.started([0, 1]);
    harness.group.append(0, 'a', 'b');
    harness.group.append(1, 'c');
    await until('all is handled', () => harness.callLog.length === 3);
    await first.pipeline.stop();
    harness.group.append(0, 'd');
    harness.group.append(1, 'e');
    await harness.started([0, 1]);
    await until('the rest is handled', () => harness.callLog.length === 5);
    expect(new Set(harness.callLog.slice(3))).toEqual(new Set(['p2 d 0-3', 'p2 e 1-2']));
  });

  it('fails when one partition fails, names that partition, and drains the others', async () => {
    harness = new PartitionHarness(2);
    harness.hold();
    const { pipeline, member, logs, closed } = await harness.started([0, 1]);
    harness.group.append(0, 'a', 'a');
    await until('it runs', () => harness.calls.length === 1);
    class SourceError extends StrandlineError {
      override readonly name = 'SourceError';
    }
    const fault = new SourceError('KAFKA_DECODE', 'A record cannot be read.', 'Correct it.');
    const failed = expect(pipeline.finished).rejects.toMatchObject({
      code: 'KAFKA_DECODE',
      message: 'Partition 1: A record cannot be read. Correct it.',
      cause: fault,
      name: 'SourceError',
      remedy: 'Correct it.',
    });
    member.streams.get(1)?.fail(fault);
    await until('the error is logged', () => logs.matching('stopped by an error').length > 0);
    harness.end('a');
    await failed;
    await expect(pipeline.finished).rejects.toBeInstanceOf(SourceError);
    expect(pipeline.status().state).toBe('failed');
    expect(pipeline.details().error).toMatchObject({ code: 'KAFKA_DECODE' });
    expect(harness.callLog).toHaveLength(1);
    expect(await harness.offsets.load('orders@0')).toMatchObject({ watermark: '0:1' });
    expect(closed()).toBe(1);
    expect(harness.group.owners.size).toBe(0);
  });

  it('rejects start() with the error of opening a partition or of joining the group', async () => {
    harness = new PartitionHarness(2);
    const unreachable = new StrandlineError('KAFKA_UNREACHABLE', 'It is unreachable.', 'Start it.', {
      transient: true,
    });
    const first = harness.process([0, 1]);
    first.member.beforeOpen = (partition) =>
      partition === 1 ? Promise.reject(unreachable) : Promise.resolve();
    await expect(first.pipeline.start()).rejects.toMatchObject({
      code: 'KAFKA_UNREACHABLE',
      cause: unreachable,
    });
    expect(first.closed()).toBe(1);
    const second = harness.process([]);
    second.member.beforeJoin = () => Promise.reject(unreachable);
    await expect(second.pipeline.start()).rejects.toBe(unreachable);
    expect(second.pipeline.status().state).toBe('failed');
  });

  it('retries a transient error once it has been running', async () => {
    harness = new PartitionHarness(2);
    const { member, pipeline } = await harness.started([0]);
    const unreachable = new StrandlineError('KAFKA_UNREACHABLE', 'It is unreachable.', 'Start it.', {
      transient: true,
    });
    let tries = 0;
    member.beforeOpen = () => {
      tries += 1;
      return tries < 3 ? Promise.reject(unreachable) : Promise.resolve();
    };
    harness.group.append(1, 'a');
    await harness.group.give(1, member);
    await until('it is not open', () => pipeline.status().notOpened === 'KAFKA_UNREACHABLE');
    await until('delivery continues', () => harness.callLog.length === 1);
    expect(pipeline.status().notOpened).toBeNull();
  });

  it('fails on a permanent error of its group membership', async () => {
    harness = new PartitionHarness(1);
    const { member, pipeline } = await harness.started([0]);
    const fault = new StrandlineError('KAFKA_GROUP', 'The group is gone.', 'Make it.');
    const failed = expect(pipeline.finished).rejects.toBe(fault);
    member.request?.failed(fault);
    await failed;
    expect(pipeline.status().state).toBe('failed');
  });

  it('can be stopped by a handler', async () => {
    harness = new PartitionHarness(1);
    const { pipeline } = await harness.started([0]);
    harness.handle = () => pipeline.stop();
    harness.group.append(0, 'a');
    await pipeline.finished;
    expect(await harness.offsets.load('orders@0')).toMatchObject({ watermark: '0:1' });
  });
});
