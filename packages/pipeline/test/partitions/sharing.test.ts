import { afterEach, describe, expect, it } from 'vitest';
import { eventLoopTurn, until } from '../../../delivery/test/helpers/fixtures.js';
import { PartitionHarness } from './partition-harness.js';

let harness: PartitionHarness;

afterEach(async () => {
  await harness.stop();
});

function keys(partition: number, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${String(partition)}k${String(n)}`);
}

describe('the partitions of one process', () => {
  it('share the concurrency fairly, and never exceed it', async () => {
    harness = new PartitionHarness(3);
    harness.hold();
    await harness.started([0, 1, 2], { concurrency: 4 });
    harness.group.append(0, ...keys(0, 30));
    await until('the first partition has every slot', () => harness.calls.length === 4);
    harness.group.append(1, ...keys(1, 30));
    harness.group.append(2, ...keys(2, 30));
    for (let n = 0; n < 8; n += 1) await eventLoopTurn();
    for (let n = 0; n < 30; n += 1) {
      const before = harness.callLog.length;
      harness.calls[0]?.end.open();
      await until('the next one runs', () => harness.callLog.length > before);
      expect(harness.calls).toHaveLength(4);
    }
    expect(harness.mostAtOnce).toBe(4);
    const byPartition = (partition: string): number =>
      harness.callLog.slice(4).filter((one) => one.split(' ')[1]?.startsWith(partition) === true).length;
    // The order depends on which calls had ended when the other partitions requested a slot.
    for (const partition of ['0', '1', '2']) {
      expect(byPartition(partition)).toBeGreaterThanOrEqual(8);
      expect(byPartition(partition)).toBeLessThanOrEqual(12);
    }
  });

  it('handle every event, whether handlers throw, return or await', async () => {
    harness = new PartitionHarness(3);
    await harness.started([0, 1, 2], { concurrency: 2 });
    let calls = 0;
    harness.handle = () => {
      calls += 1;
      if (calls % 7 === 0) throw new Error('now and then');
      return calls % 3 === 0 ? undefined : eventLoopTurn();
    };
    for (const partition of [0, 1, 2])
      harness.group.append(partition, ...keys(partition, 40), ...keys(partition, 40));
    const { pipeline } = harness.processes[0] ?? {};
    await until('all is settled', () => pipeline?.status().watermark === '0:80 1:80 2:80');
    expect(harness.mostAtOnce).toBeLessThanOrEqual(2);
    expect(harness.overlaps).toEqual([]);
  });

  it('keep their share of the window while the keys of another partition are stalled', async () => {
    harness = new PartitionHarness(2);
    harness.hold();
    const { pipeline } = await harness.started([0, 1], { concurrency: 100, window: { events: 16 } });
    harness.group.append(0, ...keys(0, 100));
    await until('it is full', () => pipeline.status().paused === 'window' && pipeline.status().running >= 12);
    expect(pipeline.status()).toMatchObject({ unsettled: 12, window: { events: 16 } });
    harness.handle = () => undefined;
    harness.group.append(1, ...keys(1, 100));
    await until('the other one continues', () => pipeline.status().savedWatermark === '0:0 1:100');
    expect(pipeline.status().unsettled).toBe(12);
    for (const call of [...harness.calls]) call.end.open();
    await until('both partitions finish', () => pipeline.status().savedWatermark === '0:100 1:100');
  });

  it('give the whole window to the last remaining partition', async () => {
    harness = new PartitionHarness(2);
    harness.hold();
    const { pipeline, member } = await harness.started([0, 1], { concurrency: 100, window: { events: 16 } });
    harness.group.append(0, ...keys(0, 100));
    await until('it is full', () => pipeline.status().unsettled === 12);
    await harness.group.give(1, null);
    await until('the partition has the whole window', () => pipeline.status().unsettled === 16);
    expect(member.streams.get(0)?.given).toBeLessThanOrEqual(17);
  });
});
