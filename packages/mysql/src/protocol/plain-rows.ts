import { HEADER, HEADER_LENGTH, InsertEvent, type RowsEvent } from './binlog-events.js';
import { uint16At, uint32At } from './bytes.js';
import type { DecodedColumn, DecodedSchema, DecodedTable } from './internals.js';
import { tableIdOf } from './table-maps.js';

/** How a column is stored in a row, and how its value is decoded. */
interface Cell {
  readonly kind: 'number' | 'text' | 'bytes' | 'unused';
  /** The size in bytes of the value's length prefix; 0 for a fixed `width`. */
  readonly prefix: number;
  readonly width: number;
  /** The previous text, if it was short. Consecutive events often have the same type. */
  last: string;
}

/** Event types (sql/log_event.h). MariaDB writes the first format, MySQL the second. */
const WRITE_ROWS_V1 = 23;
const WRITE_ROWS_V2 = 30;
const TABLE_ID_AND_FLAGS = 8;
/** The largest length-encoded number that takes one byte. */
const ONE_BYTE = 250;
const SHORT_TEXT = 64;
const LAST_ASCII = 0x7f;
const ALL_PRESENT = Buffer.alloc((ONE_BYTE + 7) >> 3, 0xff);
/** A 64-bit number with a high word below this is an exact, positive Number. */
const EXACT_HIGH = 0x20_0000;

/** Bytes by column type (include/field_types.h). */
const INTEGERS: Readonly<Record<number, number>> = { 1: 1, 2: 2, 9: 3, 3: 4, 8: 8 };
/** TIMESTAMP2, DATETIME2 and TIME2, without their fraction. */
const TEMPORALS: Readonly<Record<number, number>> = { 17: 4, 18: 5, 19: 3 };
const VARCHAR = 15;
const ENUM = 247;
const BLOB = 252;
const CHAR = 254;

/**
 * A fast path for inserts into a typical outbox, whose columns are integers, UTF-8 text, JSON, bytes and unmapped
 * times. It decodes them in place instead of through zongji, whose Buffer for each value was the largest
 * single cost of reading a backlog. Other layouts are left to zongji, as are events that are compressed, partial or
 * damaged, or that hold a negative or very large number.
 */
export class PlainRows {
  /** Keyed by zongji's column list, which is a new object for each table map that it decodes. */
  readonly #layouts = new WeakMap<object, readonly Cell[] | null>();
  readonly #maps: Readonly<Record<number, unknown>>;

  constructor(maps: Readonly<Record<number, unknown>>) {
    this.#maps = maps;
  }

  /** The event whose header starts at `header` and whose body ends at `end`; null when zongji must read it. */
  read(type: number, bytes: Buffer, header: number, end: number): RowsEvent | null {
    if (type !== WRITE_ROWS_V1 && type !== WRITE_ROWS_V2) return null;
    const body = header + HEADER_LENGTH;
    const tableId = tableIdOf(bytes, body);
    const cells = this.#layoutOf(tableId);
    if (cells === null) return null;
    let at = body + TABLE_ID_AND_FLAGS;
    if (type === WRITE_ROWS_V2) at += uint16At(bytes, at);
    if (bytes[at] !== cells.length) return null;
    for (let index = 0; index < cells.length; index += 1) if (!isSet(bytes, at + 1, index)) return null;
    const rows = readRows(bytes, at + 1 + ((cells.length + 7) >> 3), end, cells);
    if (rows === null) return null;
    const timestamp = uint32At(bytes, header) * 1_000;
    const nextPosition = uint32At(bytes, header + HEADER.nextPosition);
    return new InsertEvent(timestamp, nextPosition, end - body, tableId, rows, ALL_PRESENT);
  }

