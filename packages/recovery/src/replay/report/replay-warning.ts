import { pasteable, warning, type Logger } from '@strandline/core';
import type { ReplayRequest } from '../request/options.js';

/** A warning for both the log and the summary. A warning that needs no action has only its problem. */
export type ReplayWarning = {
  readonly problem: string;
  /** The key that its remedy names, so that the log can mask it. */
  readonly key?: string;
} & Partial<ReturnType<typeof warning>>;

/**
 * For the plan, so that the operator confirms the risk: `placed` without the later `paid` can leave an order unpaid.
 *
 * @param isInbox every event reaches an inbox that skips those which it has applied
 */
export function olderStateWarnings({ isLive, to, filter }: ReplayRequest, isInbox: boolean): ReplayWarning[] {
  if (!isLive || isInbox || (to === 'now' && filter.type === undefined)) return [];
  const remedy = 'If the handler keeps state, replay up to now, with all types.';
  return [
    {
      problem: "This replay can leave out a key's newest events, so that the key can end in an older state.",
      ...warning('REPLAY_INCOMPLETE', remedy),
    },
  ];
}

export function logWarning(log: Logger, { problem, ...fields }: ReplayWarning): void {
  log.warn(fields, problem);
}

export function textOf(found: ReplayWarning, pipeline: string): string {
  const { problem, remedy } = pasteable(found, pipeline);
  return remedy === undefined ? problem : `${problem} ${remedy}`;
}
