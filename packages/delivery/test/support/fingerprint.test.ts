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
import { mayBeEventOf } from '../../src/dead-letters/discard-marks.js';
import { referenceOf } from '../../src/support/current-rows.js';
import { checksumOf, differs, isIdentical } from '../../src/support/fingerprint.js';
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
const UNTYPED = { ...ENTRY, checksum: crc32('{}') };
const KEYLESS = { ...BROKEN, key: UNKNOWN_KEY };
const [UPDATED, JSONB] = [row({ payloadText: '{}' }), row({ payloadText: '{"a": 2, "b": 1}' })];
const OF_B = row({ key: 'b' });

test.each<[string, boolean, ...Parameters<typeof differs>]>([
  ['the row is untouched', false, ENTRY, row()],
  ['it is read from the table later', false, ENTRY, row(at(9))],
  ['its column became jsonb', true, ENTRY, JSONB],
  ['the checksum is from before it covered the type', false, UNTYPED, UPDATED],
  ['it may be that old', false, UNTYPED, UPDATED, { typesSince: time(6) }],
  ['it is not, and a new row has a type', true, UNTYPED, UPDATED, { typesSince: time(4) }],
  ['the payload was updated', true, ENTRY, UPDATED],
  ['a new row has another type', true, ENTRY, row({ type: 'sent' })],
  ['a new row has another key', true, ENTRY, OF_B],
  ['a repair has made an equal entry', false, ENTRY, { ...ENTRY, ...at(9) }],
  ['a repair has made a different entry', true, ENTRY, { ...ENTRY, checksum: 1 }],

  ['the key mapping changed afterwards', false, ENTRY, OF_B, { keysChangedAt: time(6) }],
  ['the key mapping changed before', true, ENTRY, OF_B, { keysChangedAt: time(4) }],
  ['a new key mapping excuses no payload', true, ENTRY, UPDATED, { keysChangedAt: time(6) }],
  ['the payload mapping changed afterwards', false, ENTRY, UPDATED, { contentsChangedAt: time(6) }],
  ['the payload mapping changed before', true, ENTRY, UPDATED, { contentsChangedAt: time(4) }],
  ['a new payload mapping excuses no key', true, ENTRY, OF_B, { contentsChangedAt: time(6) }],

  ['an undeliverable row was corrected', false, BROKEN, UPDATED],
  ['it was replaced by a row of another type', true, BROKEN, row({ type: 'sent' })],
  ['it was replaced by a row without a type', true, BROKEN, row({ type: null })],
  ['its type was unreadable', false, { ...BROKEN, content: { type: null } }, row()],
  ['a row has got its key', false, KEYLESS, row()],

  ['the entry has expired', false, expired(ENTRY), row()],
  ['a row of another key has its id', true, expired(ENTRY), OF_B],
  ['it is of an earlier key mapping', false, expired(ENTRY), OF_B, { keysChangedAt: time(5) }],
  ['it never had a key', false, expired(KEYLESS), row()],
  ['it was unordered', false, expired({ ...ENTRY, key: 'unordered:5' }), row({ key: 'unordered:9' })],
  ['0.5.0 kept no key', false, { checksum: ENTRY.checksum }, OF_B],
  ['0.5.0 kept the checksum', true, { checksum: ENTRY.checksum }, UPDATED],
  ['0.2.0 kept only the id', false, { checksum: null }, UPDATED],
])('if %s, the row differs: %s', (_, verdict, ...question) => {
  expect(differs(...question)).toBe(verdict);
});

test('a row is identical only to a record with a whole fingerprint', () => {
  const records = [ENTRY, expired(ENTRY), BROKEN, { checksum: ENTRY.checksum }, { ...ENTRY, key: 'b' }];
  expect(records.map((record) => isIdentical(record, row()))).toEqual([true, true, false, false, false]);
  expect(isIdentical(UNTYPED, UPDATED)).toBe(false);
});

const TABLE = 'snapshot:["outbox","7"]';
const PARKED = { event: row(), reason: 'undeliverable' } as DeadLetter;
const REPAIRED = { event: row(referenceOf('7', TABLE, 1)), reason: 'failed' } as unknown as DeadLetter;

test.each<[string, boolean, ...Parameters<typeof mayBeEventOf>]>([
  ['its event', true, PARKED, BROKEN],
  ['its event, whose row has been corrected', true, PARKED, ENTRY],
  ['its row in the table', true, PARKED, { ...BROKEN, ...at(9, TABLE) }],
  ['a new event with its id and key', false, PARKED, { ...ENTRY, ...at(9) }],
  ['a new event that is undeliverable too', false, PARKED, { ...BROKEN, ...at(9) }],
  ['a new row in the table', false, PARKED, { ...ENTRY, ...at(9, TABLE) }],
  ['an entry of a store that gives no traits', true, PARKED, { position: '5' }],
  ['the entry from before its row was corrected and repaired', true, REPAIRED, BROKEN],
  ['a new event with the id of its repaired row', false, REPAIRED, { ...ENTRY, checksum: 42 }],
])('a dead letter and %s: %s', (_, verdict, letter, event) => {
  expect(mayBeEventOf(letter, event)).toBe(verdict);
});
