import { crc32 } from 'node:zlib';
import type { RememberedId } from '@strandline/core';
import { ByteReader, ByteWriter } from './bytes.js';

/*
 * The key stamps of a page of remembered ids. They have a row of their own, with the page's bound. The row begins with the checksum of
 * its page, and is ignored beside any other: 0.4.0 and 0.5.0 may have rewritten the page, so that the stamps belong to other ids.
 *
 * For each id of the page there follows 0 if it has no stamp. Otherwise there follow the difference from the commit time before it,
 * which is odd for a later time and even for an earlier one, and the checksum of the key.
 */

/** Takes the ids in the order of the page. Null if none has a stamp. */
export function writeStamps(page: Buffer, ids: readonly RememberedId[]): Buffer | null {
  if (ids.every(({ stamp }) => stamp === undefined)) return null;
  const out = new ByteWriter();
  out.uint32(crc32(page));
  let time = 0;
  for (const { stamp } of ids) {
    if (stamp === undefined) {
      out.varint(0);
      continue;
    }
    const step = stamp.committedAt - time;
    out.varint(step < 0 ? -2 * step : 2 * step + 1);
    out.uint32(stamp.keyChecksum);
    time = stamp.committedAt;
  }
  return out.bytes;
}

export function withStamps(page: Buffer, ids: RememberedId[], stamps: Buffer | null): RememberedId[] {
  const input = stamps && new ByteReader(stamps);
  if (input?.uint32() !== crc32(page)) return ids;
  let committedAt = 0;
  return ids.map(({ id, checksum }) => {
    const folded = input.varint();
    if (folded === 0) return { id, checksum };
    committedAt += folded % 2 === 1 ? (folded - 1) / 2 : -folded / 2;
    return { id, checksum, stamp: { keyChecksum: input.uint32(), committedAt } };
  });
}
