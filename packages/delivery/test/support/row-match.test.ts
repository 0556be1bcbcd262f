import { crc32 } from 'node:zlib';
import {
  keyStampOf,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type HistoryEntry,
  type OutboxEvent,
  type RememberedId,
} from '@strandline/core';
import { expect, test } from 'vitest';
import { referenceOf } from '../../src/support/current-rows.js';
import {
  areOfSeveralRows,
  checksumOf,
  matchRow,
  matchByTraits,
  matchLetter,
  type Candidate,
  type RowMatch,
} from '../../src/support/row-match.js';
import { UNKNOWN_KEY } from '../../src/support/undeliverable.js';

const time = (second: number): string => new Date(second * 1_000).toISOString();
const at = (second: number, position = '5'): Pick<OutboxEvent, 'position' | 'transaction'> => ({
  position,
  transaction: { id: '1', ordinal: 1, commitTime: time(second) },
});
const row = (changes: Partial<OutboxEvent> = {}): OutboxEvent =>
  ({ id: '7', key: 'a', type: 'paid', payloadText: '{"b":1,"a":2}', ...at(5), ...changes }) as OutboxEvent;
const expired = (entry: HistoryEntry): RememberedId => ({
  id: '7',
  checksum: entry.checksum,
  stamp: keyStampOf(entry),
});

const ENTRY: HistoryEntry = {
  id: '7',
  key: 'a',
  table: 'outbox',
  checksum: checksumOf(row()),
  content: null,
  ...at(5),
};
const BROKEN = { ...ENTRY, checksum: UNDELIVERABLE_CHECKSUM, content: row() };
const KEYLESS = { ...BROKEN, key: UNKNOWN_KEY };
const [UPDATED, JSONB] = [row({ payloadText: '{}' }), row({ payloadText: '{"a": 2, "b": 1}' })];
const OF_B = row({ key: 'b' });

test.each<[string, RowMatch, ...Parameters<typeof matchRow>]>([
  ['the row is untouched', 'same', ENTRY, row()],
  ['it is read from the table later', 'same', ENTRY, row(at(9))],
  ['its column became jsonb', 'same', ENTRY, JSONB],
  ['the same, where the text must be exact', 'other', ENTRY, JSONB, { exactText: true }],
  ['the checksum is from before it covered the type', 'same', { ...ENTRY, checksum: crc32('{}') }, UPDATED],
  ['the payload was updated', 'other', ENTRY, UPDATED],
  ['a new row differs only in its type', 'other', ENTRY, row({ type: 'sent' })],
  ['a new row differs only in its key', 'other', ENTRY, OF_B],
  ['a repair has made an equal entry', 'same', ENTRY, { ...ENTRY, ...at(9) }],
  ['a repair has made a different entry', 'other', ENTRY, { ...ENTRY, checksum: 1 }],

  ['the key mapping changed afterwards', 'unknown', ENTRY, OF_B, { keysChangedAt: time(6) }],
  ['the key mapping changed before', 'other', ENTRY, OF_B, { keysChangedAt: time(4) }],
  ['a new key mapping excuses no payload', 'other', ENTRY, UPDATED, { keysChangedAt: time(6) }],
  ['the payload mapping changed afterwards', 'unknown', ENTRY, UPDATED, { contentsChangedAt: time(6) }],
  ['the payload mapping changed before', 'other', ENTRY, UPDATED, { contentsChangedAt: time(4) }],
  ['a new payload mapping excuses no key', 'other', ENTRY, OF_B, { contentsChangedAt: time(6) }],

  ['an undeliverable row was corrected', 'unknown', BROKEN, UPDATED],
  ['the same, where the text must be exact', 'other', BROKEN, UPDATED, { exactText: true }],
  ['it was replaced by a row of another type', 'other', BROKEN, row({ type: 'sent' })],
  ['it was replaced by a row without a type', 'other', BROKEN, row({ type: null })],
  ['its type has become unreadable', 'unknown', BROKEN, row({ type: null }), { mayLackType: true }],
  ['its type was unreadable', 'unknown', { ...BROKEN, content: { type: null } }, row()],
  ['two entries are both undeliverable', 'unknown', BROKEN, BROKEN],
  ['a row has got its key', 'unknown', KEYLESS, row()],
  ['the same, where the strand matters', 'other', KEYLESS, row(), { sameStrand: true }],

  ['the entry has expired', 'same', expired(ENTRY), JSONB],
  ['a row of another key has its id', 'other', expired(ENTRY), OF_B],
  ['it is of an earlier key mapping', 'unknown', expired(ENTRY), OF_B, { keysChangedAt: time(5) }],
  ['it never had a key', 'unknown', expired(KEYLESS), row()],
  ['it was unordered', 'same', expired({ ...ENTRY, key: 'unordered:5' }), row({ key: 'unordered:9' })],
  ['0.5.0 kept no key', 'unknown', { checksum: ENTRY.checksum }, OF_B],
  ['0.5.0 kept the checksum', 'other', { checksum: ENTRY.checksum }, UPDATED],
  ['0.2.0 kept only the id', 'unknown', { checksum: null }, UPDATED],

  ['a new server has the event elsewhere', 'same', ENTRY, row(at(5, '8')), { sameCommit: true }],
  ['so it has an undeliverable one', 'same', BROKEN, row(at(5, '8')), { sameCommit: true }],
  ['an equal event was committed later', 'other', ENTRY, row(at(9)), { sameCommit: true }],
  ['another event was committed in that second', 'other', ENTRY, UPDATED, { sameCommit: true }],
  ['the store gives no commit time', 'unknown', { key: 'a' }, row(), { sameCommit: true }],
])('%s: %s', (_, verdict, ...question) => {
  expect(matchRow(...question)).toBe(verdict);
});

