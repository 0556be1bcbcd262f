import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader } from '../src/protocol/byte-reader.js';
import { MessageMapper } from '../src/protocol/message-mapper.js';
import { RowMapper } from '../src/protocol/row-mapper.js';
import { OID, tuple } from './messages.js';
import { outboxTable } from './outbox.js';

const CONTEXT = { xid: 7, commitMicros: 0n };
const FIELDS = { prefix: 'shop', id: 'id', key: 'key', type: 'type', payload: 'payload', headers: 'headers' };

/** The key of a row with these cells in its key columns, whatever types the columns have. */
function keyOf(cells: readonly string[], typeOids: readonly number[] = [], single = false): string {
  const columns = cells.map((_, index) => ({
    name: `k${String(index)}`,
    typeOid: typeOids[index] ?? OID.text,
  }));
  const names = columns.map(({ name }) => name);
  const table = outboxTable({ key: single ? 'k0' : names });
  const mapper = new RowMapper(table, 't', [{ name: 'id', typeOid: OID.int8 }, ...columns], 'reject');
  return mapper.fromTuple(new ByteReader(tuple(['1', ...cells])), CONTEXT, 1n, 1).key;
}

function keyOfMessage(content: string): string {
  return new MessageMapper(FIELDS, 'reject').fromContent(content, '0/A0:1', CONTEXT, 1).key;
}

/** Strings that are easily confused: JSON fragments, blanks, Unicode forms of one character, and letter cases. */
const confusing = fc
  .string({
    unit: fc.constantFrom(
      '"',
      '\\',
      ',',
      '[',
      ']',
      '\0',
      ' ',
      'a',
      'A',
      '\u00e9',
      'e\u0301',
      '1',
      '01',
      '\ufeff',
      'null',
    ),
    maxLength: 4,
  })
  .map((text) => text.replaceAll('\0', ''));
const types = fc.constantFrom(...Object.values(OID), 23, 1_700, 2_950, 1_043);

describe('a key', () => {
  it('is the server’s text, the same for every type that a column can have', async () => {
    await fc.assert(
      fc.property(confusing, types, (text, type) => {
        expect(keyOf([text], [type], true)).toBe(text);
      }),
    );
  });

  it('of several columns is unique to its list of texts, whatever the column types', async () => {
    const several = fc.array(confusing, { minLength: 1, maxLength: 3 });
    await fc.assert(
      fc.property(several, several, types, (a, b, type) => {
        const [one, other] = [keyOf(a), keyOf(b, [type, type, type])];
        expect(one === other).toBe(a.length === b.length && a.every((text, index) => text === b[index]));
        expect(JSON.parse(one)).toEqual(a);
      }),
      { numRuns: 2_000 },
    );
  });

  it('differs whenever its text does, even if a collation or type treats the values as equal', () => {
    for (const [a, b] of [
      ['ada', 'Ada'],
      ['caf\u00e9', 'cafe\u0301'],
      ['1.0', '1.00'],
      ['a', 'a '],
    ] as const) {
      expect(keyOf([a], [], true)).not.toBe(keyOf([b], [], true));
      expect(keyOf([a, 'x'])).not.toBe(keyOf([b, 'x']));
    }
  });
});

describe('a key of a message', () => {
  it('is the text that the same value has as a key column', async () => {
    const number = fc.bigInt().map(String);
    await fc.assert(
      fc.property(fc.oneof(confusing, fc.string({ unit: 'binary' })), number, (text, digits) => {
        expect(keyOfMessage(JSON.stringify({ key: text }))).toBe(text);
        expect(keyOfMessage(`{"key":${digits}}`)).toBe(digits);
        expect(keyOfMessage(JSON.stringify({ key: digits }))).toBe(digits);
      }),
    );
  });

  it('and the payload are found regardless of the other fields', async () => {
    const odd = fc.oneof(
      fc.constantFrom('__proto__', 'constructor', 'toJSON', 'isLosslessNumber', 'value'),
      fc.string(),
    );
    const inner = fc.dictionary(odd, fc.jsonValue(), { maxKeys: 4 }).filter((value) => !('toJSON' in value));
    await fc.assert(
      fc.property(inner, inner, (payload, more) => {
        const content = JSON.stringify({ ...more, key: 'k', payload });
        const event = new MessageMapper(FIELDS, 'reject').fromContent(content, '0/A0:1', CONTEXT, 1);
        expect(event.key).toBe('k');
        expect(JSON.parse(event.payloadText ?? '')).toEqual(JSON.parse(JSON.stringify(payload)));
      }),
      { numRuns: 1_000 },
    );
  });

  it('keeps all its digits, as do nested numbers in the payload', async () => {
    const digits = fc.bigInt({ min: -(2n ** 200n), max: 2n ** 200n }).map(String);
    await fc.assert(
      fc.property(fc.array(digits, { minLength: 1 }), (numbers) => {
        const payload = `{"a":[${numbers.join(',')}],"b":{"c":${numbers[0] ?? '0'}.50}}`;
        const mapper = new MessageMapper(FIELDS, 'reject');
        const event = mapper.fromContent(`{"key":1,"payload":${payload}}`, '0/A0:1', CONTEXT, 1);
        expect(event.payloadText).toBe(payload);
      }),
    );
  });
});

describe('columns of any name', () => {
  it('are all in the event', async () => {
    const name = fc.oneof(
      fc.constantFrom('__proto__', 'constructor', 'toString', 'hasOwnProperty', '0', 'prototype'),
      fc.string({ unit: 'grapheme', minLength: 1, maxLength: 8 }),
    );
    const columns = fc
      .uniqueArray(name, { minLength: 1, maxLength: 5 })
      .map((all) => all.filter((each) => each !== 'id'));
    await fc.assert(
      fc.property(columns, (names) => {
        const all = ['id', ...names].map((each) => ({ name: each, typeOid: OID.text }));
        const mapper = new RowMapper(outboxTable({ key: 'id', columns: names }), 't', all, 'reject');
        const values = names.map((each, index) => (index % 2 === 0 ? `of ${each}` : null));
        const event = mapper.fromTuple(new ByteReader(tuple(['1', ...values])), CONTEXT, 1n, 1);
        expect(Object.entries(event.columns).sort()).toEqual(
          names.map((each, index) => [each, values[index]]).sort(),
        );
      }),
    );
  });

  it('are all in the row that a key function sees', () => {
    const key = (row: Readonly<Record<string, string | null>>): string | null =>
      Object.hasOwn(row, '__proto__')
        ? (Object.entries(row).find(([name]) => name === '__proto__')?.[1] ?? null)
        : 'missing';
    const columns = ['id', '__proto__'].map((name) => ({ name, typeOid: OID.text }));
    const mapper = new RowMapper(outboxTable({ key }), 't', columns, 'reject');
    expect(mapper.fromTuple(new ByteReader(tuple(['1', 'k'])), CONTEXT, 1n, 1).key).toBe('k');
  });
});
