import type { HistorySpan, Position } from '@strandline/core';
import type { Compare } from '@strandline/delivery';
import { earlierGenerations } from './generations.js';
import { hasExpired, isLogSpan, logSpans, reachesLog, unfinishedAt } from './spans.js';

/** A part of the sequence that the handler was given: a range of the log, or the rows of a snapshot or repair. */
export interface Step {
  readonly span: HistorySpan;
  /** 0 for the present generation of the log, -1 for the one before, and so on. */
  readonly generation: number;
  readonly isTable: boolean;
  /**
   * The step's range in that generation's log. The rows of a snapshot or repair all lie at one position, directly
   * before the log that follows them.
   */
  readonly start: Position;
  readonly end: Position;
  /** Whether a gap precedes the step: the earlier steps end before its start, or belong to another generation. */
  readonly followsGap: boolean;
  /** Whether entries that lay in the gap before the step have expired. No repair then accounts for the whole gap. */
  readonly followsExpired: boolean;
}

type Unlinked = Omit<Step, 'followsGap' | 'followsExpired' | 'generation'>;

/**
 * Puts the spans in the order of delivery: the earlier generations first, and each generation in the order of its log.
 *
 * Span ids do not give that order, because a repair can take place inside an older span. If span 1 covers the log from
 * 10 to 40, and span 2 has the rows of a repair at 30, there are three steps: the log from 10 to 30, the repair's rows,
 * and the log from 30 to 40.
 */
export function sequenceOf(spans: readonly HistorySpan[], compare: Compare): readonly Step[] {
  const generations = [...earlierGenerations(spans), spans.filter(({ obsolete }) => !obsolete)];
  const steps: Step[] = [];
  for (const [index, members] of generations.entries()) {
    const generation = index - generations.length + 1;
    // The furthest position so far. It is not always the end of the previous step, because expiry can leave an empty
    // span inside a newer one.
    let reached: Position | undefined;
    for (const step of stepsOf(members, compare, generation)) {
      const previous = steps.at(-1);
      const touches = reached !== undefined && compare(reached, step.start) >= 0;
      if (reached === undefined || compare(step.end, reached) > 0) reached = step.end;
      const followsGap = previous !== undefined && !touches;
      // After the offset has gone back, a new span can begin inside the part that an older one has lost to expiry.
      const isEmptied = (span: HistorySpan): boolean =>
        previous?.generation === generation &&
        span.id < step.span.id &&
        isLogSpan(span) &&
        hasExpired(span) &&
        compare(span.after, previous.end) > 0;
      const followsExpired =
        followsGap && (lacksBetween(spans, previous.span.id, step.span.id) || members.some(isEmptied));
      steps.push({ ...step, generation, followsGap, followsExpired });
    }
  }
  return steps;
}

/** Whether a span between these two ids has expired. Spans are numbered without holes, and only expiry deletes one. */
function lacksBetween(spans: readonly HistorySpan[], first: number, last: number): boolean {
  return spans.filter(({ id }) => first < id && id < last).length < last - first - 1;
}

function stepsOf(spans: readonly HistorySpan[], compare: Compare, generation: number): readonly Unlinked[] {
  try {
    return interleaved(
      spans.map((span) => ({ ...span, obsolete: false })),
      compare,
    );
  } catch (error) {
    // The positions of another kind of database cannot be read. The sequence then begins after them.
    if (generation < 0) return [];
    throw error;
  }
}

function interleaved(spans: readonly HistorySpan[], compare: Compare): readonly Unlinked[] {
  const tables = spans
    .flatMap((span): Unlinked[] => {
      const at = !isLogSpan(span) ? locationOf(span, spans) : undefined;
      return at === undefined ? [] : [{ span, isTable: true, start: at, end: at }];
    })
    .sort((a, b) => compare(a.start, b.start));
  const steps: Unlinked[] = [];
  for (const span of logSpans(spans, compare)) {
    let start = span.after;
    for (
      let [table] = tables;
      table !== undefined && compare(table.start, span.through) <= 0;
      [table] = tables
    ) {
      if (compare(start, table.start) < 0) {
        steps.push({ span, isTable: false, start, end: table.start });
        ({ start } = table);
      }
      steps.push(...tables.splice(0, 1));
    }
    steps.push({ span, isTable: false, start, end: span.through });
  }
  return [...steps, ...tables];
}

/**
 * The log position at which the rows of a snapshot or repair lie. An abandoned snapshot lies before the next span of
 * the log. A snapshot that is still being read has no position yet.
 */
function locationOf(span: HistorySpan, spans: readonly HistorySpan[]): Position | undefined {
  if (reachesLog(span)) return span.through;
  return unfinishedAt(span) ?? spans.find((next) => next.id > span.id && isLogSpan(next))?.after;
}
