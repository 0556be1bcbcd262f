import { maxByteLength, writeText } from './text.js';

const SEED = 0x9747b28c;
const M = 0x5bd1e995;

/**
 * Kafka's variant of Murmur2, as a signed 32-bit integer. The library's version uses BigInt, and was at least ten times
 * slower on short keys.
 *
 * @param length the number of bytes to hash
 */
export function murmur2(bytes: Uint8Array, length: number): number {
  let hash = SEED ^ length;
  let at = 0;
  for (; at + 4 <= length; at += 4) {
    let word = byteAt(bytes, at) | (byteAt(bytes, at + 1) << 8);
    word |= (byteAt(bytes, at + 2) << 16) | (byteAt(bytes, at + 3) << 24);
    word = Math.imul(word, M);
    word ^= word >>> 24;
    hash = Math.imul(hash, M) ^ Math.imul(word, M);
  }
  const left = length - at;
  if (left > 2) hash ^= byteAt(bytes, at + 2) << 16;
  if (left > 1) hash ^= byteAt(bytes, at + 1) << 8;
  if (left > 0) hash = Math.imul(hash ^ byteAt(bytes, at), M);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, M);
  return hash ^ (hash >>> 15);
}

/** Reused for every key, to avoid an allocation per event. */
let scratch = Buffer.alloc(256);

/** Chooses the same partition as the Java client's default partitioner, so that both producers agree. */
export function partitionOf(key: string, partitions: number): number {
  const capacity = maxByteLength(key);
  if (capacity > scratch.length) scratch = Buffer.alloc(capacity * 2);
  const length = writeText(scratch, 0, key);
  return (murmur2(scratch, length) & 0x7fff_ffff) % partitions;
}

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] ?? 0;
}
