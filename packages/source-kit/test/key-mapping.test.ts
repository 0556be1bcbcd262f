import { expect, it } from 'vitest';
import { mapsOtherTables, tableKeyMapping } from '../src/options/key-mapping.js';
import type { OutboxKey } from '../src/options/outbox-options.js';

const describeKey = (key: OutboxKey, table = 'outbox'): string => tableKeyMapping({ table, key }).description;
const lower = (part: string): string => part.toLowerCase();

it('describes every way of changing the key differently', () => {
  const descriptions = [
    describeKey('a'),
    describeKey('b'),
    describeKey(['a']),
    describeKey(['a', 'b']),
    describeKey(['b', 'a']),
    describeKey('a', 'other'),
    describeKey((row) => row['a'] ?? null),
    describeKey((row) => row['b'] ?? null),
    tableKeyMapping({ table: 'outbox', key: 'a' }, lower).description,
  ];
  expect(new Set(descriptions).size).toBe(descriptions.length);
});

it('ignores the formatting of a key function, and does not show its text', () => {
  const printedAs = (text: string): OutboxKey => Object.assign(() => null, { toString: () => text });
  const description = describeKey(printedAs("(row) => row['secret']"));
  expect(describeKey(printedAs('row=>row["secret"];'))).toBe(description);
  expect(description).not.toContain('secret');
});

it.each([
  ['column k of other', true],
  ['column k of crm.outbox, folded', true],
  ['columns (a, b) of my_outbox and function 0123456789ab of crm_*.outbox', true],
  ['column k of outbox', false],
  ['column k of SHOP.Outbox, folded', false],
  ['column k of other and field payload.id of s*.out*', false],
  ['column k of out* and column k of other', false],
  ['column date of birth of "outbox"', false],
  ['', false],
])('beside shop.outbox, the description "%s" maps only other tables: %s', (description, expected) => {
  expect(mapsOtherTables(description, ['shop.outbox'])).toBe(expected);
});
