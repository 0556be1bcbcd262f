import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LiveStrands } from '../src/scheduler/strands/live-strands.js';
import { Strand } from '../src/scheduler/strands/strand.js';

const keysOf = (strands: Iterable<Strand>): string[] => [...strands].map(({ key }) => key);

describe('the live strands', () => {
  it.each([
    ['short keys', ''],
    ['keys that all collide', 'x'.repeat(100)],
  ])('behave as a Map does, with %s', async (_, suffix) => {
    // Each step adds or deletes a run of keys, long enough to grow the table and to renew the overflow map.
    const steps = fc.array(fc.tuple(fc.nat(500), fc.integer({ min: 1, max: 300 })), { maxLength: 15 });
    await fc.assert(
      fc.property(steps, (runs) => {
        const live = new LiveStrands();
        const expected = new Map<string, Strand>();
        for (const [from, length] of runs) {
          for (let n = from; n < from + length; n += 1) {
            const key = `${String(n)}${suffix}`;
            const strand = expected.get(key) ?? new Strand(key);
            if (live.get(key) !== expected.get(key) || live.has(key) !== expected.has(key)) return false;
            if (expected.delete(key)) {
              live.delete(strand);
            } else {
              live.add(strand);
              expected.set(key, strand);
            }
          }
          expect(keysOf(live.values())).toEqual([...expected.keys()]);
          expect(live.size).toBe(expected.size);
        }
        return [...expected].every(([key, strand]) => live.get(key) === strand);
      }),
    );
  });

  it('can be deleted and added during an iteration', () => {
    const live = new LiveStrands();
    const [a, b, c] = [new Strand('a'), new Strand('b'), new Strand('c')];
    for (const strand of [a, b, c]) live.add(strand);
    const iteration = live.values();
    expect(iteration.next().value).toBe(a);
    live.delete(a);
    live.delete(b);
    live.add(new Strand('b'));
    expect(keysOf(iteration)).toEqual(['c']);
    expect(keysOf(live.values())).toEqual(['c', 'b']);
  });
});
