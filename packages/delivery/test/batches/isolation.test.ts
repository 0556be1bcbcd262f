import { PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { BatchHarness } from './batch-harness.js';
import { keysOf } from '../helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

const SMALL = { batch: { across: 'keys', max: 50 }, window: { events: 1_000 } } as const;

describe('with batches across keys', () => {
  it.each([
    ['a slow handler', 1_500, Infinity],
    ['searches for poison events', 200, 100],
  ])('healthy keys do not overflow in a backlog with %s', async (_, latency, poisonEvery) => {
    const harness = await new BatchHarness().start({ ...SMALL, onFailure: 'skip' });
    harness.latency = latency;
    harness.work = (events) => {
      if (events.some(({ id }) => Number(id) % poisonEvery === 0)) throw new PermanentError('poison');
    };
    for (let group = 0; group < 10; group += 1) harness.put(keysOf(`g${String(group)}-`, 50), 8);
    await pass(40_000);
    expect(harness.handled).toHaveLength(4_000 - Math.floor(4_000 / poisonEvery));
    expect(harness.session.counters.lettersStored.overflow).toBe(0);
  });

  it('the keys of a batch that hangs overflow, so that other keys continue', async () => {
    const harness = await new BatchHarness().start(SMALL);
    harness.work = () => sleep(harness.batches.length === 1 ? 20_000 : 0);
    harness.put(keysOf('hung', 20));
    await pass(10);
    harness.put(keysOf('hung', 20), 60);
    harness.put(['other']);
    await pass(5_000);
    expect([harness.countOf('other'), harness.countOf('hung')]).toEqual([1, 0]);
    await pass(25_000);
    expect([harness.isComplete, harness.overlaps]).toEqual([true, []]);
  });
});
