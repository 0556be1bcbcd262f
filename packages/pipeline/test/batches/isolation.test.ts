import { PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { keysOf, pass, take, useManualClock } from '../recovery/world.js';
import { BatchWorld } from './batch-world.js';

useManualClock();

const SMALL = { batch: { across: 'keys', max: 50 }, window: { events: 1_000 } } as const;

describe('with batches across keys', () => {
  it.each([
    ['a slow handler', 1_500, Infinity],
    ['searches for poison events', 200, 100],
  ])('healthy keys do not overflow in a backlog with %s', async (_, latency, poisonEvery) => {
    const world = await new BatchWorld().start({ ...SMALL, onFailure: 'skip' });
    world.latency = latency;
    world.work = (events) => {
      if (events.some(({ id }) => Number(id) % poisonEvery === 0)) throw new PermanentError('poison');
    };
    for (let group = 0; group < 10; group += 1) world.put(keysOf(`g${String(group)}-`, 50), 8);
    await pass(40_000);
    expect(world.handled).toHaveLength(4_000 - Math.floor(4_000 / poisonEvery));
    expect(world.session.counters.lettersStored.overflow).toBe(0);
  });

  it('the keys of a batch that hangs overflow, so that other keys continue', async () => {
    const world = await new BatchWorld().start(SMALL);
    world.work = () => take(world.batches.length === 1 ? 20_000 : 0);
    world.put(keysOf('hung', 20));
    await pass(10);
    world.put(keysOf('hung', 20), 60);
    world.put(['other']);
    await pass(5_000);
    expect([world.countOf('other'), world.countOf('hung')]).toEqual([1, 0]);
    await pass(25_000);
    expect([world.isComplete, world.overlaps]).toEqual([true, []]);
  });
});
