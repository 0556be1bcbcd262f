import type { Group, ShortError } from '@strandline/core';
import type { SessionView } from '../session/view.js';
import { canonicalKey } from '../support/short-key.js';
import { TopN } from '../support/top-n.js';

/** The groups that are listed for each reason: failing, the largest backlog, and the oldest event. */
const LISTED_GROUPS = 5;

export interface GroupStatus {
  /** Empty for the events that name no group. A long name is abbreviated. */
  readonly group: string;
  /**
   * `outage`: its circuit breaker is open. `throttled`: the destination has asked it to wait. `limited`: its keys wait for
   * `groups.concurrency` or `groups.rateLimit`. Otherwise `active`.
   */
  readonly state: 'active' | 'limited' | 'throttled' | 'outage';
  /** Its unsettled events in the window. */
  readonly events: number;
  /** Its keys that are being delivered through the dead-letter table, each with at least one event there. */
  readonly storedKeys: number;
  /** Its handler calls that have not ended. */
  readonly running: number;
  /** The commit time of its oldest event in either place, ISO 8601 UTC. */
  readonly oldestCommit: string;
  /** The latest error of its outage; otherwise null. */
  readonly error: ShortError | null;
}

export interface GroupsStatus {
  /** The groups that have a backlog, and those among them whose circuit breaker is open. */
  readonly active: number;
  readonly failing: number;
  /** Up to five each of those that fail, have the largest backlog, and have the oldest event. The largest backlog is first. */
  readonly listed: readonly GroupStatus[];
}

interface Backlog {
  readonly name: string;
  readonly group: Group | undefined;
  storedKeys: number;
  oldestCommit: string;
}

/** Empty without the option `groups`, to be spread into a status. Groups whose events are still in the log are unknown. */
export function groupsOf(session: SessionView | null): { readonly groups?: GroupsStatus } {
  const groups = session?.executor.groups ?? null;
  if (session === null || groups === null) return {};
  const backlogs = new Map<string, Backlog>();
  for (const group of groups.values()) {
    const { name, unsettled } = group;
    const oldestCommit = unsettled.oldest?.event.transaction.commitTime;
    if (oldestCommit !== undefined) backlogs.set(name, { name, group, storedKeys: 0, oldestCommit });
  }
  for (const { group: name, commitTime } of session.deadLetters?.releasedHeads() ?? []) {
    const backlog = backlogs.get(name) ?? {
      name,
      group: groups.get(name),
      storedKeys: 0,
      oldestCommit: commitTime,
    };
    backlogs.set(name, backlog);
    backlog.storedKeys += 1;
    if (commitTime < backlog.oldestCommit) backlog.oldestCommit = commitTime;
  }
  const all = [...backlogs.values()];
  const failing = all.filter(({ group }) => (group?.probe ?? null) !== null);
  const oldest = top(all, ({ oldestCommit }) => -Date.parse(oldestCommit));
  const listed = [...new Set([...top(failing, sizeOf), ...top(all, sizeOf), ...oldest])]
    .sort((a, b) => sizeOf(b) - sizeOf(a))
    .map((backlog) => statusOf(backlog, session));
  return { groups: { active: all.length, failing: failing.length, listed } };
}

function sizeOf({ group, storedKeys }: Backlog): number {
  return (group?.unsettled.size ?? 0) + storedKeys;
}

function top(backlogs: readonly Backlog[], weightOf: (backlog: Backlog) => number): Backlog[] {
  const heaviest = new TopN<Backlog>(LISTED_GROUPS);
  for (const backlog of backlogs) heaviest.offer(backlog, weightOf(backlog));
  return heaviest.items;
}

function statusOf(
  { name, group, storedKeys, oldestCommit }: Backlog,
  { dispatcher }: SessionView,
): GroupStatus {
  const destination = dispatcher.gate.groups?.destinationOf(group);
  const isOutage = destination?.isOpen === true;
  const isLimited = group?.waits === true && group.hasReady;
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
    storedKeys,
    running: group?.running ?? 0,
    oldestCommit,
    error: isOutage ? destination.status().lastError : null,
  };
}
