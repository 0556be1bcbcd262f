import type { PipelineState } from '@strandline/pipeline';
import { stderrQueue } from '@strandline/delivery/stderr';
import { DELIVERY } from './delivery.js';
import { GROUPS } from './groups.js';
import { each, flag, isOwner, one, owned, type Instrument } from './instrument.js';
import type { MetricsSnapshot } from './snapshots.js';

const EVENTS = '{event}';

const STATES: readonly PipelineState[] = [
  'idle',
  'starting',
  'standby',
  'running',
  'stopping',
  'stopped',
  'failed',
];

/** Seconds since a server's timestamp. Clock skew can make the difference negative, which counts as 0. */
function since(time: string | null, wall: number): number | null {
  const at = time === null ? NaN : Date.parse(time);
  return Number.isNaN(at) ? null : Math.max(0, wall - at) / 1_000;
}

/** Whether the log may hold events that have not been read. */
function isBehind({ status: { paused, source } }: MetricsSnapshot): boolean {
  return paused !== null || source?.state !== 'streaming';
}

function lagSeconds(snapshot: MetricsSnapshot): number | null {
  const { status, wall } = snapshot;
  const unsettled = since(status.oldestCommit, wall);
  if (unsettled !== null) return unsettled;
  return status.source?.state === 'streaming' ? 0 : since(status.settledBefore, wall);
}

/** On MySQL the lock ends with its connection, so a pipeline has no owner that could report the outage. */
function cannotConnect({ status, details }: MetricsSnapshot): boolean {
  return /_(UNREACHABLE|AUTHENTICATION)$/.test(status.notOpened ?? '') || details.loginRefused !== undefined;
}

/** The offset is saved only after its checkpoint, so a failure of the SQL store would otherwise pass for one of the offset store. */
function reachesSqlStore({ status, details }: MetricsSnapshot): boolean {
  const awaitsCheckpoint =
    !status.offsetsAvailable && status.offsetsReached && details.sqlStoreUnwritable === true;
  return status.lettersAvailable && !awaitsCheckpoint;
}

const COUNTERS: readonly Instrument[] = [
  {
    name: 'strandline_events_admitted_total',
    kind: 'counter',
    unit: EVENTS,
    labels: [],
    help: 'Events read from the log, excluding those already settled',
    read: ({ totals }) => one(totals.admitted),
  },
  {
    name: 'strandline_events_settled_total',
    kind: 'counter',
    unit: EVENTS,
    labels: [],
    help: 'Events that were handled, or stored in the dead-letter table',
    read: ({ totals }) => one(totals.settled),
  },
  {
    name: 'strandline_events_filtered_total',
    kind: 'counter',
    unit: EVENTS,
    labels: [],
    help: "Events that the pipeline's filter rejected",
    read: ({ totals }) => one(totals.filtered),
  },
  {
    name: 'strandline_events_ignored_total',
    kind: 'counter',
    unit: EVENTS,
    labels: [],
    help: 'Events that were settled without work, such as those that a router ignored',
    read: ({ totals }) => one(totals.ignored),
  },
  {
    name: 'strandline_duplicates_skipped_total',
    kind: 'counter',
    unit: EVENTS,
    labels: [],
    help: 'Events read again from the log and dropped because they were already settled',
    read: ({ totals }) => one(totals.duplicates),
  },
  {
    name: 'strandline_handler_failures_total',
    kind: 'counter',
    unit: '{call}',
    labels: ['outcome'],
    help: 'Failed handler calls, by whether the event will be retried (retry) or not (exhausted)',
    read: ({ totals }) => each('outcome', { retry: totals.retries, exhausted: totals.exhausted }),
  },
  {
    name: 'strandline_handler_timeouts_total',
    kind: 'counter',
    unit: '{call}',
    labels: [],
    help: 'Handler calls that exceeded handlerTimeout',
    read: ({ totals }) => one(totals.timeouts),
  },
  {
    name: 'strandline_letters_stored_total',
    kind: 'counter',
    unit: EVENTS,
    labels: ['reason'],
    help: 'Events stored in the dead-letter table',
    read: ({ totals }) => each('reason', totals.lettersStored),
  },
  {
    name: 'strandline_letters_handled_total',
    kind: 'counter',
    unit: EVENTS,
    labels: [],
    help: 'Dead letters handled successfully after their key was released',
    read: ({ totals }) => one(totals.lettersHandled),
  },
  {
    name: 'strandline_commits_total',
    kind: 'counter',
    unit: '{commit}',
    labels: ['outcome'],
    help: 'Offset commits',
    read: ({ totals }) => each('outcome', totals.commits),
  },
  {
    name: 'strandline_paused_seconds_total',
    kind: 'counter',
    unit: 's',
    labels: ['reason'],
    help: 'Time during which reading the log was paused',
    read: ({ totals }) => each('reason', totals.paused),
  },
  {
    name: 'strandline_ownership_changes_total',
    kind: 'counter',
    unit: '{change}',
    labels: ['outcome'],
    help: 'Times this process gained ownership, or lost it to another process',
    read: ({ totals }) => each('outcome', { gained: totals.ownershipsGained, lost: totals.ownershipsLost }),
  },
  {
    name: 'strandline_repairs_total',
    kind: 'counter',
    unit: '{repair}',
    labels: [],
    help: 'Gaps in the log that this process repaired automatically',
    read: ({ totals }) => one(totals.repairs),
  },
  {
    name: 'strandline_repaired_rows_total',
    kind: 'counter',
    unit: '{row}',
    labels: [],
    help: 'Missing rows that those repairs found',
    read: ({ totals }) => one(totals.repairedRows),
  },
  {
    name: 'strandline_source_reconnects_total',
    kind: 'counter',
    unit: '{connection}',
    labels: [],
    help: 'Times the source reconnected to its server',
    read: ({ totals }) => one(totals.reconnects),
  },
  {
    name: 'strandline_log_lines_dropped_total',
    kind: 'counter',
    unit: '{line}',
    labels: [],
    help: 'Log lines that the process dropped because stderr was full or not read; the same for all its pipelines',
    read: () => one(stderrQueue().dropped),
  },
];

