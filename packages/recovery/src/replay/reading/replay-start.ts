import type { LogReader, LogRelation, OffsetSeed, Position } from '@strandline/core';
import { earlierPosition, isLogPosition, isSameLog, precedesLog, relationTo } from '@strandline/delivery';
import type { Step } from '../../history/sequence.js';
import type { Timeline } from '../../history/timeline.js';
import { stretchesOf } from '../../coverage/divide.js';
import { tooEarlyError } from '../report/incomplete.js';
import { readThrough } from './log-slice.js';
import { keepLog } from './released-log.js';
import { isReadable } from './route.js';

/** Where a range begins. `isOrigin` is false if `earliest` is not the pipeline's first event, and true for any explicit start. */
export interface FirstPosition {
  readonly position: Position;
  readonly isOrigin: boolean;
  /** Says why events that belong to the range may lie before the position. */
  readonly doubt?: string;
}

const OLD_TIMES =
  'The events just before the start were recorded by version 0.6.0 or earlier, and the binlog no longer has them. That version recorded the ' +
  'start of a statement that commits by itself. If such an insert was running at the given time, its events are left out. To include them, ' +
  'choose a time before it began.';

/** The start of the history or of the log, whichever is older. */
export async function earliestOf(timeline: Timeline): Promise<FirstPosition> {
  const { request, state, notes, compare } = timeline;
  const oldest = await timeline.oldest(Date.now() - request.history.retention);
  const { earliest, identity } = state;
  if (earliest === null || !isLogPosition(oldest.position) || compare(earliest, oldest.position) >= 0)
    return oldest;
  const openLog = (after: Position): Promise<LogReader> =>
    request.source.reader({ ...request.opening, from: { after, identity } });
  // The log need only reach the stored entries, which the pin of an unfinished rebuild keeps past the retention.
  const { position: stored } = await timeline.oldest(0);
  const through = isLogPosition(stored) && compare(earliest, stored) < 0 ? stored : oldest.position;
  if (!(await isReadable({ step: null, after: earliest, through }, { openLog }))) return oldest;
  const { origin } = notes;
  const hasOrigin = origin !== undefined && isLogPosition(origin) && compare(earliest, origin) <= 0;
  return {
    position: earliest,
    isOrigin: oldest.isOrigin || (!timeline.mayHaveMoved && (state.isWhole === true || hasOrigin)),
  };
}

/** Translates a saved position into the timeline. Throws the source's error for a position of an unknown log. */
export async function timelinePosition(timeline: Timeline, saved: OffsetSeed): Promise<Position> {
  const { request, state, compare } = timeline;
  const { watermark: position, identity } = saved;
  if (!isLogPosition(position)) return position;
  const relation = await relationTo(request.source, request.opening, saved, state.identity);
  // A position that came without an identity is of the present log, or is refused.
  if (identity !== state.identity) {
    const step = await earlierStepOf(timeline, saved, relation);
    if (step !== undefined) return earlierPosition(step.span.id, position);
    if (relation.kind === 'forked' && compare(position, relation.at) > 0) return relation.at;
  }
  if (relation.kind === 'unrelated')
    await (await request.source.reader({ ...request.opening, from: { after: position, identity } })).close();
  return position;
}

/**
 * The step of an earlier generation that a saved position belongs to; undefined if there is none.
 *
 * A binlog that was reset uses the same positions again, so a bookmark's position can fit every generation. The time at
 * which the position was taken selects the generation that was current then.
 *
 * Asking the source is not enough, for two reasons. It cannot refute a position whose file is purged. And after a move
 * to another Galera node and back, it rightly confirms a position that the history has recorded two generations ago.
 */
