import type { BinlogEvent, TableMapEvent } from './binlog-events.js';

/** The library's table maps by table id: what it reads rows by. */
type LibraryMaps = Readonly<Record<number, unknown>>;

const TABLE_ID_LENGTH = 6;
const FLAGS_LENGTH = 2;
const BLOB = 252;
const GEOMETRY = 255;
/** A length-encoded number that starts with this byte continues in two more. */
const TWO_BYTES = 252;

/**
 * Relabels the spatial columns in the body of a table map as BLOBs, which are stored alike. MariaDB lists a charset for
 * them and the library expects none, so every later column would get the charset of its predecessor.
 */
export function spatialAsBlob(bytes: Buffer, body: number, end: number): void {
  let at = body + TABLE_ID_LENGTH + FLAGS_LENGTH;
  // Database and table: a length, the name and a zero byte each.
  at += bytes.readUInt8(at) + 2;
  at += bytes.readUInt8(at) + 2;
  const isWide = bytes[at] === TWO_BYTES;
  const count = isWide ? bytes.readUInt16LE(at + 1) : bytes.readUInt8(at);
  at += isWide ? 3 : 1;
  for (const stop = Math.min(at + count, end); at < stop; at += 1)
    if (bytes[at] === GEOMETRY) bytes[at] = BLOB;
}

/**
 * Every statement in the log is preceded by the description of its table, mostly the same bytes again and again;
 * reading them costs as much as reading several rows. The last one of the outbox is kept, and told again as long as
 * the bytes are the same and the library still reads that table's rows by it.
 */
export class TableMaps {
  #bytes: Buffer | null = null;
  #event: TableMapEvent | null = null;
  /** What the library made of it. */
  #made: unknown;
  #expected: Buffer | null = null;

  /** The event that the library read from the same bytes before; null when it must read them. */
  find(bytes: Buffer, from: number, to: number, maps: LibraryMaps): BinlogEvent | null {
    if (this.#bytes === null || this.#event === null) return null;
    const length = to - from;
    if (length !== this.#bytes.length || bytes.compare(this.#bytes, 0, length, from, to) !== 0) return null;
    // Another table's map may have come under the same id meanwhile.
    return maps[this.#event.tableId] === this.#made ? this.#event : null;
  }

  /** The library reads these bytes now. */
  expect(bytes: Buffer, from: number, to: number): void {
    this.#expected = Buffer.from(bytes.subarray(from, to));
  }

  /** The library has read an event: keeps it if that is the one which was expected. */
  read(event: BinlogEvent, maps: LibraryMaps): void {
    const expected = this.#expected;
    if (expected === null || event.getTypeName() !== 'TableMap') return;
    this.#expected = null;
    const map = event as TableMapEvent;
    if (expected.readUIntLE(0, TABLE_ID_LENGTH) !== map.tableId) return;
    this.#bytes = expected;
    this.#event = map;
    this.#made = maps[map.tableId];
  }
}