  #layoutOf(tableId: number): readonly Cell[] | null {
    const table = this.#maps[tableId] as Partial<DecodedTable> | undefined;
    if (table?.columns === undefined) return null;
    const { columns, columnSchemas = [] } = table;
    let layout = this.#layouts.get(columns);
    if (layout === undefined) {
      const cells = columns.map((column, index) => cellOf(column, columnSchemas[index]));
      layout = cells.length <= ONE_BYTE && cells.every((cell) => cell !== null) ? cells : null;
      this.#layouts.set(columns, layout);
    }
    return layout;
  }
}

function cellOf(column: DecodedColumn, schema: DecodedSchema | undefined): Cell | null {
  const { type, charset, isUnused, metadata = {} } = column;
  const integer = INTEGERS[type];
  const temporal = TEMPORALS[type];
  const prefix = prefixOf(column);
  if (isUnused === true) {
    const fixed =
      type === ENUM ? metadata.size : temporal && temporal + (((metadata.decimals ?? 0) + 1) >> 1);
    const width = integer ?? fixed ?? 0;
    return prefix + width === 0 ? null : { kind: 'unused', prefix, width, last: '' };
  }
  if (integer !== undefined) return { kind: 'number', prefix: 0, width: integer, last: '' };
  if (prefix === 0) return null;
  const isBytes = type === BLOB ? charset === null : schema?.COLUMN_TYPE.startsWith('varbinary') === true;
  const kind = column.isUtf8 === true ? 'text' : 'bytes';
  return isBytes ? { kind, prefix, width: 0, last: '' } : null;
}

function prefixOf({ type, metadata = {} }: DecodedColumn): number {
  if (type === BLOB) return metadata.length_size ?? 0;
  if (type !== VARCHAR && type !== CHAR) return 0;
  return (metadata.max_length ?? 0) > 255 ? 2 : 1;
}

function readRows(
  bytes: Buffer,
  from: number,
  end: number,
  cells: readonly Cell[],
): RowsEvent['rows'] | null {
  let rows: unknown[][] | null = null;
  let at = from;
  while (at < end) {
    const row = new Array<unknown>(cells.length);
    const nulls = at;
    at += (cells.length + 7) >> 3;
    let index = -1;
    for (const cell of cells) {
      index += 1;
      const { kind, prefix, width } = cell;
      if (isSet(bytes, nulls, index)) {
        row[index] = null;
        continue;
      }
      const start = at + prefix;
      if (start > end) return null;
      at = start + (prefix === 0 ? width : bytes.readUIntLE(at, prefix));
      if (at > end) return null;
      if (kind === 'text') row[index] = textOf(cell, bytes, start, at);
      else if (kind === 'bytes') row[index] = bytes.subarray(start, at);
      else if (kind === 'number') {
        const number = smallNumber(bytes, start, width);
        if (number < 0) return null;
        row[index] = number;
      }
    }
    // The first `push` would reserve 17 elements.
    if (rows === null) rows = [row];
    else rows.push(row);
  }
  return at === end ? rows : null;
}

function textOf(cell: Cell, bytes: Buffer, start: number, end: number): string | Buffer {
  if (isAsciiOf(cell.last, bytes, start, end)) return cell.last;
  const text = bytes.toString('utf8', start, end);
  // Only the bytes show whether a replacement character was stored, or stands for invalid ones.
  if (text.includes('\uFFFD')) return bytes.subarray(start, end);
  if (text.length <= SHORT_TEXT) cell.last = text;
  return text;
}

function isAsciiOf(text: string, bytes: Buffer, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    if (code > LAST_ASCII || code !== bytes[start + index]) return false;
  }
  return true;
}

/** Reads an integer that is exact, and the same whether signed or unsigned. Returns a negative number for any other. */
function smallNumber(bytes: Buffer, at: number, width: number): number {
  if (width < 8) return bytes.readIntLE(at, width);
  const high = uint32At(bytes, at + 4);
  return high < EXACT_HIGH ? high * 0x1_0000_0000 + uint32At(bytes, at) : -1;
}

function isSet(bytes: Buffer, bitmap: number, index: number): boolean {
  return ((bytes[bitmap + (index >> 3)] ?? 0) & (1 << (index & 7))) !== 0;
}
