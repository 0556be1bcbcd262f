import { hash } from 'node:crypto';
import { comparableKey, keyChecksumOf } from '@strandline/core';

/*
 * A key can be personal data, so the history keeps only a digest in the entry of an erased event. The digest ends with
 * two characters that give it the key's own `keyChecksumOf`. Everything that was stored under that checksum then still
 * fits the entry, also for a process of 0.7.0: its erasure mark, the stamps of its id, and the history's index of keys.
 */

const DIGEST = /^erased:[\da-f]{32}:\d+[\u4e00-\u9fff]{2}$/;
/** The two characters come from this block, which every encoding keeps. */
const [FIRST, LAST] = [0x4e_00, 0x9f_ff];
/** The multiplier of FNV-1a, and its inverse modulo 2^32. */
const [PRIME, INVERSE] = [0x01_00_01_93, 0x35_9c_44_9b];

/** The text that replaces the key. One that stands in for a missing key reveals nothing, and stays. */
export function erasedKeyOf(key: string): string {
  if (comparableKey(key) !== key || isErasedKey(key)) return key;
  const digest = keyDigestOf(key);
  // Each step of the checksum is (state ^ character) * PRIME. About one attempt in ten has a pair that fits.
  const wanted = Math.imul(keyChecksumOf(key), INVERSE);
  for (let attempt = 0; ; attempt += 1) {
    const head = `erased:${digest}:${String(attempt)}`;
    const state = keyChecksumOf(head);
    for (let first = FIRST; first <= LAST; first += 1) {
      const second = Math.imul(state ^ first, PRIME) ^ wanted;
      if (second >= FIRST && second <= LAST) return head + String.fromCharCode(first, second);
    }
  }
}

/** What a key and its `erasedKeyOf` have in common. It is much cheaper to compute than that. */
export function keyDigestOf(key: string): string {
  return isErasedKey(key) ? (key.split(':')[1] ?? '') : hash('sha256', key).slice(0, 32);
}

export function isErasedKey(key: string): boolean {
  return DIGEST.test(key);
}
