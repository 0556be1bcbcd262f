import {
  identityKey,
  type HistorySpan,
  type LogRelation,
  type OffsetSeed,
  type SourceIdentity,
} from '@strandline/core';
import type { Compare } from '@strandline/delivery';
import {
  cutAt,
  GENERATION_FIELD,
  isLogSpan,
  movedTo,
  reachesLog,
  unfinishedAt,
  withSource,
} from './spans.js';

/*
 * After a failover or a move, an old position can name another event. The spans are therefore rebased onto the present
 * log.
 *
 * Suppose that a failover has lost the commits after position 50, so that the log has forked there. A span from 10 to
 * 40 stays as it is. A span from 40 to 60 is cut at 50, and a span from 70 to 80 becomes void.
 *
 * If the new log is unrelated to the old one, all spans become an earlier generation. Positions are compared only
 * within one generation. The spans of earlier generations are `obsolete`, and a field of their identity says which
 * belong together.
 */

/** The generation field of spans whose events the database has lost. They belong to no generation. */
const VOID = 'void';

/** Where the history was last extended. Null if it has nothing of the present generation. */
export function recordedEnd(spans: readonly HistorySpan[]): OffsetSeed | null {
  const current = spans.filter(({ obsolete }) => !obsolete);
  const newest = current.findLast(isLogSpan) ?? current.at(-1);
  return newest === undefined ? null : { identity: newest.identity, watermark: newest.through };
}

/**
 * Rebases the spans onto `log`, given its relation to the log that they recorded. An unchanged span is returned as the
 * same object.
 */
export function rebased(
  spans: readonly HistorySpan[],
  relation: LogRelation,
  log: { readonly identity: SourceIdentity; readonly compare: Compare },
): readonly HistorySpan[] {
  if (relation.kind === 'same') return spans;
  const generation = String(spans.find(({ obsolete }) => !obsolete)?.id);
  return spans.map((span) => {
    if (span.obsolete)
      return span.identity[GENERATION_FIELD] === undefined && isVoid(span, spans) ? voided(span) : span;
    if (relation.kind === 'unrelated')
      return { ...span, obsolete: true, identity: { ...span.identity, [GENERATION_FIELD]: generation } };
    const { at } = relation;
    if (isLogSpan(span) && log.compare(span.after, at) > 0) return voided(span);
    if (log.compare(unfinishedAt(span) ?? at, at) > 0) return withSource(movedTo(span, at), log.identity);
    const isCut = reachesLog(span) && log.compare(span.through, at) > 0;
    return withSource(isCut ? cutAt(span, at) : span, log.identity);
  });
}

export function isVoid(span: HistorySpan, spans: readonly HistorySpan[]): boolean {
  return span.obsolete && generationOf(span, spans) === null;
}

export function voided(span: HistorySpan): HistorySpan {
  return { ...span, obsolete: true, identity: { ...span.identity, [GENERATION_FIELD]: VOID } };
}

/** The spans of each earlier generation, oldest first. */
export function earlierGenerations(spans: readonly HistorySpan[]): readonly (readonly HistorySpan[])[] {
  const generations = new Map<string, HistorySpan[]>();
  for (const span of spans) {
    const generation = span.obsolete ? generationOf(span, spans) : null;
    if (generation !== null) generations.set(generation, [...(generations.get(generation) ?? []), span]);
  }
  return [...generations.values()];
}

/**
 * The generation of an obsolete span, or null if the span is void.
 *
 * Version 0.2.0 wrote no generation field. For an unrelated log it made all spans obsolete, and after a fork only the
 * later ones. So a span without the field is void if an older span is still current.
 */
function generationOf({ id, identity }: HistorySpan, spans: readonly HistorySpan[]): string | null {
  const generation = identity[GENERATION_FIELD];
  if (generation !== undefined) return generation === VOID ? null : generation;
  if (spans.some((other) => !other.obsolete && other.id < id)) return null;
  return identityKey(identity, 'log', 'server');
}
