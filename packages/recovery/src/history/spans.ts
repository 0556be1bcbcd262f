import { crc32 } from 'node:zlib';
import {
  compareIdentities,
  type ExpiredSegment,
  type HistoryEntry,
  type HistorySpan,
  type HistoryStore,
  type OffsetSeed,
  type Position,
  type SourceIdentity,
} from '@strandline/core';
import { isLogPosition, recordsOf, repairOf, type Compare } from '@strandline/delivery';
import type { EntryList } from './entry-queue.js';

/** Whether it is a range of the log. Otherwise it has the rows of a snapshot or repair. */
export function isLogSpan({ after }: HistorySpan): boolean {
  return isLogPosition(after);
}

/** A span of rows ends at its last row until all are recorded, and from then on at the position where the log continues. */
export function reachesLog({ through }: HistorySpan): boolean {
  return isLogPosition(through);
}

/** The plan of a repair's span; null for any other span. */
export function planOf({ after }: HistorySpan): string | null {
  return repairOf(after)?.plan ?? null;
}

/** Whether all rows of a plan are recorded in one of these spans. */
export function hasFinished(spans: readonly HistorySpan[], plan: string): boolean {
  return spans.some((span) => planOf(span) === plan && reachesLog(span));
}

/** The usable spans of the log, in its order. They can touch, but only an empty one can lie inside another. */
export function logSpans(spans: readonly HistorySpan[], compare: Compare): HistorySpan[] {
  return spans
    .filter((span) => !span.obsolete && isLogSpan(span) && compare(span.after, span.through) <= 0)
    .sort((a, b) => compare(a.after, b.after) || compare(a.through, b.through));
}

/** The span that reaches furthest in the log. Of two that end together, it is the newer one. */
export function furthestSpan(spans: readonly HistorySpan[], compare: Compare): HistorySpan | undefined {
  return logSpans(spans, compare)
    .sort((a, b) => compare(a.through, b.through) || a.id - b.id)
    .at(-1);
}

/** The span that covers the events directly after a position. */
export function spanAfter(
  spans: readonly HistorySpan[],
  position: Position,
  compare: Compare,
): HistorySpan | undefined {
  return spans.find(({ after, through }) => compare(after, position) <= 0 && compare(position, through) < 0);
}

interface SpanRange {
  readonly span: number;
  readonly after: Position;
  readonly through: Position;
  readonly key?: string | undefined;
  readonly keys?: readonly string[] | undefined;
  readonly content: boolean;
}

/** The entries of a log span between two positions, in pages that are not empty. */
export async function* entriesBetween(
  store: HistoryStore,
  pipeline: string,
  { after, through, ...read }: SpanRange,
  compare: Compare,
): AsyncGenerator<readonly HistoryEntry[]> {
  const pages = store.read(pipeline, { ...read, skip: ({ last }) => compare(last, after) <= 0 });
  for await (const page of pages) {
    const end = countThrough(page, through, compare);
    const entries = page.slice(countThrough(page, after, compare), end);
    if (entries.length > 0) yield entries;
    if (end < page.length) return;
  }
}

/** The entries of a segment, without content. Null if a newer owner has deleted it. */
export async function entriesOfSegment(
  store: HistoryStore,
  pipeline: string,
  { id, span, ids, last }: ExpiredSegment,
): Promise<readonly HistoryEntry[] | null> {
  const entries: HistoryEntry[] = [];
  for await (const page of store.read(pipeline, { span, skip: (other) => other.id < id, content: false }))
    if (entries.push(...page) >= ids.length) break;
  return entries[ids.length - 1]?.position === last ? entries.slice(0, ids.length) : null;
}

