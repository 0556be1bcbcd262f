import type { Position } from '@strandline/core';
import { decodeProgress, repairOf } from '@strandline/delivery';
import { gapName, type Doubt, type GapNote } from '../history/notes.js';
import { beforeExpiry, hasExpired, planOf, reachesLog } from '../history/spans.js';
import type { Step } from '../history/sequence.js';
import type { Timeline } from '../history/timeline.js';
import type { BaselineList } from '../repair/baseline.js';

/**
 * A gap is a part of the log that the history lacks. This file decides what may be claimed about its events. The span that follows it
 * names it, and a `GapNote` records what was done about it. The note outlasts the span, so that a possible loss is still reported when
 * the history has expired.
 *
 * ```
 *  offset moved past it ──► open ──► planned ──► repaired
 *  log lost ─────────────────────────►  │
 *                                       └──────► doubtful
 *  owner without a history ──► unrecorded
 * ```
 *
 * - `open`: nobody has looked for its rows. The next owner notes it when it begins a span away from the last one.
 * - `planned`: a repair has listed its missing rows, and they are not all recorded yet. The plan may also have been abandoned.
 * - `repaired`: that repair's span is finished, or no row was missing.
 * - `doubtful`: a repair has found that the table may lack some of its events. That is final. An operator's acceptance quiets
 *   `verify`, but a replay still cannot have those events.
 * - `unrecorded`: its events were delivered, and cannot be replayed. Until a baseline hides its rows, a repair treats it as open.
 *
 * The invariant is that a gap is `repaired` only while the history has its rows. The note cannot say that: it is written before they are
 * delivered, and says only `compared`. For example, span 1 ends at event 2, an operator skips 3 and 4, and span 2 begins after them. The
 * gap "2" is open. A repair lists both rows and notes its plan, so the gap is planned. If the repair crashes, it stays so, and `verify`
 * looks into it again. It is repaired once span 3, that of the plan, reaches the log.
 */
export type GapState = 'open' | 'planned' | 'repaired' | 'doubtful' | 'unrecorded';

/**
 * The state of the gap before a step.
 *
 * @param among the steps in which the repair must lie. A replay of a range without that repair lacks the gap's events.
 */
export function stateOf(timeline: Timeline, step: Step, among: readonly Step[] = timeline.steps): GapState {
  const { span } = step;
  const note = timeline.notes.gaps.get(gapName(span));
  if (note !== undefined && note.doubts.length > 0) return 'doubtful';
  const isRepair = planOf(span) !== null;
  // Version 0.2.0 noted nothing. Without payloads, a replay finds out by itself if the outbox deletes its rows.
  const noted = note?.state ?? (isRepair && !timeline.request.history.payloads ? 'compared' : 'open');
  // An owner without a history may have delivered the first rows of the repair.
  if (noted === 'unrecorded' || (repairOf(beforeExpiry(span).after)?.row ?? 0) > 0) return 'unrecorded';
  const finished = among.filter((other) => other.isTable && reachesLog(other.span));
  const atEnd = finished.filter(
    (other) => other.span.id >= span.id && other.generation === step.generation && other.start === step.start,
  );
  if (noted === 'open') {
    // A repair's span has no note if the SQL store was restored just as that repair began. Its gap is repaired if a
    // later repair at the same position has finished.
    const replaces = (other: Step): boolean =>
      other.span.id > span.id && stateOf(timeline, other, among) === 'repaired';
    return isRepair && atEnd.some(replaces) ? 'repaired' : 'open';
  }
  if (hasExpired(span)) return 'planned';
  if (note?.plan === null || finished.some((other) => planOf(other.span) === note?.plan)) return 'repaired';
  // The note names the plan that was made last, which may never have run: a second process can rewrite the note, and then find
  // that the first has moved the offset. A repair that has finished at the end of the gap has its rows too.
  return atEnd.some((other) => planOf(other.span) !== null) ? 'repaired' : 'planned';
}

/** A gap behind the saved offset, whose rows no repair has looked for. */
export interface OpenGap {
  readonly name: string;
  /**
   * The id of the oldest span after the gap. If the offset has gone back, that need not be the span which directly
   * follows the gap. 0 if entries that followed the gap have expired.
   */
  readonly span: number;
  /** Set if the gap ends at the saved offset, where no span has begun yet. */
  readonly endsAt?: Position;
  readonly isAccepted: boolean;
  /**
   * No event can have overtaken a row of this gap, so repairing it reorders nothing. Either a new start snapshot has delivered the
   * table since, or the pipeline has got no further than the gap's own repair, which a newer gap has interrupted.
   */
  readonly isCovered: boolean;
  /** A baseline was taken after the gap, so the gap's rows look like rows that predate the history. */
  readonly isHidden: boolean;
}

