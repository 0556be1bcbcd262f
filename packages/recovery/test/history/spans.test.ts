import type { HistorySpan } from '@strandline/core';
import { fieldsOf } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { earlierGenerations, rebased } from '../../src/history/generations.js';
import { spanEndChecksum, withMark } from '../../src/history/spans.js';

const compare = (a: string, b: string) => Number(a) - Number(b);
const identity = { source: 'test' };

function span(id: number, after: string, through: string): HistorySpan {
  return { id, identity, after, through, since: null, obsolete: false };
}

test('the mark of a restored offset extends a span of an earlier generation, and leaves it there', () => {
  const last = span(2, '30', '40');
  const spans = rebased([span(1, '10', '20'), last], { kind: 'unrelated' }, { identity, compare });
  const mark = fieldsOf({ historyMark: spanEndChecksum(last, '50') });

  const marked = withMark(spans, { identity: { ...identity, ...mark }, watermark: '50' }, compare);
  expect(earlierGenerations(marked).map((one) => one.map(({ through }) => through))).toEqual([['20', '50']]);
});
