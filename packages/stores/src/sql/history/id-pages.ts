import { crc32 } from 'node:zlib';
import type { RememberedId } from '@strandline/core';
import { ByteReader, ByteWriter, isCompact } from './bytes.js';
import { withStamps, writeStamps } from './page-stamps.js';

/** Postgres keeps a value of this size in its row. Adding one id rewrites a page, so larger ones would cost more. */
export const PAGE_BYTES = 1_900;
/** A page of long ids may exceed that size, so that they too share a row. */
const PAGE_IDS = 32;
export const LAST_SLOT = 2 ** 52 - 1;

/** The ids whose slots are at most `bound`, and above the bound of the page before it. */
export interface Page {
  readonly bound: number;
  readonly data: Buffer;
  readonly stamps: Buffer | null;
}

/**
 * Where an id belongs among the pages. This is part of the stored format. Several ids can have the same slot.
 *
 * The upper bits hash the part that ids of about the same time have in common, so that those fill a few pages together:
 * the first 8 characters of a UUID or ULID, and all but the last 3 of a shorter id. Any other id costs what a random one does.
 */
export function slotOf(id: string): number {
  const start = startOf(id);
  const stem = id.slice(0, id.length - start >= 26 ? start + 8 : -3);
  return (crc32(stem) >>> 4) * 2 ** 24 + (crc32(id) >>> 8);
}

/** The marks with their slots, in the order of slots and then ids. */
export function bySlot(marks: readonly RememberedId[]): (RememberedId & { readonly slot: number })[] {
  return marks
    .map(({ id, checksum, stamp }) => ({ id, checksum, stamp, slot: slotOf(id) }))
    .sort((a, b) => a.slot - b.slot || byId(a, b));
}

/** As many pages as the marks need. The last one has this bound. */
export function pagesOf(marks: readonly RememberedId[], bound: number): Page[] {
  const inOrder = marks.toSorted(byId);
  const data = writePage(inOrder);
  const whole = (): Page[] => [{ bound, data, stamps: writeStamps(data, inOrder) }];
  if (data.length <= PAGE_BYTES || marks.length <= PAGE_IDS) return whole();
  const sorted = bySlot(marks);
  const middle = sorted[sorted.length >> 1]?.slot ?? bound;
  const upper = sorted.findIndex(({ slot }) => slot > middle);
  if (upper === -1) return whole();
  return [...pagesOf(sorted.slice(0, upper), middle), ...pagesOf(sorted.slice(upper), bound)];
}

/**
 * For each id, in sorted order: twice the number of characters that it shares with the one before, plus 1 if it has a checksum;
 * the rest of the id; and the checksum.
 */
function writePage(marks: readonly RememberedId[]): Buffer {
  const out = new ByteWriter();
  let previous = '';
  for (const { id, checksum } of marks) {
    // A whole UUID takes 16 bytes, which is less than most of its text.
    const most = isCompact(id.slice(startOf(id))) ? startOf(id) : id.length;
    let shared = 0;
    while (shared < most && id[shared] === previous[shared]) shared += 1;
    out.varint(2 * shared + Number(checksum !== null));
    out.identifier(id.slice(shared));
    if (checksum !== null) out.uint32(checksum);
    previous = id;
  }
  return out.bytes;
}

export function readPage({ data, stamps }: Page): RememberedId[] {
  const input = new ByteReader(data);
  const marks: RememberedId[] = [];
  for (let id = ''; !input.isDone;) {
    const head = input.varint();
    id = id.slice(0, head >> 1) + input.text();
    marks.push({ id, checksum: head % 2 === 1 ? input.uint32() : null });
  }
  return withStamps(data, marks, stamps);
}

/** Where the row's own id begins, after the name of its table. */
function startOf(id: string): number {
  return id.lastIndexOf(':') + 1;
}

function byId(a: RememberedId, b: RememberedId): number {
  return a.id < b.id ? -1 : Number(a.id > b.id);
}
