import type { BinlogEvent, TableMapEvent } from './binlog-events.js';
import { hasBytesAt, patternOf, uint16At, uint32At } from './bytes.js';

/** zongji's table maps by table id, with which it decodes rows. */
type LibraryMaps = Readonly<Record<number, unknown>>;

const TABLE_ID_LENGTH = 6;
const FLAGS_LENGTH = 2;
const BLOB = 252;
const GEOMETRY = 255;
/** A length-encoded number that starts with this byte continues in two more. */
const TWO_BYTES = 252;

/**
 * Relabels the spatial columns in the body of a table map as BLOBs, which have the same storage format. MariaDB lists a
 * charset for them and zongji expects none, so every later column would get the charset of its predecessor.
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

/** The table id with which the body of a table map or row event starts. */
export function tableIdOf(bytes: Buffer, body: number): number {
  const high = uint16At(bytes, body + 4);
  const low = uint32At(bytes, body);
  // Without the multiplication, V8 keeps the usual id a small integer, which is a faster key.
  return high === 0 ? low : high * 0x1_0000_0000 + low;
}

/** Table ids whose maps are cached. A table gets a new id with each DDL statement, so the cache is emptied at this size. */
const CACHED = 16_384;

interface TableName {
  readonly schema: string;
  readonly table: string;
  /** Both names with their lengths, as the table map has them. */
  readonly bytes: DataView;
}

/** Reads the names in table maps. They are cached by table id, because decoding them costs as much as a row. */
export class TableNames {
  readonly #cached = new Map<number, TableName>();

  of(bytes: Buffer, body: number): TableName {
    const id = tableIdOf(bytes, body);
    const from = body + TABLE_ID_LENGTH + FLAGS_LENGTH;
    const cached = this.#cached.get(id);
    if (cached !== undefined && hasBytesAt(bytes, from, cached.bytes)) return cached;
    const schemaEnd = from + 1 + bytes.readUInt8(from);
    const end = schemaEnd + 2 + bytes.readUInt8(schemaEnd + 1);
    const name = {
      schema: bytes.toString('utf8', from + 1, schemaEnd),
      table: bytes.toString('utf8', schemaEnd + 2, end),
      bytes: patternOf(bytes, from, end),
    };
    if (this.#cached.size >= CACHED) this.#cached.clear();
    this.#cached.set(id, name);
    return name;
  }
}

interface CachedMap {
  readonly bytes: DataView;
  readonly event: TableMapEvent;
  /** zongji's entry for the table id after it had decoded the event. */
  readonly entry: unknown;
}

/**
 * Caches the latest table map of each outbox table. A table map precedes every statement in the log and rarely changes,
 * yet parsing it costs as much as several rows. A cached map is reused while its bytes are the same and zongji still
 * decodes that table's rows with it.
 */
export class TableMaps {
  readonly #cached = new Map<number, CachedMap>();
  #expected: { readonly tableId: number; readonly bytes: DataView } | null = null;

  /** The event that zongji decoded from the same bytes before; null if it must decode them. */
  find(bytes: Buffer, from: number, to: number, maps: LibraryMaps): BinlogEvent | null {
    const cached = this.#cached.get(tableIdOf(bytes, from));
    if (cached?.bytes.byteLength !== to - from || !hasBytesAt(bytes, from, cached.bytes)) return null;
    // A map of another table may have reused the id meanwhile.
    return maps[cached.event.tableId] === cached.entry ? cached.event : null;
  }

  /** Table ids start again after a restart of the server, and equal bytes do not imply equal declared types. */
  clear(): void {
    this.#cached.clear();
  }

  /** Records the bytes of the table map that zongji is about to decode. */
  expect(bytes: Buffer, from: number, to: number): void {
    this.#expected = { tableId: tableIdOf(bytes, from), bytes: patternOf(bytes, from, to) };
  }

  /** Caches an event that zongji has decoded, if it is the expected table map. */
  read(event: BinlogEvent, maps: LibraryMaps): void {
    const expected = this.#expected;
    if (expected === null || event.getTypeName() !== 'TableMap') return;
    this.#expected = null;
    const map = event as TableMapEvent;
    if (expected.tableId !== map.tableId) return;
    if (this.#cached.size >= CACHED) this.#cached.clear();
    this.#cached.set(map.tableId, { bytes: expected.bytes, event: map, entry: maps[map.tableId] });
  }
}
