import type { LogState, Offset } from '@strandline/core';
import { isLogPosition, PipelineError, recordedPosition, type PipelineConfig } from '@strandline/delivery';
import type { LogEnd } from './log-slice.js';
import type { ReplayRequest } from '../request/options.js';
import { storedMode, withoutRange, type ReplayRange } from '../request/range.js';
import type { RecordedLog } from './recorded-log.js';
import { timelinePosition } from './replay-start.js';
import { resolveTarget, targetText, type ResolvedTarget } from '../request/targets.js';

/** The range of a request, with its bookmarks resolved. */
interface RequestedRange {
  readonly from: ResolvedTarget | 'earliest';
  readonly to: ResolvedTarget | 'now';
  /** A canonical form, equal for equal requests. */
  readonly text: string;
}

export async function resolveRange(request: ReplayRequest, config: PipelineConfig): Promise<RequestedRange> {
  const from = request.from === 'earliest' ? request.from : await resolveTarget(request.from, config);
  const to = request.to === 'now' ? request.to : await resolveTarget(request.to, config);
  const { filter, handlerName } = request;
  const text = JSON.stringify({
    from: targetText(from),
    to: targetText(to),
    ...filter,
    ...(request.fromTable && { fromTable: true }),
    ...(handlerName === '' ? {} : { handler: handlerName }),
    // Keep a rebuild from resuming a plain replay of 0.7.0 with the same range, which the same config could also start.
    // The destination would see the rebuild's run id for the first time in the middle of a key, clear the key, and get
    // only the remaining events.
    ...(request.isClearedRemotely === true && { rebuild: true }),
    // Neither a rebuild nor a process of 0.7.0 may resume a replay. That release would clear, or apply an inbox's effects again.
    ...(storedMode(request) === 'replay' && { replay: true }),
  });
  return { from, to, text };
}

/** Fixes the range to that of an earlier attempt, because a relative time would mean another instant by now. */
export function withSameInstants(
  { from, to, text }: RequestedRange,
  { after, before }: ReplayRange,
  { identity }: Offset,
): RequestedRange {
  return {
    from: from === 'earliest' ? from : { position: after, identity: withoutRange(identity) },
    to: before === null ? to : { time: before },
    text,
  };
}

/** Where a new replay ends. A gap or a deleted row after an end time does not matter. Throws `REPLAY_RANGE`. */
export async function endOf(
  { from, to }: RequestedRange,
  state: LogState,
  recorded: RecordedLog | null,
): Promise<LogEnd> {
  if (to === 'now') return { until: state.head, before: null };
  if ('time' in to) {
    if (typeof from === 'object' && 'time' in from && from.time > to.time)
      throw invalidRange(`The replay would begin at ${from.time}, after its end at ${to.time}.`);
    return { until: (await recorded?.timeline.find(to.time))?.beforeEntry ?? state.head, before: to.time };
  }
  const { position, identity = state.identity } = to;
  if (recorded !== null && !isLogPosition(recordedPosition(position)))
    throw invalidRange(`A replay cannot end at ${position}, inside a snapshot.`);
  const until =
    recorded === null || (to.identity === undefined && state.compare(position, state.head) > 0)
      ? position
      : await timelinePosition(recorded.timeline, { identity, watermark: position });
  if (state.compare(until, state.head) > 0)
    throw invalidRange(`${until} is past the end of the log (${state.head}).`);
  return { until, before: null };
}

export function invalidRange(problem: string): PipelineError {
  return new PipelineError('REPLAY_RANGE', problem, 'Correct from and to (--from, --to).');
}
