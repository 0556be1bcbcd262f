import { maxByteLength, writeText } from './text.js';
import { sizeOfVarint, writeVarint } from './varint.js';

/** Text is written as UTF-8. */
export type Bytes = string | Uint8Array;

export interface RecordFields {
  readonly key: string;
  /** Null for a tombstone. */
  readonly value: Bytes | null;
  /** Name, value, name, value, … */
  readonly headers: readonly Bytes[];
  /** Milliseconds since 1970. */
  readonly timestamp: number;
}

/**
 * A record whose key, value and headers are the `size` bytes at `start` of `slab`. The rest depends on its batch.
 * As a literal, V8 could allocate it in the old generation, where it would retain its slab until a full collection.
 */
export class EncodedRecord {
  constructor(
    readonly key: string,
    readonly timestamp: number,
    readonly slab: Buffer,
    readonly start: number,
    readonly size: number,
  ) {}
}

const LONGEST_VARINT = 5;
/** The most bytes that a record needs beyond `size`: its length, attributes, timestamp delta and offset delta. */
export const RECORD_OVERHEAD = LONGEST_VARINT + 1 + 10 + LONGEST_VARINT;

/** Small records share a buffer of this size. It is small, because one record that waits retains all of it. */
const SLAB = 32 * 1024;
const LARGEST_SHARED = SLAB / 8;

let slab = Buffer.alloc(0);
let used = 0;

/** Encodes at once, so that each text is read only once and the headers need not be kept until the batch is sealed. */
export function encodeRecord(fields: RecordFields): EncodedRecord {
  let capacity = capacityFor(fields.key) + capacityFor(fields.value ?? '') + LONGEST_VARINT;
  for (const part of fields.headers) capacity += capacityFor(part);
  if (capacity > LARGEST_SHARED) return writeRecord(Buffer.allocUnsafeSlow(capacity), 0, fields);
  if (used + capacity > slab.length) {
    slab = Buffer.allocUnsafeSlow(SLAB);
    used = 0;
  }
  const record = writeRecord(slab, used, fields);
  used += record.size;
  return record;
}

function capacityFor(bytes: Bytes): number {
  return LONGEST_VARINT + (typeof bytes === 'string' ? maxByteLength(bytes) : bytes.length);
}

function writeRecord(
  into: Buffer,
  at: number,
  { key, value, headers, timestamp }: RecordFields,
): EncodedRecord {
  let end = writeField(into, at, key);
  end = value === null ? writeVarint(into, end, -1) : writeField(into, end, value);
  end = writeVarint(into, end, headers.length / 2);
  for (const part of headers) end = writeField(into, end, part);
  return new EncodedRecord(key, timestamp, into, at, end - at);
}

/** Writes the length and the bytes, and returns the end offset. */
function writeField(into: Buffer, at: number, bytes: Bytes): number {
  const start = writeVarint(into, at, bytes.length);
  if (typeof bytes !== 'string') {
    into.set(bytes, start);
    return start + bytes.length;
  }
  const length = writeText(into, start, bytes);
  if (length === bytes.length) return start + length;
  // The text is not ASCII, so the length that was written is too small, and the true one may need more room.
  into.copyWithin(at + sizeOfVarint(length), start, start + length);
  return writeVarint(into, at, length) + length;
}
