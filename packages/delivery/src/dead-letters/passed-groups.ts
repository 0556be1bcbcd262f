import type { Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { waitsForGroup } from './slow-keys.js';

/** Seconds. A call may begin just before, and take a webhook's 30 s to time out. The log is then still released within a minute. */
const LONGEST_WAIT = 20;

/**
 * The live keys that wait for their group while other groups flow. However few their events are, they hold back the watermark,
 * and with it the log of the whole server.
 *
 * The wait is measured up to the latest success of another group, and not up to now. So it stops growing when an outage of all
 * groups begins, and that backlog stays in the log.
 *
 * For a failing group it counts from the first failure, so that its new events follow the old ones at once. The next owner knows
 * nothing of that group, and would give a slot to each event that it finds in the log.
 */
export function passedKeys({ executor: { groups, strands }, gate }: SessionContext): Strand[] {
  const troubles = gate.groups?.troubles;
  if (groups === null || troubles === undefined) return [];
  const isPassed = (member: Strand['head']['member'] | null): boolean => {
    if (member === null || member === undefined) return false;
    const { group, readAt } = member;
    if (!group.isLimited && group.failures === 0) return false;
    const flowedAt = troubles.othersFlowedAt(group);
    // One bad key in a group that keeps succeeding stays in memory, as it does without groups.
    const since = Math.min(
      group.isLimited ? readAt : Infinity,
      group.failures > 0 ? group.failingSince : Infinity,
    );
    return flowedAt >= readAt && flowedAt - since >= LONGEST_WAIT;
  };
  if (![...groups.values()].some(({ unsettled }) => isPassed(unsettled.oldest))) return [];
  return strands.filter(
    (strand) => (strand.state === 'backoff' || waitsForGroup(strand)) && isPassed(strand.head.member),
  );
}
