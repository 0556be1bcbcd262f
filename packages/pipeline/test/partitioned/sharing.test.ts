import { afterEach, describe, expect, it } from 'vitest';
import { turn, until } from '../fixtures.js';
import { PartsWorld } from './parts-world.js';

let world: PartsWorld;

afterEach(async () => {
  await world.stop();
});

function keys(partition: number, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${String(partition)}k${String(n)}`);
}

describe('what partitions of one process share', () => {
  it('is its concurrency, which is never exceeded and which each gets in turn', async () => {
    world = new PartsWorld(3);
    world.hold();
    await world.started([0, 1, 2], { concurrency: 4 });
    world.group.append(0, ...keys(0, 30));
    await until('the first one has all places', () => world.calls.length === 4);
    world.group.append(1, ...keys(1, 30));
    world.group.append(2, ...keys(2, 30));
    for (let n = 0; n < 8; n += 1) await turn();
    for (let n = 0; n < 30; n += 1) {
      const before = world.begun.length;
      world.calls[0]?.end.open();
      await until('the next one runs', () => world.begun.length > before);
      expect(world.calls).toHaveLength(4);
    }
    expect(world.most).toBe(4);
    const byPartition = (partition: string): number =>
      world.begun.slice(4).filter((one) => one.split(' ')[1]?.startsWith(partition) === true).length;
    // Which one is first depends on who had ended when the others asked.
    for (const partition of ['0', '1', '2']) {
      expect(byPartition(partition)).toBeGreaterThanOrEqual(8);
      expect(byPartition(partition)).toBeLessThanOrEqual(12);
    }
  });

  it('is all handled, whatever the handlers do', async () => {
    world = new PartsWorld(3);
    await world.started([0, 1, 2], { concurrency: 2 });
    let calls = 0;
    world.handle = () => {
      calls += 1;
      if (calls % 7 === 0) throw new Error('now and then');
      return calls % 3 === 0 ? undefined : turn();
    };
    for (const partition of [0, 1, 2])
      world.group.append(partition, ...keys(partition, 40), ...keys(partition, 40));
    const { pipeline } = world.processes[0] ?? {};
    await until('all is settled', () => pipeline?.status().watermark === '0:80 1:80 2:80');
    expect(world.most).toBeLessThanOrEqual(2);
    expect(world.clashes).toEqual([]);
  });

  it('is its window, of which a partition whose keys stand still leaves the others their share', async () => {
    world = new PartsWorld(2);
    world.hold();
    const { pipeline } = await world.started([0, 1], { concurrency: 100, window: { events: 16 } });
    world.group.append(0, ...keys(0, 100));
    await until('it is full', () => pipeline.status().paused === 'window' && pipeline.status().running >= 12);
    expect(pipeline.status()).toMatchObject({ unsettled: 12, window: { events: 16 } });
    world.handle = () => undefined;
    world.group.append(1, ...keys(1, 100));
    await until('the other one goes on', () => pipeline.status().savedWatermark === '0:0 1:100');
    expect(pipeline.status().unsettled).toBe(12);
    for (const call of [...world.calls]) call.end.open();
    await until('all goes on', () => pipeline.status().savedWatermark === '0:100 1:100');
  });

  it("is its window, which is one partition's alone when it has no other", async () => {
    world = new PartsWorld(2);
    world.hold();
    const { pipeline, member } = await world.started([0, 1], { concurrency: 100, window: { events: 16 } });
    world.group.append(0, ...keys(0, 100));
    await until('it is full', () => pipeline.status().unsettled === 12);
    await world.group.give(1, null);
    await until('it has all of it', () => pipeline.status().unsettled === 16);
    expect(member.streams.get(0)?.given).toBeLessThanOrEqual(17);
  });
});