/** How many of the ordered entries lie at or before a position. Binary search, because comparing parses positions. */
export function countThrough(entries: EntryList, position: Position, compare: Compare): number {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compare(entries.at(middle)?.position ?? position, position) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The field of a span's identity with its first `after`. */
const BEGINS_FIELD = 'begins';

/** Marks a span that has void entries after its end. */
const CUT_FIELD = 'cut';

/** Where an unfinished repair lies, if a failover has lost the position that its rows name. */
const FORK_FIELD = 'fork';

/** Says which obsolete spans belong together: see `generations.ts`. */
export const GENERATION_FIELD = 'generation';

/** Whether entries of the span have expired. Version 0.2.0 did not note where a span began. */
export function hasExpired({ identity, after }: HistorySpan): boolean {
  return (identity[BEGINS_FIELD] ?? after) !== after;
}

/** The span as it was before any of its entries expired. */
export function beforeExpiry(span: HistorySpan): HistorySpan {
  return { ...span, after: span.identity[BEGINS_FIELD] ?? span.after };
}

/** The span with the source's present identity. */
export function withSource(span: HistorySpan, identity: SourceIdentity): HistorySpan {
  const { [GENERATION_FIELD]: generation, [FORK_FIELD]: fork } = span.identity;
  const own = {
    [BEGINS_FIELD]: span.identity[BEGINS_FIELD] ?? span.after,
    ...(isCut(span) && { [CUT_FIELD]: '' }),
    ...(fork !== undefined && { [FORK_FIELD]: fork }),
    ...(generation !== undefined && { [GENERATION_FIELD]: generation }),
  };
  return { ...span, identity: { ...identity, ...own } };
}

/**
 * Ends the span at an earlier position. Its later entries stay in the store until they expire, so a cut span must never
 * be extended.
 */
export function cutAt(span: HistorySpan, through: Position): HistorySpan {
  return { ...span, through, identity: { ...span.identity, [CUT_FIELD]: '' } };
}

/** The position before which the rows of an unfinished repair lie. Undefined for any other span. */
export function unfinishedAt(span: HistorySpan): Position | undefined {
  return reachesLog(span) ? undefined : (span.identity[FORK_FIELD] ?? repairOf(span.after)?.log);
}

/**
 * Moves the span of an unfinished repair back to a fork. `cutAt` cannot do that, because it would make the repair look
 * finished.
 */
export function movedTo(span: HistorySpan, fork: Position): HistorySpan {
  return { ...span, identity: { ...span.identity, [FORK_FIELD]: fork } };
}

export function isCut({ identity }: HistorySpan): boolean {
  return CUT_FIELD in identity;
}

/*
 * The watermark also advances while there are no events. If the history is in the source's database, writing each new
 * watermark to it would advance the log, and so the watermark, for ever.
 *
 * The offset carries a mark instead. If a span ends at 100 and the watermark has moved to 130 without an event, the
 * span is not written, and the mark says that it extends to 130. The mark is a checksum of the span's id, its end and
 * the watermark. If anything else moves the end or the watermark, the mark no longer matches and is ignored.
 *
 * A partition needs no mark, because its log is not in the history's database.
 */

export function spanEndChecksum({ id, through }: HistorySpan, watermark: Position): string {
  return crc32(`${String(id)} ${through} ${watermark}`).toString(36);
}

function markedSpan(spans: readonly HistorySpan[], offset: OffsetSeed): HistorySpan | undefined {
  const mark = recordsOf(offset.identity).historyMark;
  return spans.find(
    (span) =>
      spanEndChecksum(span, offset.watermark) === mark &&
      compareIdentities(span.identity, offset.identity, 'cluster') === 'same',
  );
}

/** The spans, with the marked one extended to the watermark. */
export function withMark(
  spans: readonly HistorySpan[],
  offset: OffsetSeed | null,
  compare: Compare,
): readonly HistorySpan[] {
  if (offset === null || !isLogPosition(offset.watermark)) return spans;
  const marked = markedSpan(spans, offset);
  return spans.map((span) =>
    span === marked && isLogSpan(span) && compare(span.through, offset.watermark) < 0
      ? { ...withSource(span, offset.identity), through: offset.watermark }
      : span,
  );
}