async function earlierStepOf(
  { request, state, steps, compare }: Timeline,
  { watermark: position, identity }: OffsetSeed,
  relation: LogRelation,
): Promise<Step | undefined> {
  const takenAt = Date.parse(identity['takenAt'] ?? '') || Infinity;
  const begun = steps.filter(({ span }) => span.since === null || Date.parse(span.since) <= takenAt);
  const isUnrelated = relation.kind === 'unrelated';
  const generation = begun.findLast((step) => !isUnrelated || step.generation < 0)?.generation ?? 0;
  if (generation === 0) return undefined;
  // Without that time, as on Postgres, the identity selects the generation.
  const step = steps.findLast(
    (one) =>
      (takenAt === Infinity ? one.generation <= generation : one.generation === generation) &&
      !one.isTable &&
      isSameLog(one.span.identity, identity, 'any') &&
      compare(one.start, position) <= 0,
  );
  if (step === undefined || isUnrelated) return step;
  // The position may have been taken after the log had changed, but before the pipeline noticed. It then belongs to the
  // present log, and the source confirms the position but refutes the step's start. For that question, drop the fields
  // in which an owner records how far it has read, or the source would judge those instead.
  const ofLog = Object.entries(step.span.identity).filter(([field]) => field in state.identity);
  const start = { identity: Object.fromEntries(ofLog), watermark: step.start };
  const { kind } = await relationTo(request.source, request.opening, start, state.identity);
  return kind === 'unrelated' ? undefined : step;
}

/** The position before the first event that committed at a time or later. Throws `REPLAY_INCOMPLETE`. */
export async function positionAt(timeline: Timeline, time: string): Promise<FirstPosition> {
  const { request, steps, state, compare } = timeline;
  const isEarlier = earlierThan(time);
  const { after, beforeEntry, mayBeLate } = await timeline.find(time, isEarlier);
  const at = (position: Position): FirstPosition => ({ position, isOrigin: true });
  const inHistory = (position: Position): FirstPosition => ({
    ...at(position),
    ...(mayBeLate && { doubt: OLD_TIMES }),
  });
  const isFound = after !== null && after === beforeEntry;
  if (isFound && !mayBeLate) return inHistory(after);
  const [first] = steps;
  const origin = first?.span.since === null ? timeline.startOf(first) : null;
  const logPrecedes =
    origin !== null &&
    state.earliest !== null &&
    isLogPosition(origin) &&
    compare(state.earliest, origin) < 0;
  if (after === null && beforeEntry !== null && origin !== null && !logPrecedes) return at(origin);
  // Search the present log for the time, unless the time lies in an earlier generation.
  const log = [after, beforeEntry].some((known) => precedesLog(known ?? ''))
    ? null
    : await keepLog(request, { time });
  await log?.close();
  // A time before the log's first event may lie in an earlier log whose history has expired.
  const isBeforeLog = after === null && timeline.mayHaveMoved && log?.start === state.earliest;
  if (log !== null && log.mayLackEarlier !== true && !isBeforeLog)
    return at(isFound && compare(after, log.start) < 0 ? after : log.start);
  const start = after ?? origin;
  if (start === null) throw tooEarlyError(time, first?.span.since ?? null);
  return inHistory(await skipEarlier(timeline, start, isEarlier));
}

/** Continues in the log if the history ends before the time. A gap is left for the replay's own check to report. */
async function skipEarlier(
  timeline: Timeline,
  start: Position,
  isEarlier: (commitTime: string) => boolean,
): Promise<Position> {
  const [next] = stretchesOf(timeline, { after: start, until: timeline.state.head });
  if (next?.step !== null || next.after !== start || !timeline.isInLog(start)) return start;
  await using reader = await timeline.openLog(start, next.through);
  let position = start;
  for await (const { events, passed } of readThrough(reader, next.through)) {
    const index = events.findIndex(({ transaction }) => !isEarlier(transaction.commitTime));
    if (index >= 0) return events[index - 1]?.position ?? position;
    position = passed ?? events.at(-1)?.position ?? position;
  }
  return timeline.compare(position, next.through) < 0 ? position : next.through;
}

/** MySQL logs whole seconds, so its reader includes the whole second of the time. The history does the same. */
function earlierThan(time: string): (commitTime: string) => boolean {
  const second = `${time.slice(0, 19)}.000000Z`;
  return (commitTime) => commitTime < time && commitTime !== second;
}
