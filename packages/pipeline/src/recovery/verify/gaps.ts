import type { Position } from '@strandline/core';
import { gapName, type Doubt, type GapNote } from '../../delivery/history/notes.js';
import { hasExpired, planOf } from '../../delivery/history/spans.js';
import type { Timeline } from '../../delivery/history/timeline.js';
import type { BaselineList } from '../repair/baseline.js';
import { repairOf } from '../../support/position.js';
import { decodeProgress } from '../../support/progress.js';

/** A gap behind the saved offset, whose rows no repair has looked for. */
export interface OpenGap {
  readonly name: string;
  /** The first span after it. 0 if entries that followed it have expired. */
  readonly span: number;
  /** Set if it ends at the saved offset, where no span has begun yet. */
  readonly endsAt?: Position;
  readonly isAccepted: boolean;
  /** A snapshot has followed it, or a repair that a newer gap interrupted. No event can have overtaken a row of its key. */
  readonly isCovered: boolean;
  /** The existing rows were recorded again afterwards, which hides those of the gap. */
  readonly isHidden: boolean;
}

/**
 * The gaps of the timeline, and those whose spans have expired.
 *
 * @param watermark where a start would resume. Unless the log has a gap there, a repair that it is in will still deliver its rows.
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
      (note?.state === 'repaired' && (repair !== null || isAhead)) || (span > 0 && span <= lastSnapshot),
    isHidden: note?.state === 'open' && note.at <= scannedAt,
  });
  const { gaps } = notes;
  const found: OpenGap[] = [];
  const recorded = new Set<string>();
  for (const step of steps) {
    const { span, followsGap, generation, start } = step;
    const name = gapName(span);
    if (hasExpired(span) || recorded.has(name) || step === steps[0]) continue;
    recorded.add(name);
    const note = gaps.get(name);
    // The offset was moved back, and the log will fill the gap. If it is lost, the next repair replaces an unfinished one.
    const isAhead = generation === 0 && compare(start, repair?.log ?? watermark) > 0;
    if (isAhead && !(hasGap && note?.state === 'repaired')) continue;
    // Version 0.2.0 left no note, but recorded the existing rows again after running without a history.
    const wasDelivered =
      note === undefined
        ? Date.parse(span.since ?? '') <= Date.parse(scannedAt)
        : note.state === 'unrecorded';
    const isRepairing = !hasGap && note !== undefined && note.plan === repair?.plan;
    const isDoubtful = note !== undefined && note.doubts.length > 0;
    if (followsGap && !wasDelivered && !isDoubtful && !timeline.isRepaired(step) && !isRepairing)
      found.push(open(name, span.id, note, isAhead));
  }
  const endsAt = movedPastHistory(timeline);
  if (endsAt !== null) {
    const name = String(timeline.nextSpan);
    const note = notes.gap(name, endsAt);
    // A repair with rows moves the offset, so one that is noted here was abandoned before that.
    if (note?.state !== 'repaired' || note.plan !== null)
      found.push({ ...open(name, Infinity, note), endsAt });
    recorded.add(name);
  }
  for (const [name, note] of gaps)
    if (note.state === 'open' && !recorded.has(name)) found.push(open(name, 0, note));
  return found;
}

/** The doubts that repairs have left, and that no operator has accepted. */
export function notedDoubts(gaps: ReadonlyMap<string, GapNote>): readonly Doubt[] {
  return [...gaps.values()].flatMap(({ doubts, isAccepted }) => (isAccepted ? [] : doubts));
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
