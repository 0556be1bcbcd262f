import { wholeError, type Group, type ShortError } from '@strandline/core';
import type { SessionView } from '../session/view.js';
import { canonicalKey } from '../support/short-key.js';
import { TopN } from '../support/top-n.js';
import { isLogBlocked, starvingGroups } from './starving-groups.js';

/** The groups that are listed for each reason: failing, the largest backlog, and the oldest event. */
const LISTED_GROUPS = 5;

export interface GroupStatus {
  /** Empty for the events that name no group. A long name is abbreviated. */
  readonly group: string;
  /**
   * `outage`: its circuit breaker is open. `throttled`: the destination has asked it to wait. `limited`: its keys wait for
   * `groups.concurrency`, `groups.rateLimit` or the slots that failing groups share. Otherwise `active`.
   */
  readonly state: 'active' | 'limited' | 'throttled' | 'outage';
  /** Its unsettled events in the window. */
  readonly events: number;
  /** About how many more wait for their turn in the dead-letter table. All of a key's count for the group of its first; those of parked keys do not count. */
  readonly storedEvents: number;
  /** Its handler calls that have not ended. */
  readonly running: number;
  /** The commit time of its oldest event in either place, ISO 8601 UTC. */
  readonly oldestCommit: string;
  /** The latest error during its outage, or while its calls time out; otherwise null. */
  readonly error: ShortError | null;
  /** Until when the destination has asked it to wait, ISO 8601 UTC; otherwise null. */
  readonly throttledUntil: string | null;
}

export interface GroupsStatus {
  /** The groups that have a backlog, and those among them in the states `outage` and `throttled`. */
  readonly active: number;
  readonly failing: number;
  readonly throttled: number;
  /** The groups whose calls time out, but for too few keys to open their circuit breakers. Absent if there are none. */
  readonly hanging?: number | undefined;
  /** The healthy groups that have had no slot or connection for 10 seconds, because of other groups' calls. Absent if there are none. */
  readonly starving?: number | undefined;
  /** Present while failing or throttled groups fill the window and cannot overflow. */
  readonly blocksLog?: true | undefined;
  /** Up to five each of those that fail or else are throttled, have the largest backlog, and have the oldest event. The largest backlog is first. */
  readonly listed: readonly GroupStatus[];
}

interface Backlog {
  readonly name: string;
  readonly group: Group | undefined;
  storedEvents: number;
  /** The oldest commit time among those. */
  storedSince: string | null;
}

/** Empty without the option `groups`, to be spread into a status. Groups whose events are still in the log are unknown. */
export function groupsOf(session: SessionView | null): { readonly groups?: GroupsStatus } {
  const groups = session?.executor.groups ?? null;
  if (session === null || groups === null) return {};
  const backlogs = new Map<string, Backlog>();
  const backlogOf = (name: string, group = groups.get(name)): Backlog => {
    const backlog = backlogs.get(name) ?? { name, group, storedEvents: 0, storedSince: null };
    backlogs.set(name, backlog);
    return backlog;
  };
  for (const group of groups.values()) if (group.unsettled.size > 0) backlogOf(group.name, group);
  for (const [, head, letters] of session.deadLetters?.releasedHeads() ?? []) {
    if (head?.group === undefined) continue;
    const { group, commitTime } = head;
    const backlog = backlogOf(group);
    backlog.storedEvents += Math.max(1, letters);
    if (backlog.storedSince === null || commitTime < backlog.storedSince) backlog.storedSince = commitTime;
  }
  const all = [...backlogs.values()];
  const failing = all.filter(({ group }) => (group?.probe ?? null) !== null);
  const throttled = all.filter(({ group }) => group?.probe === null && isThrottled(group, session));
  const hanging = all.filter(({ group }) => group?.probe === null && group.trouble === 'hanging');
  const waiting = [failing, hanging, throttled].flatMap((some) => top(some, sizeOf)).slice(0, LISTED_GROUPS);
  // An event makes its commit time on demand, which is too slow for thousands of groups.
  const firstRead = top(all, ({ group }) => -(group?.unsettled.oldest?.ordinal ?? Infinity));
  const candidates = new Set([...firstRead, ...all.filter(({ storedEvents }) => storedEvents > 0)]);
  const oldest = top([...candidates], (backlog) => -Date.parse(oldestCommitOf(backlog)));
  const listed = [...new Set([...waiting, ...top(all, sizeOf), ...oldest])]
    .sort((a, b) => sizeOf(b) - sizeOf(a))
    .map((backlog) => statusOf(backlog, session, Math.min(LISTED_GROUPS, failing.length + hanging.length)));
  const starving = starvingGroups(session).length;
  return {
    groups: {
      active: all.length,
      failing: failing.length,
      throttled: throttled.length,
      ...(hanging.length > 0 && { hanging: hanging.length }),
      ...(starving > 0 && { starving }),
      ...(waiting.length > 0 && isLogBlocked(session) && { blocksLog: true }),
      listed,
    },
  };
}

export function isThrottled(group: Group | undefined, { dispatcher }: SessionView): boolean {
  return group?.isPaused === true && dispatcher.gate.groups?.destinationOf(group)?.isThrottled === true;
}

function sizeOf({ group, storedEvents }: Backlog): number {
  return (group?.unsettled.size ?? 0) + storedEvents;
}

function oldestCommitOf({ group, storedSince }: Backlog): string {
  const inWindow = group?.unsettled.oldest?.event.transaction.commitTime ?? null;
  return [inWindow, storedSince].filter((time) => time !== null).sort()[0] ?? '';
}

function top(backlogs: readonly Backlog[], weightOf: (backlog: Backlog) => number): Backlog[] {
  const heaviest = new TopN<Backlog>(LISTED_GROUPS);
  for (const backlog of backlogs) heaviest.offer(backlog, weightOf(backlog));
  return heaviest.items;
}

/** @param errors how many groups of the list have one */
function statusOf(backlog: Backlog, { dispatcher }: SessionView, errors: number): GroupStatus {
  const { name, group, storedEvents } = backlog;
  const destination = dispatcher.gate.groups?.destinationOf(group);
  const isOutage = destination?.isOpen === true;
  const isLimited = group?.waits === true && group.hasReady;
  const timeout = group?.trouble === 'hanging' ? dispatcher.gate.groups?.troubles.errorOf(group) : undefined;
  const error = isOutage ? Object.assign(new Error(), destination.status().lastError) : timeout;
  return {
    group: canonicalKey(name),
    state: isOutage
      ? 'outage'
      : destination?.isThrottled === true
        ? 'throttled'
        : isLimited
          ? 'limited'
          : 'active',
    events: group?.unsettled.size ?? 0,
    storedEvents,
    running: group?.running ?? 0,
    oldestCommit: oldestCommitOf(backlog),
    error: error === undefined ? null : wholeError(error, Math.max(1, errors)),
    throttledUntil: destination?.status().throttledUntil ?? null,
  };
}
