import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EVENT_TYPES, HEADER_LENGTH } from '../src/protocol/binlog-events.js';
import { BinlogEventFilter } from '../src/protocol/event-filter.js';
import { PlainRows } from '../src/protocol/plain-rows.js';

const TABLE_ID = 7;
const number = (value: number, width: number): Buffer => {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(value));
  return bytes.subarray(0, width);
};
const counted = (bytes: Buffer, prefix: number): Buffer =>
  Buffer.concat([number(bytes.length, prefix), bytes]);

/** bigint, varchar(255), an unmapped datetime(3), blob, as `tune` leaves them. */
function outbox(charset = 'utf8mb4') {
  const isUtf8 = charset === 'utf8mb4';
  return {
    columns: [
      { name: 'c0', type: 8, charset: null },
      { name: 'c1', type: 15, charset, isUtf8, metadata: { max_length: 1_020 } },
      { name: 'c2', type: 18, charset: null, metadata: { decimals: 3 }, isUnused: true },
      { name: 'c3', type: 252, charset: null, metadata: { length_size: 2 } },
    ],
    columnSchemas: ['bigint', isUtf8 ? 'varbinary(0)' : 'varchar(255)', 'datetime(3)', 'blob'].map(
      (COLUMN_TYPE) => ({ COLUMN_TYPE }),
    ),
  };
}

const row = fc.record({
  c0: fc.maxSafeNat(),
  c1: fc.option(fc.string({ unit: 'binary' }).filter((text) => !text.includes('\uFFFD'))),
  c3: fc.option(fc.uint8Array().map((bytes) => Buffer.from(bytes))),
});

function insert(type: number, rows: { c0: number; c1: string | null; c3: Buffer | null }[], present = 0xff) {
  const images = rows.flatMap(({ c0, c1, c3 }) => [
    Buffer.of((c1 === null ? 2 : 0) | (c3 === null ? 8 : 0)),
    number(c0, 8),
    ...(c1 === null ? [] : [counted(Buffer.from(c1), 2)]),
    Buffer.alloc(7, 0x99),
    ...(c3 === null ? [] : [counted(c3, 2)]),
  ]);
  const extra = type === 30 ? [number(5, 2), Buffer.alloc(3)] : [];
  return Buffer.concat([
    Buffer.alloc(HEADER_LENGTH),
    number(TABLE_ID, 8),
    ...extra,
    Buffer.of(4, present),
    ...images,
  ]);
}

/** The third column is unused. */
const byIndex = ({ c0, c1, c3 }: Record<string, unknown>): unknown[] => [c0, c1, undefined, c3];

const read = (type: number, bytes: Buffer, table = outbox(), end = bytes.length) =>
  new PlainRows({ [TABLE_ID]: table }).read(type, bytes, 0, end);

describe('plain rows', () => {
  const one = { c0: 1, c1: 'k', c3: Buffer.from('payload') };

  it('have the values that were written, in both formats', async () => {
    await fc.assert(
      fc.property(fc.constantFrom(23, 30), fc.array(row, { minLength: 1 }), (type, rows) => {
        expect(read(type, insert(type, rows))?.rows).toEqual(rows.map(byIndex));
      }),
    );
  });

  it('take the previous text only for the same bytes', () => {
    // The UTF-8 of the last text has the character codes of the one before it.
    const rows = ['paid', 'paid', 'pain', 'pai', '', 'paid', 'Ã©', 'é'].map((c1) => ({ ...one, c1 }));
    expect(read(23, insert(23, rows))?.rows).toEqual(rows.map(byIndex));
  });

  it('keep the bytes of a text that may not be valid UTF-8', () => {
    expect(read(23, insert(23, [{ ...one, c1: '\uFFFD' }]))?.rows).toEqual([
      byIndex({ ...one, c1: Buffer.from('\uFFFD') }),
    ]);
  });

  it('are left to zongji when the event ends inside a row', () => {
    const bytes = insert(23, [one]);
    for (let end = insert(23, []).length + 1; end < bytes.length; end += 1)
      expect(read(23, bytes, outbox(), end)).toBeNull();
  });

  it.each([
    ['a negative number', 23, insert(23, [one, { ...one, c0: -1 }]), outbox()],
    ['a number that is not exact', 23, insert(23, [{ ...one, c0: 2 ** 53 }]), outbox()],
    ['a partial image', 23, insert(23, [one], 0b1011), outbox()],
    ['compression', 166, insert(166, [one]), outbox()],
    ['another charset', 23, insert(23, [one]), outbox('utf16')],
    ['another column count', 23, insert(23, [one]), { ...outbox(), columns: outbox().columns.slice(0, 3) }],
  ])('are left to zongji with %s', (_, type, bytes, table) => {
    expect(read(type, bytes, table)).toBeNull();
  });
});

describe('the event filter', () => {
  const map = (table: string): Buffer =>
    Buffer.concat([
      number(TABLE_ID, 8),
      counted(Buffer.from('shop'), 1),
      Buffer.of(0),
      counted(Buffer.from(table), 1),
    ]);
  const wants = (schema: string, table: string): boolean => `${schema}.${table}` === 'shop.ausgänge';

  it('keeps the map and the inserts of a wanted table, and drops its updates and deletes', () => {
    const filter = new BinlogEventFilter({ [TABLE_ID]: {} }, wants);
    const types = [EVENT_TYPES.tableMap, 23, 30, 166, 24, 25, 31, 32, 39, EVENT_TYPES.xid];
    const kept = types.filter((type) => !filter.drops(type, map('ausgänge'), 0));
    expect(kept).toEqual([EVENT_TYPES.tableMap, 23, 30, 166, EVENT_TYPES.xid]);
  });

  it('judges each table that has had the id by its own name', () => {
    const filter = new BinlogEventFilter({}, wants);
    const tables = ['ausgänge', 'ausgänge', 'ausgänge2', 'ausgänge', 'ausgängE', 'ausgäng', 'ausgänge'];
    const kept = tables.map((table) => !filter.drops(EVENT_TYPES.tableMap, map(table), 0));
    expect(kept).toEqual(tables.map((table) => table === 'ausgänge'));
  });

  it('drops the inserts of another table that has taken the id', () => {
    const filter = new BinlogEventFilter({ [TABLE_ID]: {} }, wants);
    expect(filter.drops(EVENT_TYPES.tableMap, map('orders'), 0)).toBe(true);
    expect(filter.drops(30, number(TABLE_ID, 8), 0)).toBe(true);
  });
});
