import { createHash } from 'node:crypto';
import type { HistorySpan, HistoryStore, IdListStore, Position } from '@strandline/core';
import { UNKNOWN_KEY } from '@strandline/delivery';
import { HistoryNotes } from './notes.js';
import { hasExpired } from './spans.js';

/*
 * The list of the keys that have had events expire from the history. A key that is not in it has all of its events in the history,
 * whichever outbox rows were deleted. `ExpiredKeysWriter` adds the keys of a segment before the segment is deleted.
 *
 * The list has digests of 48 bits, so it reveals no key. A collision, about one in 300 million for a list of a million keys,
 * can only make a whole key look incomplete. Each page begins with the number of the page before it, and a note names the last one.
 *
 * Earlier releases expire entries without listing their keys. The note therefore says where each span began when it was
 * written. Expiry moves that position, so a list that has missed an expiry no longer fits the spans, and is not used.
 */

/** Followed by the writer's epoch. The highest one counts, so a former owner cannot replace the note of its successor. */
export const NOTE_PREFIX = 'expired keys:';

export interface ListNote {
  /** The id list that has the pages. */
  readonly list: string;
  /** The last page; 0 if there is none. */
  readonly page: number;
  /** `HistoryNotes.keysChangedAt` of the mapping that gave the keys. */
  readonly keysChangedAt: string;
  /** By span id, its `after`. The span of a segment that is about to be deleted also has the next one. Null until seeded. */
  readonly starts: Readonly<Record<number, readonly Position[]>> | null;
}

export interface ListAddress {
  readonly lists: IdListStore;
  readonly store: HistoryStore;
  readonly pipeline: string;
}

/** The reader can come between the two writes of an expiry. */
const ATTEMPTS = 3;

export function digestOf(key: string): string {
  return createHash('sha256').update(key).digest('base64url').slice(0, 8);
}

/** Those of the keys that have had events expire. Null if that is unknown. */
export async function expiredAmong(
  address: ListAddress,
  keys: ReadonlySet<string>,
): Promise<Set<string> | null> {
  const { lists, store, pipeline } = address;
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const notes = await HistoryNotes.read(lists, pipeline);
    const spans = (await store.state(pipeline))?.spans ?? [];
    if (isUnexpired(spans)) return new Set();
    const note = latestNote(notes);
    if (note === null) return null;
    if (!isCurrent(note, notes, spans)) continue;
    const wanted = new Set([...keys].map(digestOf));
    const [found, unknown] = [new Set<string>(), digestOf(UNKNOWN_KEY)];
    for await (const digests of pagesOf(address, note)) {
      // An event without a key may have got any key since.
      if (digests === null || digests.includes(unknown)) return null;
      for (const digest of digests) if (wanted.has(digest)) found.add(digest);
    }
    return new Set([...keys].filter((key) => found.has(digestOf(key))));
  }
  return null;
}

/** The digests, beginning with the last page. Ends with null if a page is missing. */
export async function* pagesOf(
  { lists, pipeline }: ListAddress,
  { list, page: last }: ListNote,
): AsyncGenerator<readonly string[] | null> {
  for (let page = last; page > 0;) {
    const items = await lists.page(pipeline, list, page);
    yield items?.slice(1) ?? null;
    page = Number(items?.[0] ?? 0);
  }
}

export function latestNote({ all }: HistoryNotes): ListNote | null {
  const epochs = [...all.keys()].flatMap((name) =>
    name.startsWith(NOTE_PREFIX) ? Number(name.slice(NOTE_PREFIX.length)) : [],
  );
  return JSON.parse(all.get(NOTE_PREFIX + String(Math.max(...epochs))) ?? 'null') as ListNote | null;
}

/** Whether the list has the keys of all that has expired. */
export function isCurrent(note: ListNote, notes: HistoryNotes, spans: readonly HistorySpan[]): boolean {
  return note.starts !== null && note.keysChangedAt === notes.keysChangedAt && fits(note.starts, spans);
}

/** Whether the history begins with the pipeline's first event and has lost none, so that it needs no list yet. */
export function isUnexpired(spans: readonly HistorySpan[]): boolean {
  return spans[0]?.since === null && fits({}, spans);
}

/** Spans are numbered without holes, and only an expiry deletes one. */
function fits(starts: NonNullable<ListNote['starts']>, spans: readonly HistorySpan[]): boolean {
  const known = Object.keys(starts).map(Number);
  const begunSince = (spans.at(-1)?.id ?? 0) - Math.max(0, ...known);
  const isExpiring = Object.values(starts).some(({ length }) => length > 1);
  return (
    spans.every((span) => starts[span.id]?.includes(span.after) ?? !hasExpired(span)) &&
    (isExpiring || spans.length === known.length + begunSince)
  );
}
