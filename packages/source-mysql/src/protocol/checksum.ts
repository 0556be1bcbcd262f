import { crc32 } from 'node:zlib';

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
  const crc = stop - start < NATIVE_FROM ? shortCrc(bytes, start, stop) : crc32(bytes.subarray(start, stop));
  return (crc | 0) === bytes.readInt32LE(stop);
}

function shortCrc(bytes: Buffer, start: number, stop: number): number {
  let crc = -1;
  let at = start;
  for (; at + 8 <= stop; at += 8) {
    crc =
      lookUp(7, bytes[at], crc) ^
      lookUp(6, bytes[at + 1], crc >>> 8) ^
      lookUp(5, bytes[at + 2], crc >>> 16) ^
      lookUp(4, bytes[at + 3], crc >>> 24) ^
      lookUp(3, bytes[at + 4], 0) ^
      lookUp(2, bytes[at + 5], 0) ^
      lookUp(1, bytes[at + 6], 0) ^
      lookUp(0, bytes[at + 7], 0);
  }
  for (; at < stop; at += 1) crc = lookUp(0, bytes[at], crc) ^ (crc >>> 8);
  return ~crc;
}

function lookUp(table: number, byte: number | undefined, crc: number): number {
  return TABLES[(table << 8) | (((byte ?? 0) ^ crc) & 0xff)] ?? 0;
}
