import type { HistoryEntry, HistoryRead, Position } from '@strandline/core';
import { storedAs } from '../../config/config.js';
import { PipelineError } from '../../support/errors.js';
import { decodePosition, earlierPosition, isLogPosition, recordedPosition } from '../../support/position.js';
import type { Step } from './sequence.js';
import { entriesBetween, planOf } from './spans.js';
import type { Timeline } from './timeline.js';

/** Consecutive events of a range. Positions are those of `Timeline.positionIn`. */
export interface Stretch {
  /** Null for a part that the history lacks. */
  readonly step: Step | null;
  /** Exclusive. */
  readonly after: Position;
  /** Inclusive. Rows of the table run to the end of their step. */
  readonly through: Position;
}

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

/** Divides a range into the parts that the history has and those that it lacks. A repaired gap is neither. */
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
    // A position that follows a snapshot also precedes a repair there, because a repair begins at the saved offset.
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
    stretches.push({ step, after, through: timeline.positionIn(step, through.position) });
    [reached, after] = [through, timeline.positionIn(step, through.position)];
  }
  return order(reached, to) < 0 ? [...stretches, { step: null, after, through: range.until }] : stretches;
}

/** The entries of a stretch in pages, with their recorded positions. */
export async function* entriesOf(
  timeline: Timeline,
  stretch: Stretch,
  { keys, content }: { readonly keys?: ReadonlySet<string> | undefined; readonly content: boolean },
): AsyncGenerator<readonly HistoryEntry[]> {
  for await (const page of pagesOf(timeline, stretch, { keys: keys && [...keys], content })) {
    const entries = keys === undefined ? page : page.filter(({ key }) => keys.has(key));
    if (entries.length > 0) yield entries;
  }
}

/** They may have entries of other keys too. */
async function* pagesOf(
  { request, compare }: Timeline,
  { step, ...range }: Stretch,
  read: Pick<HistoryRead, 'keys' | 'content'>,
): AsyncGenerator<readonly HistoryEntry[]> {
  if (step === null) return;
  const [store, name, span] = [request.history.store, storedAs(request), step.span.id];
  const [after, through] = [recordedPosition(range.after), recordedPosition(range.through)];
  if (!step.isTable) {
    yield* entriesBetween(store, name, { ...read, span, after, through }, compare);
    return;
  }
  // Only the span orders table rows, and the row after which the stretch begins may belong to another key.
  let hasBegun = after === step.span.after;
  for await (const page of store.read(name, {
    span,
    content: read.content,
    keys: hasBegun ? read.keys : undefined,
  })) {
    const from: number = hasBegun ? 0 : page.findIndex(({ position }) => position === after) + 1;
    hasBegun ||= from > 0;
    if (hasBegun) yield page.slice(from);
  }
  if (!hasBegun) throw notRecorded(range.after);
}

/** The step that follows a gap may itself be outside the range, as a repair that began before its first time is. */
function isBridged(timeline: Timeline, step: Step, among: readonly Step[]): boolean {
  const follower = timeline.steps
    .slice(0, timeline.steps.indexOf(step) + 1)
    .findLast(({ followsGap }) => followsGap);
  return (
    follower?.generation === step.generation &&
    follower.start === step.start &&
    !follower.followsExpired &&
    timeline.isRepaired(follower, among)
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

function notRecorded(position: Position): Error {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The history has no row at ${position}.`,
    'Replay from earliest, with --restart if it was interrupted.',
  );
}