/**
 * The gaps whose rows `verify` must check: those of the timeline, and those whose spans have expired.
 *
 * @param watermark where a start would resume. If it lies in a repair, that repair will still deliver its rows, unless
 *   `hasGap` is set.
 * @param hasGap whether the log fails to continue at the watermark
 */
export function openGaps(
  timeline: Timeline,
  baseline: readonly BaselineList[],
  watermark: Position,
  hasGap: boolean,
): readonly OpenGap[] {
  const { steps, notes, compare } = timeline;
  const scannedAt =
    baseline
      .flatMap(({ scope, takenAt }) => (scope === 'all' ? (takenAt ?? []) : []))
      .toSorted()
      .at(-1) ?? '';
  const repair = repairOf(watermark);
  const lastSnapshot = steps.findLast(({ isTable, span }) => isTable && planOf(span) === null)?.span.id ?? 0;
  const open = (name: string, span: number, note: GapNote | undefined, isAhead = false): OpenGap => ({
    name,
    span,
    isAccepted: note?.isAccepted === true,
    isCovered:
      (note?.state === 'compared' && (repair !== null || isAhead)) || (span > 0 && span <= lastSnapshot),
    isHidden: note !== undefined && note.at <= scannedAt,
  });
  const { gaps } = notes;
  const found: OpenGap[] = [];
  const recorded = new Set<string>();
  for (const [index, step] of steps.entries()) {
    const { span, followsGap, generation, start } = step;
    const name = gapName(span);
    if (hasExpired(span) || recorded.has(name) || step === steps[0]) continue;
    recorded.add(name);
    const note = gaps.get(name);
    const state = stateOf(timeline, step);
    // A start that notes an unrecorded gap can fail before it takes the baseline, as when the store is restored during
    // that start. If the log is lost next, no baseline ever hides the gap's rows, and the repair delivers them.
    const isUnscanned = hasGap && state === 'unrecorded' && (note?.at ?? '') > scannedAt;
    // A gap ahead of the watermark needs no repair: the offset was moved back, and the log will fill the gap. If that
    // log is lost, the gap counts again.
    const isAhead = generation === 0 && compare(start, repair?.log ?? watermark) > 0;
    if (isAhead && !hasGap) continue;
    // Version 0.2.0 left no note, but recorded the existing rows again after running without a history.
    const wasDelivered = note === undefined && Date.parse(span.since ?? '') <= Date.parse(scannedAt);
    const isRepairing = !hasGap && note !== undefined && note.plan === repair?.plan;
    const isOpen = state === 'open' || state === 'planned' || isUnscanned;
    if (followsGap && isOpen && !wasDelivered && !isRepairing)
      found.push({ ...open(name, span.id, note, isAhead), span: oldestSpan(steps.slice(index)) });
  }
  const endsAt = movedPastHistory(timeline);
  if (endsAt !== null) {
    const name = String(timeline.nextSpan);
    const note = notes.gap(name, endsAt);
    // A repair that has a plan moves the offset. The offset is still here, so a plan in this note was abandoned.
    if (note?.state !== 'compared' || note.plan !== null)
      found.push({ ...open(name, Infinity, note), endsAt });
    recorded.add(name);
  }
  for (const [name, note] of gaps)
    if (note.state === 'open' && !recorded.has(name)) found.push(open(name, 0, note));
  return found;
}

export function distinct(doubts: readonly Doubt[]): readonly Doubt[] {
  return [...new Map(doubts.map((doubt) => [doubt.code, doubt])).values()];
}

/** The watermark, if an operator has set it beyond the history and no owner has started there yet. */
function movedPastHistory({ offset, steps, compare }: Timeline): Position | null {
  const last = steps.at(-1);
  if (offset === null || last === undefined) return null;
  const { at, isCommitted } = decodeProgress(offset);
  if (isCommitted || at.kind !== 'log') return null;
  return last.generation < 0 || compare(offset.watermark, last.end) > 0 ? offset.watermark : null;
}

function oldestSpan(steps: readonly Step[]): number {
  return Math.min(...steps.map(({ span }) => span.id));
}
