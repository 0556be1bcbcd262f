import type { HistorySpan } from '@strandline/core';
import { expect, test } from 'vitest';
import { sequenceOf } from '../../src/history/sequence.js';

function span(id: number, after: number, through: number, begins = after): HistorySpan {
  const identity = { begins: String(begins) };
  return { id, identity, after: String(after), through: String(through), since: null, obsolete: false };
}

function lastStep(...spans: HistorySpan[]) {
  return sequenceOf(spans, (a, b) => Number(a) - Number(b)).at(-1);
}

test('a gap has expired entries if a span inside it was deleted', () => {
  expect(lastStep(span(1, 10, 10), span(2, 30, 40))).toMatchObject({
    followsGap: true,
    followsExpired: false,
  });
  expect(lastStep(span(1, 10, 10), span(3, 30, 40))).toMatchObject({
    followsGap: true,
    followsExpired: true,
  });
});

test('an emptied span inside a newer one makes no gap', () => {
  const [emptied, newer] = [span(1, 20, 20, 10), span(2, 15, 30)];
  expect(lastStep(emptied, newer, span(3, 30, 40))?.followsGap).toBe(false);
  expect(lastStep(emptied, newer, span(3, 31, 40))?.followsGap).toBe(true);
});