const GAUGES: readonly Instrument[] = [
  {
    name: 'strandline_state',
    kind: 'gauge',
    unit: '1',
    labels: ['state'],
    help: '1 for the current state of the pipeline in this process, 0 for the others',
    read: ({ status }) =>
      STATES.map((state) => ({ labels: { state }, value: status.state === state ? 1 : 0 })),
  },
  {
    name: 'strandline_owner',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 if this process owns the log, otherwise 0',
    read: (snapshot) => flag(isOwner(snapshot)),
  },
  {
    name: 'strandline_epoch',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: 'Epoch of the most recent ownership session of this process',
    read: ({ status }) => one(status.epoch),
  },
  {
    name: 'strandline_lag_events',
    kind: 'gauge',
    unit: EVENTS,
    labels: [],
    help:
      'Events read but not handled, in memory or in the dead-letter table, where parked and held keys do not count. A lower ' +
      'bound on the lag while strandline_lag_is_minimum is 1',
    read: owned(({ status }) => status.unsettled + (status.storedEvents ?? 0)),
  },
  {
    name: 'strandline_lag_is_minimum',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 while unread events may exist: reading is paused, a snapshot is running, or the source is unreachable',
    read: (snapshot) => (isOwner(snapshot) ? flag(isBehind(snapshot)) : []),
  },
  {
    name: 'strandline_lag_bytes',
    kind: 'gauge',
    unit: 'By',
    labels: [],
    help: 'Bytes of log not yet read',
    read: owned(({ status }) => status.source?.lagBytes),
  },
  {
    name: 'strandline_lag_unread_events',
    kind: 'gauge',
    unit: EVENTS,
    labels: [],
    help: 'Records not yet read, for logs that count records instead of bytes (Kafka)',
    read: owned(({ status }) => status.source?.lagEvents),
  },
  {
    name: 'strandline_lag_seconds',
    kind: 'gauge',
    unit: 's',
    labels: [],
    help: 'Time since the commit of the oldest event that is on its way to the handler; 0 if no event is known to be pending',
    read: owned(lagSeconds),
  },
  {
    name: 'strandline_oldest_unsettled_age_seconds',
    kind: 'gauge',
    unit: 's',
    labels: [],
    help: 'Time since the commit of the oldest event in strandline_lag_events; 0 if there is none',
    read: owned(({ status, wall }) => since(status.oldestCommit, wall) ?? 0),
  },
  {
    name: 'strandline_watermark_age_seconds',
    kind: 'gauge',
    unit: 's',
    labels: [],
    help: 'Time since the commit up to which everything is settled. Also grows while the outbox is idle',
    read: owned(({ status, wall }) => since(status.settledBefore, wall)),
  },
  {
    name: 'strandline_unsaved_events',
    kind: 'gauge',
    unit: EVENTS,
    labels: [],
    help: 'Events settled but not yet saved in the offset. A crash would redeliver them',
    read: owned(({ status }) => status.unsaved),
  },
  {
    name: 'strandline_window_events',
    kind: 'gauge',
    unit: EVENTS,
    labels: [],
    help: 'Maximum number of unsettled events (the window)',
    read: ({ status }) => one(status.window.events),
  },
  {
    name: 'strandline_window_bytes',
    kind: 'gauge',
    unit: 'By',
    labels: [],
    help: 'Maximum size of unsettled events (the window)',
    read: ({ status }) => one(status.window.bytes),
  },
  {
    name: 'strandline_window_used_bytes',
    kind: 'gauge',
    unit: 'By',
    labels: [],
    help: 'Size of the events read but not settled',
    read: owned(({ status }) => status.bytes),
  },
  {
    name: 'strandline_window_use_ratio',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: 'Share of the window in use, by events or bytes, whichever is higher. Can slightly exceed 1',
    read: owned(({ status: { unsettled, bytes, window } }) =>
      Math.max(unsettled / window.events, bytes / window.bytes),
    ),
  },
  {
    name: 'strandline_paused',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 while reading the log is paused',
    read: ({ status }) => flag(status.paused !== null),
  },
  {
    name: 'strandline_keys',
    kind: 'gauge',
    unit: '{key}',
    labels: ['state'],
    help: 'Keys by state. live counts every key with events in memory, and full those at the dead-letter limit',
    read: (snapshot) => {
      if (!isOwner(snapshot)) return [];
      const { strands: live, running, stuck, backoff, exhausted, halted, held, parked } = snapshot.status;
      const [full, releasing] = [snapshot.status.fullKeys.length, snapshot.status.releasing.length];
      const { overflowing, heldReleased } = snapshot.status;
      return each('state', {
        live,
        running,
        stuck,
        backoff,
        exhausted,
        halted,
        held: held + heldReleased,
        parked: Math.max(0, parked - releasing - overflowing),
        full,
        releasing,
        overflowing,
      });
    },
  },
  {
    name: 'strandline_stuck_age_seconds',
    kind: 'gauge',
    unit: 's',
    labels: [],
    help: 'Running time of the longest handler call that has exceeded handlerTimeout; 0 if there is none',
    // The list can be as long as the concurrency limit, which is too many arguments for `Math.max`.
    read: owned(({ status }) => status.stuckTurns.reduce((most, { age }) => Math.max(most, age), 0) / 1_000),
  },
  {
    name: 'strandline_failing_age_seconds',
    kind: 'gauge',
    unit: 's',
    labels: [],
    help: 'Time since the first failure of the longest-failing event; 0 if no event is failing',
    read: owned(({ details }) => details.failing[0]?.age ?? 0),
  },
  {
    name: 'strandline_source_connected',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 while the source is connected to its server. Other processes than the owner report 0 while they cannot connect',
    read: (snapshot) => {
      if (!isOwner(snapshot)) return cannotConnect(snapshot) ? flag(false) : [];
      return flag(!['reconnecting', 'closed'].includes(snapshot.status.source?.state ?? 'closed'));
    },
  },
  {
    name: 'strandline_offsets_available',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 while offset commits succeed',
    read: (snapshot) => (isOwner(snapshot) ? flag(snapshot.status.offsetsAvailable) : []),
  },
  {
    name: 'strandline_undelivered_rows',
    kind: 'gauge',
    unit: '{row}',
    labels: [],
    help: 'Outbox rows that the check of the owner has found undelivered, until they are repaired',
    read: (snapshot) => (isOwner(snapshot) ? one(snapshot.status.undelivered ?? 0) : []),
  },
  {
    name: 'strandline_letters_available',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 while the dead-letter table is reachable, and its database accepts the checkpoint',
    read: (snapshot) => (isOwner(snapshot) ? flag(reachesSqlStore(snapshot)) : []),
  },
  {
    name: 'strandline_letters',
    kind: 'gauge',
    unit: EVENTS,
    labels: ['state'],
    help: 'Waiting and skipped events in the dead-letter table',
    read: ({ server }) => {
      const letters = server?.letters ?? null;
      if (letters === null) return [];
      const { waiting, skipped } = letters;
      return each('state', { waiting, skipped });
    },
  },
  {
    name: 'strandline_parked_keys',
    kind: 'gauge',
    unit: '{key}',
    labels: [],
    help: 'Keys that wait for an operator or a scheduled retry. Released and overflowing keys do not count',
    read: ({ server }) => one(server?.letters?.parkedKeys),
  },
  {
    name: 'strandline_log_retained_bytes',
    kind: 'gauge',
    unit: 'By',
    labels: [],
    help: 'Bytes of log retained for the slot (Postgres), or in all binlogs (MySQL, MariaDB)',
    read: ({ server }) => one(server?.retainedBytes),
  },
  {
    name: 'strandline_log_purge_distance_bytes',
    kind: 'gauge',
    unit: 'By',
    labels: [],
    help:
      'Bytes the server can still write before it invalidates the slot (Postgres with a limit), or purge before it ' +
      'reaches unsettled events (MySQL, MariaDB)',
    read: ({ server }) => one(server?.purgeDistance),
  },
  {
    name: 'strandline_server_look_age_seconds',
    kind: 'gauge',
    unit: 's',
    labels: [],
    help:
      'Age of the figures polled from the source server and the dead-letter table, whichever is older. Polled at most ' +
      'every 15 seconds',
    read: ({ server, now }) => one(server === null ? null : (now - server.at) / 1_000),
  },
];

/** All metrics that are read at scrape time, in output order. */
export const INSTRUMENTS: readonly Instrument[] = [...COUNTERS, ...GAUGES, ...DELIVERY, ...GROUPS];
