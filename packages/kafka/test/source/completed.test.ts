import type { PositionRange } from '@strandline/core';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readNote, writeNote, type CommitNote } from '../../src/source/offsets/completed.js';
import { positionOf } from '../../src/source/position.js';

const PARTITION = 12;
const head = { epoch: 3, revision: 123_456, savedAt: 1_767_322_984_123 };

/** Builds ranges above a watermark from each one's gap and length. */
function rangesOf(
  watermark: number,
  distances: readonly (readonly [gap: number, length: number])[],
): PositionRange[] {
  let at = watermark;
  return distances.map(([gap, length]) => {
    const from = at + gap;
    at = from + length;
    return { first: positionOf(PARTITION, from), last: positionOf(PARTITION, at) };
  });
}

describe('the note of a commit', () => {
  it('survives a round trip', async () => {
    await fc.assert(
      fc.property(
        fc.record({
          watermark: fc.integer({ min: -1, max: 2 ** 45 }),
          runs: fc.array(fc.tuple(fc.integer({ min: 1, max: 1e9 }), fc.integer({ min: 0, max: 1e9 }))),
          epoch: fc.maxSafeInteger().map(Math.abs),
          revision: fc.maxSafeInteger().map(Math.abs),
          savedAt: fc.integer({ min: 0, max: 8.64e15 }),
        }),
        ({ watermark, runs, ...rest }) => {
          const note: CommitNote = { ...rest, completed: rangesOf(watermark, runs) };
          const text = writeNote(note, PARTITION, watermark);
          expect(text).toMatch(/^[ -~]*$/);
          expect(readNote(text, PARTITION, watermark)).toEqual(note);
        },
      ),
    );
  });

  it('can mark its ranges as saved in the store', () => {
    const text = writeNote({ ...head, completed: null }, PARTITION, 9);
    expect(readNote(text, PARTITION, 9)).toEqual({ ...head, completed: null });
  });

  it('fits a thousand ranges of a busy partition in the default 4,096 bytes', () => {
    const dense = rangesOf(1e12, Array.from({ length: 1_000 }, (_, n) => [1 + (n % 30), n % 30])); // prettier-ignore
    expect(writeNote({ ...head, completed: dense }, PARTITION, 1e12).length).toBeLessThanOrEqual(4_096);
    const far = rangesOf(1e12, Array.from({ length: 400 }, () => [40_000, 1_000])); // prettier-ignore
    expect(writeNote({ ...head, completed: far }, PARTITION, 1e12).length).toBeLessThanOrEqual(4_096);
  });

  it.each([
    ['null', null],
    ['an empty text', ''],
    ["another tool's metadata", 'set by hand'],
    ['another version', 'strandline2 1 1 1'],
    ['a note without numbers', 'strandline1 '],
    ['a note with a missing number', 'strandline1 1 2'],
    ['a negative number', 'strandline1 1 -2 3'],
    ['invalid digits', 'strandline1 1 2x! 3'],
    ['ranges that are not numbers', 'strandline1 1 2 3 !'],
    ['ranges that go backwards', 'strandline1 1 2 3 5,-2'],
    ['a range that starts at the watermark', 'strandline1 1 2 3 0'],
    ['a truncated range', 'strandline1 1 2 3 5.'],
    ['a note with an extra field', 'strandline1 1 2 3 5 7'],
  ])('is not recognised in %s', (_, text) => {
    expect(readNote(text, PARTITION, 0)).toBeNull();
  });
});
