import { comparableKey } from './event-fingerprint.js';
import type { HistoryEntry, KeyStamp } from '../ports/sql-store/history.js';

/** FNV-1a, which is part of the stored format. It is 0 for an event without a key. */
export function keyChecksumOf(key: string): number {
  if (comparableKey(key) !== key) return 0;
  let hash = 0x81_1c_9d_c5;
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01_00_01_93);
  return hash >>> 0;
}

export function keyStampOf({ key, transaction }: Pick<HistoryEntry, 'key' | 'transaction'>): KeyStamp {
  return { keyChecksum: keyChecksumOf(key), committedAt: Date.parse(transaction.commitTime) || 0 };
}
