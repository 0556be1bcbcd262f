import type { GroupStatus } from '@strandline/pipeline';
import { each, isOwner, type Instrument } from './instrument.js';

/** One sample for each group that the status lists, which bounds the label's values in a scrape. */
function byGroup(read: (group: GroupStatus, wall: number) => number): Instrument['read'] {
  return (snapshot) => {
    const listed = isOwner(snapshot) ? (snapshot.status.groups?.listed ?? []) : [];
    return listed.map((one) => ({
      labels: { group: snapshot.groupLabel(one.group) },
      value: read(one, snapshot.wall),
    }));
  };
}

/** The metrics of a pipeline with `groups`. */
export const GROUPS: readonly Instrument[] = [
  {
    name: 'strandline_groups',
    kind: 'gauge',
    unit: '{group}',
    labels: ['state'],
    help: 'Groups that have a backlog (active), and those among them whose circuit breaker is open or whose calls time out (failing), or that were asked to wait (throttled)',
    read: (snapshot) => {
      const { groups } = snapshot.status;
      if (!isOwner(snapshot) || groups === undefined) return [];
      return each('state', {
        active: groups.active,
        failing: groups.failing + (groups.hanging ?? 0),
        throttled: groups.throttled,
      });
    },
  },
  {
    name: 'strandline_group_backlog_events',
    kind: 'gauge',
    unit: '{event}',
    labels: ['group'],
    help: 'Events of a group that wait in the window or the dead-letter table, without parked ones. For at most 15 groups, under pseudonyms if logKeys hides names',
    read: byGroup(({ events, storedEvents }) => events + storedEvents),
  },
  {
    name: 'strandline_group_oldest_age_seconds',
    kind: 'gauge',
    unit: 's',
    labels: ['group'],
    help: 'Time since the commit of the oldest of those events',
    read: byGroup(({ oldestCommit }, wall) => Math.max(0, wall - Date.parse(oldestCommit)) / 1_000),
  },
];
