import { crc32 } from 'node:zlib';
import { viewAround } from './bytes.js';

export const CHECKSUM_LENGTH = 4;

/** A call into zlib costs about 300 ns, and most events are so short that the loop below finishes sooner. */
const NATIVE_FROM = 384;

/** Eight lookup tables of 256 entries, to process eight bytes per step ("slicing by 8"). */
const TABLES = new Int32Array(8 * 256);
for (let index = 0; index < TABLES.length; index += 1) {
  let crc = index < 256 ? index : (TABLES[index - 256] ?? 0);
  for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb8_8320 : 0);
  TABLES[index] = crc;
}

/** Carries no position: the reader of the dump adds that of the open transaction. */
export class ChecksumMismatch extends RangeError {}

/** Whether the event in `bytes[start, end)` matches the CRC32 in its last four bytes. */
export function hasValidChecksum(bytes: Buffer, start: number, end: number): boolean {
  const stop = end - CHECKSUM_LENGTH;
  const view = viewAround(bytes);
  const base = bytes.byteOffset;
  const crc =
    stop - start < NATIVE_FROM
      ? shortCrc(view, base + start, base + stop)
      : crc32(bytes.subarray(start, stop));
  return (crc | 0) === view.getInt32(base + stop, true);
}

function shortCrc(view: DataView, start: number, stop: number): number {
  const tables = TABLES;
  let crc = -1;
  let at = start;
  for (; at + 8 <= stop; at += 8)
    crc =
      lookUp(tables, 1024, view.getInt32(at, true) ^ crc) ^ lookUp(tables, 0, view.getInt32(at + 4, true));
  for (; at < stop; at += 1) crc = (tables[(view.getUint8(at) ^ crc) & 0xff] ?? 0) ^ (crc >>> 8);
  return ~crc;
}

/** Looks up the bytes of a word in the four tables that begin at `first`. */
function lookUp(tables: Int32Array, first: number, word: number): number {
  return (
    (tables[first + 768 + (word & 0xff)] ?? 0) ^
    (tables[first + 512 + ((word >>> 8) & 0xff)] ?? 0) ^
    (tables[first + 256 + ((word >>> 16) & 0xff)] ?? 0) ^
    (tables[first + (word >>> 24)] ?? 0)
  );
}
