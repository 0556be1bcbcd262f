import { restoreEvent, type OutboxEvent } from '@strandline/core';
import { expect, test } from 'vitest';
import { entryOf } from '../src/history/entries.js';
import { insertOf, sameInsert } from '../src/reuse/inserts.js';

const [HERE, FORMER] = [1, 2];
const RULES = { server: HERE, keysChangedAt: '', contentsChangedAt: '' };

/** The transaction `0` is that of a row which was read from the table. */
function event(transaction: string, second: number, payloadText = '{}', ordinal = 1): OutboxEvent {
  return restoreEvent({
    id: '7',
    key: 'a',
    type: null,
    payloadText,
    payloadFormat: 'json',
    headersText: null,
    columns: {},
    position: '1',
    table: 'outbox',
    transaction: { id: transaction, ordinal, commitTime: new Date(second * 1_000).toISOString() },
    bytes: 1,
  });
}

test.each<[string, boolean, OutboxEvent, OutboxEvent, number?]>([
  ['the same place in the log', true, event('5', 10), event('5', 10)],
  ['the same place under another mapping', true, event('5', 10), event('5', 10, '[]')],
  ['a renumbered row', true, event('5', 10), event('5', 10, '{}', 2)],
  ['an equal row in the same second', false, event('5', 10), event('6', 10)],
  ['an equal row with the id of a lost transaction', false, event('5', 10), event('5', 40)],
  ['a transaction that the next server numbers differently', true, event('5', 10), event('105', 10), FORMER],
  ['an equal row on the next server', false, event('5', 10), event('105', 40), FORMER],
  ['the row in a repair', true, event('5', 10), event('0', 40)],
  ['another row in a repair', false, event('5', 10), event('0', 40, '[]')],
  ['the insert of a row that was read from the table', true, event('0', 40), event('5', 10)],
  ['an equal row after that reading', false, event('0', 40), event('5', 50)],
])('%s is a redelivery: %s', (_, isSame, earlier, later, server = HERE) => {
  const insert = insertOf(entryOf(earlier, false), server);
  expect(sameInsert([insert], later, RULES) === insert).toBe(isSame);
});

test('a transaction that inserts an equal row twice has two inserts', () => {
  const insert = insertOf(entryOf(event('5', 10), false), HERE);
  expect(sameInsert([insert], event('5', 10, '{}', 2), RULES, true)).toBeUndefined();
});

test('a row from the table is the latest equal insert before its reading', () => {
  const inserts = [event('5', 10), event('6', 30)].map((one) => insertOf(entryOf(one, false), HERE));
  expect([20, 40].map((second) => sameInsert(inserts, event('0', second), RULES))).toEqual(inserts);
});