test.each<[string, boolean, HistoryEntry, string?]>([
  ['a copy', false, ENTRY],
  ['another content', true, { ...ENTRY, checksum: 0 }],
  ['another key', true, { ...ENTRY, key: 'b' }],
  ['a key of another mapping', false, { ...ENTRY, key: 'b', ...at(1) }, time(2)],
  ['an undeliverable event without a key', false, KEYLESS],
])('a second record with %s shows a second row: %s', (_, shows, second, keysChangedAt = '') => {
  expect(areOfSeveralRows([ENTRY, second].map(expired), { keysChangedAt })).toBe(shows);
});

const TABLE = 'snapshot:["outbox","7"]';
const PARKED = { event: row(), reason: 'undeliverable' } as DeadLetter;
const REPAIRED = { event: row(referenceOf('7', TABLE, 1)), reason: 'failed' } as unknown as DeadLetter;

test.each<[string, RowMatch, DeadLetter, Candidate]>([
  ['its event', 'same', PARKED, BROKEN],
  ['its event, whose row has been corrected', 'same', PARKED, ENTRY],
  ['its row in the table', 'same', PARKED, { ...BROKEN, ...at(9, TABLE) }],
  ['a new event with its id and key', 'other', PARKED, { ...ENTRY, ...at(9) }],
  ['a new event that is undeliverable too', 'other', PARKED, { ...BROKEN, ...at(9) }],
  ['a new row in the table', 'other', PARKED, { ...ENTRY, ...at(9, TABLE) }],
  ['an entry of a store that gives no traits', 'unknown', PARKED, { position: '5' }],
  ['the entry from before its row was corrected and repaired', 'unknown', REPAIRED, BROKEN],
  ['a new event with the id of its repaired row', 'other', REPAIRED, { ...ENTRY, checksum: 42 }],
])('a dead letter and %s: %s', (_, verdict, letter, event) => {
  expect(matchLetter(letter, event)).toBe(verdict);
});

test('a discard mark of 0.4.0 identifies no event', () => {
  expect(matchByTraits([], ENTRY)).toBe('unknown');
});
