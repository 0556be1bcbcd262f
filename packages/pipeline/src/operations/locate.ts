import {
  advise,
  strandline,
  type LogReaderRequest,
  type LogState,
  type Position,
  type RemedyLike,
  type SourceIdentity,
} from '@strandline/core';
import { PipelineError, repairOf, type OperationsContext } from '@strandline/delivery';
import { checkTarget, requireTime, resolveTarget, TIME_EXAMPLES, type LogTarget } from '@strandline/recovery';

export interface LocatedPosition {
  readonly position: Position;
  readonly identity: SourceIdentity;
  /** Set for the position of a time, or of a bookmark at one, if events that committed later may precede it. */
  readonly timeWarning?: string | undefined;
}

const MAY_LACK = 'The log may lack events that committed after the given time, and those would be skipped.';

export function inspect({ source, ...context }: OperationsContext): Promise<LogState> {
  return source.inspect(opening(context));
}

/**
 * Resolves a target to a position from which the log can be read. Throws `PIPELINE_POSITION`, `REPLAY_BOOKMARK`, and
 * the source's error for a position of another log.
 */
export async function locate(
  target: LogTarget | 'earliest' | 'now',
  state: LogState,
  context: OperationsContext,
): Promise<LocatedPosition> {
  if (target === 'now') return { position: state.head, identity: state.identity };
  if (target === 'earliest') return { position: earliest(state), identity: state.identity };
  const found = await resolveTarget(target, context);
  if ('time' in found) return atTime(found.time, state, context);
  const { position, identity = state.identity, timeWarning } = found;
  await mustBeReachable({ position, identity }, state, context);
  return { position, identity, timeWarning };
}

/** A position of the present log in the form to save. */
export async function stamped(
  { position, identity, timeWarning }: LocatedPosition,
  state: LogState,
): Promise<LocatedPosition> {
  const { takenAt: _takenAt, ...ofLog } = identity;
  return { position: (await state.stamp?.(position)) ?? position, identity: ofLog, timeWarning };
}

/** Throws `PIPELINE_POSITION`, and the source's error for a position of another log. */
export async function mustBeReachable(
  target: LocatedPosition,
  state: LogState,
  context: OperationsContext,
): Promise<void> {
  await checkTarget(target, state, context, opening(context));
  const { position } = target;
  if (state.compare(position, state.head) > 0)
    throw unreachable(
      position,
      `is past the end of the log (${state.head})`,
      'Events committed up to that position would be skipped. Correct the position.',
    );
  if (state.compare(position, earliest(state)) < 0)
    throw unreachable(
      position,
      `is no longer in the log, which now begins after ${earliest(state)}`,
      'Choose a later position, or earliest.',
    );
}

/** Before the first transaction that committed at the time or later. */
async function atTime(text: string, state: LogState, context: OperationsContext): Promise<LocatedPosition> {
  const time = requireTime(text);
  if ('problem' in time)
    throw new PipelineError(
      'PIPELINE_POSITION',
      `${JSON.stringify(text)} ${time.problem}.`,
      `Use a time such as ${TIME_EXAMPLES}.`,
    );
  const reader = await context.source.reader({ ...opening(context), from: { time: time.instant } });
  await reader.close();
  const timeWarning = reader.mayLackEarlier === true ? MAY_LACK : state.timeWarning;
  return { position: reader.start, identity: reader.identity, timeWarning };
}

function earliest({ earliest: position, head }: LogState): Position {
  if (position !== null) return position;
  throw unreachable(
    head,
    'is the end of the log, and no earlier position can be read',
    advise`Run ${strandline('doctor')} to check the server.`,
  );
}

function opening({ name, signal, log }: Omit<OperationsContext, 'source'>): Omit<LogReaderRequest, 'from'> {
  return { pipeline: name, signal, log };
}

function unreachable(position: Position, problem: string, remedy: RemedyLike): Error {
  return new PipelineError('PIPELINE_POSITION', `The position ${position} ${problem}.`, remedy, { position });
}

/** Null if the log cannot compare the positions, as when one belongs to another log or to a snapshot. */
export function tryCompare(state: LogState, a: Position, b: Position): number | null {
  try {
    return state.compare(a, b);
  } catch {
    return null;
  }
}

/** The log between a position and its end. */
export interface Reach {
  /** Bytes from the position to the end; null if unknown. */
  readonly bytes: number | null;
  /** Whether the log still has everything after the position; null if unknown. */
  readonly reachable: boolean | null;
}

export const UNKNOWN: Reach = { bytes: null, reachable: null };

export function reachOf(given: Position, state: LogState, earliest: Position | null = state.earliest): Reach {
  const position = repairOf(given)?.log ?? given;
  const fromHead = tryCompare(state, position, state.head);
  if (fromHead === null) return UNKNOWN;
  const fromEarliest = earliest === null ? -1 : tryCompare(state, position, earliest);
  const reachable = fromEarliest === null ? null : fromEarliest >= 0 && fromHead <= 0;
  return { bytes: state.bytesBehind(position), reachable };
}
