import type { Group } from '@strandline/core';
import { SLOW_CALL, type GroupCall } from '../engine/group-troubles.js';
import type { SessionView } from '../session/view.js';

/** Seconds without a slot after which a group starves. */
export const STARVES_AFTER = 10;

/**
 * The groups that are not in trouble and get no slot, or no connection of an inbox's pool, because other groups hold them with calls that
 * fail or do not end. A long round of quick, successful calls is only a backlog, which has problem codes of its own.
 */
export function starvingGroups({ executor, dispatcher }: SessionView): Group[] {
  const { groups, slots, holds } = executor;
  if (groups === null || holds.paused) return [];
  const lanes = (['live', 'stored'] as const).filter((lane) => !slots.hasFree(lane));
  const withoutSlot = lanes.flatMap((lane) =>
    [...groups[lane].groups()].filter(
      (group) =>
        group.trouble === null && group.running === 0 && groups.seconds - group[lane].since > STARVES_AFTER,
    ),
  );
  const calls = [...dispatcher.inFlight.calls()].flatMap(({ context }) => context.inGroup ?? []);
  const working = calls.filter(({ isQueued }) => isQueued !== true);
  const served = new Set(working.map(({ group }) => group));
  const withoutConnection = calls
    .filter(
      ({ group, beganAt }) =>
        group.trouble === null && !served.has(group) && groups.seconds - beganAt > STARVES_AFTER,
    )
    .map(({ group }) => group);
  const blocks = ({ group, beganAt }: GroupCall): boolean =>
    group.trouble !== null || groups.seconds - beganAt >= SLOW_CALL;
  if (working.some(blocks)) return [...new Set([...withoutSlot, ...withoutConnection])];
  // Calls that wait for a connection hold only slots.
  return calls.some(blocks) ? [...new Set(withoutSlot)] : [];
}

/** Whether nothing can run or be read, and overflow cannot change that. Any group may then starve unseen, in the log. */
export function isLogBlocked({ executor, backpressure, deadLetters }: SessionView): boolean {
  const isFull = backpressure.reason === 'window' || backpressure.reason === 'key';
  if (!isFull || deadLetters?.canOverflow === true) return false;
  return [...(executor.groups?.values() ?? [])].every(
    ({ running, failures }) => running === 0 || failures > 0,
  );
}
