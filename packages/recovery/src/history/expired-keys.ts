import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { HistorySpan, IdListStore } from '@strandline/core';
import { UNKNOWN_KEY, type CompleteHistory } from '@strandline/delivery';
import type { ListOf } from '../ledger/ledger.js';
import { EXPIRED_DIGESTS, EXPIRED_KEYS, type ExpiredKeysNote } from '../ledger/records.js';
import { HistoryNotes } from './notes.js';
import { hasExpired } from './spans.js';

/*
 * The list of the keys that have had events expire from the history. A key that is not in it has all of its events in the history,
 * whichever outbox rows were deleted, so a rebuild can call it complete.
 *
 * Invariant: while `isCurrent` holds, the pages that the note reaches have the key of every expired event. To keep it,
 * `ExpiredKeysWriter` stores a segment's page, then the note, and only then is the segment deleted. An extra key is harmless.
 *
 * Id lists are not fenced, so a former owner may still write. Pages are therefore not numbered in sequence, but by their content
 * (`segmentPage`, `nextSeedPage`), and each links to the page before it. A late write can only replace a page with the keys of the
 * same segment. Notes are named by epoch, and the highest one counts.
 *
 * Example: a list is seeded with the key of a remembered id, a. Then segment 4 expires with a and b, and segment 5 with c.
 *
 *     note ──► page 10: c ──► page 8: b ──► page 1: a ──► NO_PAGE
 *
 * Releases before 0.4.0 expire entries without listing their keys. The note therefore says where each span began when it was
 * written. Expiry moves that position, so a list that has missed an expiry no longer fits the spans, and is not used.
 */

export const NO_PAGE = 0;

/** Segments take the even pages. Their ids begin at 1. */
export function segmentPage(segment: number): number {
  return 2 * segment;
}

/** The seed, which has the keys of the events that expired before the list began, takes the odd pages in turn. */
export function nextSeedPage(last: number): number {
  return last === NO_PAGE ? 1 : last + 2;
}

export interface ListAddress {
  readonly lists: IdListStore;
  readonly store: CompleteHistory;
  readonly pipeline: string;
}

/** A reader tries again, because an expiry between its two reads can make the note and the spans disagree. */
const ATTEMPTS = 3;

/** 48 bits, which reveal no key. A collision, one in 300 million among a million keys, only makes a whole key look incomplete. */
export function digestOf(key: string): string {
  return createHash('sha256').update(key).digest('base64url').slice(0, 8);
}

/** Returns the given keys that have had events expire, or null if that is unknown. */
export async function expiredAmong(
  address: ListAddress,
  keys: ReadonlySet<string>,
): Promise<Set<string> | null> {
  const [wanted, found] = [new Set([...keys].map(digestOf)), new Set<string>()];
  const isKnown = await visitDigests(address, (digest) => wanted.has(digest) && found.add(digest));
  return isKnown ? new Set([...keys].filter((key) => found.has(digestOf(key)))) : null;
}

/** False only for a key that has had no event expire. */
export type KeyFilter = (key: string) => boolean;

/**
 * Reads the list into a Bloom filter of 8 MiB with one hash, for a caller that asks about the keys of a whole table.
 * With a million listed keys, 1.5% of the other keys are false positives.
 */
export async function readKeyFilter(address: ListAddress): Promise<KeyFilter> {
  const bits = new Uint8Array(2 ** 23);
  const bitOf = (digest: string): number => crc32(digest) % (8 * bits.length);
  const isKnown = await visitDigests(address, (digest) => {
    const bit = bitOf(digest);
    bits[bit >> 3] = (bits[bit >> 3] ?? 0) | (1 << (bit & 7));
  });
  const isSet = (bit: number): boolean => ((bits[bit >> 3] ?? 0) & (1 << (bit & 7))) !== 0;
  return (key) => !isKnown || isSet(bitOf(digestOf(key)));
}

/** Returns false if the list may lack keys. */
async function visitDigests(address: ListAddress, visit: (digest: string) => unknown): Promise<boolean> {
  const { lists, store, pipeline } = address;
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const notes = await HistoryNotes.read(lists, pipeline);
    const spans = (await store.state(pipeline))?.spans ?? [];
    if (isUnexpired(spans)) return true;
    const note = latestNote(notes);
    if (note === null) return false;
    if (!isCurrent(note, notes, spans)) continue;
    const unknown = digestOf(UNKNOWN_KEY);
    for await (const digests of pagesOf(notes, note)) {
      // An event without a key may have got any key since.
      if (digests === null || digests.includes(unknown)) return false;
      for (const digest of digests) visit(digest);
    }
    return true;
  }
  return false;
}

export function digestsOf({ all }: HistoryNotes, { list }: ExpiredKeysNote): ListOf<typeof EXPIRED_DIGESTS> {
  return all.list(EXPIRED_DIGESTS, list.slice(EXPIRED_DIGESTS.name.length));
}

/** The digests, beginning with the last page. Ends with null if a page is missing. */
export async function* pagesOf(
  notes: HistoryNotes,
  note: ExpiredKeysNote,
): AsyncGenerator<readonly string[] | null> {
  for (let number = note.page; number > NO_PAGE;) {
    const page = await digestsOf(notes, note).readLinked(number);
    yield page?.items ?? null;
    number = page?.previous ?? NO_PAGE;
  }
}

export function latestNote({ all }: HistoryNotes): ExpiredKeysNote | null {
  return all.get(EXPIRED_KEYS, String(Math.max(...all.ids(EXPIRED_KEYS).map(Number))));
}

/** Whether the list has the key of every expired event. */
export function isCurrent(
  note: ExpiredKeysNote,
  notes: HistoryNotes,
  spans: readonly HistorySpan[],
): boolean {
  return note.starts !== null && note.keysChangedAt === notes.keysChangedAt && fits(note.starts, spans);
}

/** Whether the history begins with the pipeline's first event and has lost none, so that it needs no list yet. */
export function isUnexpired(spans: readonly HistorySpan[]): boolean {
  return spans[0]?.since === null && fits({}, spans);
}

/**
 * Whether no entry has expired since the note recorded these starts of the spans. A missing span counts too: spans are
 * numbered without holes, and only expiry deletes one.
 */
function fits(starts: NonNullable<ExpiredKeysNote['starts']>, spans: readonly HistorySpan[]): boolean {
  const known = Object.keys(starts).map(Number);
  const begunSince = (spans.at(-1)?.id ?? 0) - Math.max(0, ...known);
  const isExpiring = Object.values(starts).some(({ length }) => length > 1);
  return (
    spans.every((span) => starts[span.id]?.includes(span.after) ?? !hasExpired(span)) &&
    (isExpiring || spans.length === known.length + begunSince)
  );
}
