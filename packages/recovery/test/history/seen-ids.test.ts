import type { HistorySpan } from '@strandline/core';
import { Random } from '@strandline/test-kit/random';
import { expect, test } from 'vitest';
import { hasCheckedLetters, SeenIds } from '../../src/history/seen-ids.js';
import { IdRuns, integerOf } from '../../src/support/id-runs.js';

const SPAN: HistorySpan = { id: 1, identity: {}, after: '0', through: '9', since: null, obsolete: false };

test.each([
  ['42', 42],
  ['-42', -42],
  ['0000000042', 42],
  ['shop.outbox_2:42', 42],
  ['18446744073709551615', 18_446_744_073_709_551_615n],
  ['order-42', null],
  ['order-7:1', null],
  ['shop.outbox_2:order-7:1', null],
  ['0198c0de-0000-7000-8000-000000000001', null],
  ['', null],
])('the id %j is the integer %s', (id, integer) => {
  expect(integerOf(id, 'shop.outbox_2')).toBe(integer);
});

test('runs hold the same ids as a set, and join when the holes are filled', () => {
  const [random, runs, set] = [new Random(1), new IdRuns(), new Set<number>()];
  while (set.size < 200) {
    const id = Math.floor(random.unit() * 200);
    expect([runs.has(id), runs.add(id)]).toEqual([set.has(id), !set.has(id)]);
    set.add(id);
  }
  expect(runs.bounds).toEqual([0, 199]);
});

test('a late id needs no look-up, unless an earlier session may have read it', () => {
  const first = new SeenIds([], {});
  expect([5, 2, 9, 3, 5].map((id) => first.add('a', id))).toEqual(['new', 'new', 'new', 'new', 'again']);
  const second = new SeenIds([first.savedIn(SPAN)], {});
  expect([9, 4, 12, 10].map((id) => second.add('a', id))).toEqual(['unknown', 'unknown', 'new', 'new']);
  expect(second.add('b', 1)).toBe('new');
});

test('ids that have left the memory are looked up', () => {
  const seen = new SeenIds([], {});
  for (let id = 0; id < 100_000; id += 2) seen.add('a', id);
  expect([0, 1, 99_997, 99_998].map((id) => seen.add('a', id))).toEqual([
    'unknown',
    'unknown',
    'new',
    'again',
  ]);
});

test('the history of an earlier release has the highest ids of its source, or every id is looked up', () => {
  const seen = new SeenIds([{ ...SPAN, identity: { highestIds: '[["a","7"]]' } }], {});
  expect([seen.add('a', 7), seen.add('a', 8), seen.add('b', 8)]).toEqual(['unknown', 'new', 'unknown']);
  seen.bound('b', 8);
  expect(seen.add('b', 9)).toBe('new');
  expect(hasCheckedLetters(seen.savedIn(SPAN))).toBe(false);
  seen.noteChecked();
  expect(hasCheckedLetters(seen.savedIn(SPAN))).toBe(true);
});
