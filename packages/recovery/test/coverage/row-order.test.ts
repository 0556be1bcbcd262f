import type { HistoryEntry } from '@strandline/core';
import type { CompleteOutbox } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { RowOrder } from '../../src/coverage/row-order.js';

const TABLE = { table: 't', columns: ['at'], counter: null, upTo: 0n };
/** More than are ever kept in memory. */
const KEYS = 1_000_001;

/** Gives each of many keys one row. */
function afterManyKeys(order: RowOrder, valueOf: (row: number) => string): RowOrder {
  for (let row = 0; row < KEYS; row += 1)
    order.add(TABLE, { id: String(row), key: String(row), values: [valueOf(row)] });
  return order;
}

test('any number of keys passes if the rows differ, and a row with NULL is not forgotten among them', () => {
  const order = new RowOrder(new Map());
  order.add(TABLE, { id: 'first', key: 'k', values: [null] });
  expect(afterManyKeys(order, String).problem).toBeNull();
  order.add(TABLE, { id: 'last', key: 'k', values: ['later'] });
  expect(order.problem).toBe('Rows first and last of t have the same key, and one has NULL in at.');
});

test('tied rows of more keys than fit in memory do not pass unchecked', () => {
  expect(afterManyKeys(new RowOrder(new Map()), () => 'tied').problem).toMatch(/too many to check/);
});

test.each([
  ['9', '3', null],
  ['3', '9', null],
  ['4', '3', expect.stringMatching(/older than the counter/)],
])('a pair with the counter at %s and %s, whose boundary is 5', async (one, other, problem: unknown) => {
  const rows = new Map([one, other].map((value) => [value, [value]]));
  const found = { table: 't', columns: ['seq'], counter: 'seq', rows, rankedBy: null, ranks: new Map() };
  const outbox: Pick<CompleteOutbox, 'orderValues'> = { orderValues: () => Promise.resolve([found]) };
  const order = new RowOrder(new Map([['t', { counter: 'seq', upTo: 5n }]]));
  await order.checkPair(outbox as CompleteOutbox, [one, other]);
  expect(order.problem).toEqual(problem);
});

test.each([
  [['1', '2', '51'], null],
  [['1', '51', '2'], 'Rows 3 and 52 of t have the same key, and the same at.'],
])(
  'a counter breaks the ties of snapshotOrder unless the history, %j, contradicts it',
  async (ids, problem) => {
    const rows = new Map([...ids, '3', '52'].map((id) => [id, ['noon', id]]));
    const found = {
      table: 't',
      columns: ['at', 'id'],
      counter: 'id',
      rows,
      rankedBy: 'at',
      ranks: new Map(),
    };
    const reader: Pick<CompleteOutbox, 'orderValues'> = { orderValues: () => Promise.resolve([found]) };
    const [outbox, order] = [reader as CompleteOutbox, new RowOrder(new Map())];
    await order.learn(
      outbox,
      ids.map((id) => ({ id, key: 'k' }) as HistoryEntry),
    );
    await order.check(
      outbox,
      ['3', '52'].map((id) => ({ id, key: 'k' })),
    );
    expect(order.problem).toBe(problem);
  },
);
