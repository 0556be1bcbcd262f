import type { Position } from '@strandline/core';
import { decodePosition, earlierPosition, isLogPosition, recordedPosition } from '@strandline/delivery';
import type { Step } from '../history/sequence.js';
import { notRecorded, type Stretch } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import { planOf } from '../history/spans.js';
import { stateOf } from './gaps.js';

export interface Range {
  readonly after: Position;
  readonly until: Position;
  /** If the range was given by times, ISO 8601: a snapshot or repair belongs to it only if it began in between. */
  readonly since?: string | null | undefined;
  readonly before?: string | null | undefined;
}

/** A position in the log of one generation. */
interface Point {
  readonly generation: number;
  readonly position: Position;
}

/**
 * Divides a range into stretches, in the order of delivery. A stretch that the history has names its step, and one that
 * the history lacks has `step: null`.
 *
 * Suppose that the history has the log from position 10 to 20 and from 30 to 40. The range from 15 to 35 then has three
 * stretches: 15 to 20, 20 to 30 without a step, and 30 to 35. If a repair within the range has made up for the gap, the
 * repair's rows take the place of the second stretch.
 */
export function stretchesOf(timeline: Timeline, range: Range): readonly Stretch[] {
  const order = (a: Point, b: Point): number =>
    a.generation - b.generation || timeline.compare(a.position, b.position);
  const { point: from, table } = locate(timeline, range.after);
  const { point: to } = locate(timeline, range.until);
  const steps = timeline.steps.slice(table && timeline.steps.indexOf(table)).filter((step) => {
    const { generation, span } = step;
    const start = { generation, position: step.start };
    if (step === table) return true;
    if (!step.isTable) return order({ generation, position: step.end }, from) >= 0 && order(start, to) <= 0;
    const began = span.since ?? '';
    if ((began !== '' && began < (range.since ?? '')) || began > (range.before ?? began)) return false;
    // A snapshot at the very start of the range has been delivered by that position, so it is left out. A repair there
    // is included, because a repair begins at the saved offset and its rows follow that position.
    return order(start, from) >= (planOf(span) === null ? 1 : 0) && order(start, to) <= 0;
  });
  const stretches: Stretch[] = [];
  let [reached, after] = [from, table === undefined ? range.after : logPositionOf(table, table.end)];
  for (const step of steps) {
    const { generation } = step;
    const start = { generation, position: step.start };
    const startText = logPositionOf(step, step.start);
    if (order(reached, start) < 0) {
      if (!isBridged(timeline, step, steps)) stretches.push({ step: null, after, through: startText });
      [reached, after] = [start, startText];
    }
    if (step.isTable) {
      stretches.push({ step, after: step === table ? range.after : timeline.startOf(step), through: after });
      continue;
    }
    const end = { generation, position: step.end };
    const through = order(end, to) < 0 ? end : to;
    if (order(reached, through) >= 0) continue;
    const stretch = { step, after, through: timeline.positionIn(step, through.position) };
    stretches.push(stretch);
    [reached, after] = [through, stretch.through];
  }
  return order(reached, to) < 0 ? [...stretches, { step: null, after, through: range.until }] : stretches;
}

/**
 * Whether a repair `among` the range's steps has made up for the gap before `step`. The step that directly follows the
 * gap is looked up in the whole timeline, because it can be outside the range: it may be a repair that began before the
 * range's first time.
 */
function isBridged(timeline: Timeline, step: Step, among: readonly Step[]): boolean {
  const isAt = ({ generation, start }: Step): boolean =>
    generation === step.generation && start === step.start;
  const follower = timeline.steps
    .slice(0, timeline.steps.indexOf(step) + 1)
    .findLast(({ followsGap }) => followsGap);
  return (
    follower !== undefined &&
    isAt(follower) &&
    !follower.followsExpired &&
    // Two steps begin at the end of the gap if a span was begun there and a repair was planned later. The repair comes
    // first in the timeline, but its doubts are in the gap note of that span, so both steps are checked.
    !timeline.steps.some(
      (other) => isAt(other) && ['doubtful', 'unrecorded'].includes(stateOf(timeline, other)),
    ) &&
    stateOf(timeline, follower, among) === 'repaired'
  );
}

function logPositionOf({ generation, span }: Step, position: Position): Position {
  return generation === 0 ? position : earlierPosition(span.id, position);
}

function locate({ steps }: Timeline, text: Position): { readonly point: Point; readonly table?: Step } {
  const at = decodePosition(text);
  if (at.kind === 'log') return { point: { generation: 0, position: text } };
  const earlier = at.kind === 'earlier log' ? at.recorded : null;
  const plan = at.kind === 'repair' ? at.plan : null;
  const step = steps.find(({ span, generation, isTable }) =>
    earlier === null ? generation === 0 && isTable && planOf(span) === plan : span.id === earlier.span,
  );
  if (step === undefined) throw notRecorded(text);
  const { generation } = step;
  if (isLogPosition(recordedPosition(text)))
    return { point: { generation, position: recordedPosition(text) } };
  return { point: { generation, position: step.start }, table: step };
}
