import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { HistoryEntry } from '@strandline/core';
import { Random } from '@strandline/test-kit/random';
import { testSeed } from '@strandline/test-kit/seed';
import { expect, test } from 'vitest';
import { OutcomeWriter, outcomesIn, trailerOf } from '../../src/sql/history/chunk-outcomes.js';

function columnOf(outcomes: readonly Partial<HistoryEntry>[], content: Buffer | null): Buffer | null {
  const writer = new OutcomeWriter();
  for (const outcome of outcomes) writer.add(outcome as HistoryEntry);
  const column = writer.after(content);
  expect(trailerOf(column).length).toBeLessThanOrEqual(writer.length);
  return column;
}

test('a trailer returns the outcomes, and leaves the payloads readable as 0.7.0 reads them', () => {
  const random = new Random(testSeed);
  for (let round = 0; round < 200; round += 1) {
    const outcomes = Array.from({ length: random.between(1, 200) }, (_, index) => ({
      handledAt: random.pick([index === 0 ? 1 : 0, 1_800_000_000, 1_800_000_000 + random.between(0, 9)]),
      ignored: random.chance((round % 4) / 3 / 4),
    }));
    const column = columnOf(outcomes, deflateRawSync('{"a":1}\nnull'));
    expect(outcomesIn(trailerOf(column))).toEqual(outcomes);
    expect(inflateRawSync(column ?? Buffer.alloc(0)).toString()).toBe('{"a":1}\nnull');
  }
});

test('a chunk that was delivered in one second takes a few bytes, and one without outcomes none', () => {
  const delivered = Array.from({ length: 100 }, () => ({ handledAt: 1_800_000_000 }));
  expect(columnOf(delivered, null)).toHaveLength(13);
  expect(columnOf([{}, {}], null)).toBeNull();
  expect(outcomesIn(trailerOf(deflateRawSync('{"a":1}')))).toEqual([]);
});
