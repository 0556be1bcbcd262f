import { advise, strandline, type RemedyCommand, type RemedyLike } from '@strandline/core';

/** `critical` fails `/healthz`. `warning` sets its `degraded`. Both make `strandline status` exit with 1; `info` does not. */
export type Severity = 'critical' | 'warning' | 'info';

export interface Problem {
  /** Stable across releases. docs/reference/problems.md lists the codes. */
  readonly code: ProblemCode;
  readonly severity: Severity;
  readonly message: string;
  /** The next step for an operator. A question and each of its answers have a line of their own. */
  readonly action: string;
  /** Present if the action names commands. */
  readonly commands?: readonly RemedyCommand[];
  /** Present if an error is behind it: the code with which a start stops for the same cause. */
  readonly causeCode?: string;
  /** Present if it only follows from this other problem of the list. */
  readonly causedBy?: ProblemCode;
}

export type ProblemCode = keyof typeof PROBLEMS;

/** The problems during which all keys, or those of a group, wait for a service, and spend no attempts. */
export type OutageCode =
  | 'BREAKER_OPEN'
  | 'GROUPS_FAILING'
  | 'GROUPS_THROTTLED'
  | 'INBOX_UNAVAILABLE'
  | 'THROTTLED';

export const NO_ACTION_HERE = 'No action needed here';
/** For handler calls that all fail. Nothing tells a destination that is down from a bug that every event meets. */
export const OUTAGE_OR_BUG =
  'If the cause is an outage, delivery resumes by itself when it ends. If it is a bug in the handler or its config, deploy a fix';
/** Replaces either advice where the config makes the last retry final. */
export const FIX_IN_TIME = 'Fix the cause soon: the config limits the retries, and onFailure then applies';
/** An inbox's pool is the application's, and never reads its credentials again. */
export const RESTART_FOR_PASSWORD = 'If its pool has an old password, restart the process';
export const RESUMES_AFTER_OUTAGE = 'delivery resumes by itself when the outage ends';
/** For a source that does not answer, as opposed to one that refuses. */
export const AWAITS_SOURCE = `${NO_ACTION_HERE}: ${RESUMES_AFTER_OUTAGE}`;

export const NO_ACTION = 'No action needed';
export const REPAIR_ROWS = advise`List them with ${strandline('verify')}. Stop the pipeline, run ${strandline('verify', '--repair')}, and start it again.`;
const DOCTOR = strandline('doctor');
const KEYS_LIST = strandline('keys', 'list');
const RETRY_ALL = advise`Fix the cause. For keys that do not resume by themselves, run ${strandline('retry-all')}`;

/**
 * Each code's highest severity, its condition in Markdown, and its usual action. docs/reference/problems.md is generated
 * from this table. The console names a button in place of each command: see its text/buttons.ts.
 */
export const PROBLEMS = {
  FAILED: [
    'critical',
    "The pipeline stopped with an error. The action is that error's remedy, if the process could report it.",
    'Follow the remedy in its log, then restart it',
  ],
  NOT_RUNNING: [
    'critical',
    'The process is starting, stopping or stopped. Not in `status`.',
    'If it is not starting or stopping on purpose, read its log',
  ],
  REOPENING: [
    'critical',
    "The process lost ownership, cannot open the pipeline, or keeps starting over. If a server answers with an error, the action is that error's remedy.",
    advise`If this lasts, run ${DOCTOR}`,
  ],
  REPAIRING: [
    'critical',
    'An automatic repair, or the check of a new server, is looking for missing rows. On Postgres it may wait for an open transaction, which the message and the action then name.',
    advise`Wait: delivery resumes when the missing rows are known. If this lasts, run ${strandline('status')}`,
  ],
  SOURCE_UNREACHABLE: [
    'critical',
    "The source is reconnecting. If its server answers with an error, the action is that error's remedy.",
    AWAITS_SOURCE,
  ],
  SOURCE_READ_ONLY: [
    'critical',
    "The source's server accepts no writes and replicates none, as after a switchover that the address did not follow.",
    'Point the address at the primary, or start replication on this server',
  ],
  OFFSETS_UNREACHABLE: [
    'critical',
    'The offset cannot be saved, or the offset store does not answer.',
    'Check the offset store and its credentials',
  ],
  SOURCE_WITHHOLDING: [
    'critical',
    'Postgres waits for a standby: `synchronized_standby_slots` lists a slot without a reader, or `synchronous_standby_names` has `*` and no standby is connected. Or its WAL sender is busy, but silent for longer than `silenceTimeout`: a large transaction passes by itself, and a session that blocks the sender must be ended.',
    advise`Start a missing standby, or run ${DOCTOR} for the setting to correct. For a silent WAL sender, see its wait_event in pg_stat_activity`,
  ],
  BREAKER_OPEN: [
    'critical',
    'An outage or a bug: `breaker.keys` keys have failed, and none succeeds. Only probes are sent, for at most `breaker.maxOpen`. A warning until it has lasted for the limit.',
    OUTAGE_OR_BUG,
  ],
  NOTHING_SUCCEEDS: [
    'critical',
    'For the limit, events have failed or become dead letters, and no handler has succeeded. Ignored and filtered events count as neither. One parked key causes this only if its events keep arriving and are all the traffic. A warning if several events were skipped and none has ever succeeded.',
    RETRY_ALL,
  ],
  STALLED: [
    'critical',
    'Events have waited for the limit and none has settled, in the pipeline or in one partition. This includes a forgotten pause or hold.',
    'See why the key of the oldest event waits',
  ],
  BACKLOG_GROWING: [
    'critical',
    'Events have arrived faster than they were handled for the limit. A shorter burst and a start snapshot do not count. A longer burst does, also while its log is still being read. A warning if stuck keys can explain it.',
    'Speed up the handler, use batches, or raise concurrency if many keys are waiting',
  ],
  ROWS_UNDELIVERED: [
    'critical',
    "The owner's [check of the outbox](../guides/verify.md#the-background-check) has found rows that were never delivered, and that the log will not deliver. Other events continue.",
    REPAIR_ROWS,
  ],
  NO_OWNER: [
    'critical',
    'No process holds the pipeline or reports that it does. Only in `status` and the console.',
    advise`Start it with ${strandline('run')}`,
  ],
  OWNER_NOT_REPORTING: [
    'critical',
    'A process holds the slot or lock, but does not report: it is starting, is frozen, or cannot write to its stores. Only in `status`.',
    'If this outlasts a start or a takeover, read its log, and check that it can write to its stores',
  ],
  PARTITIONS_UNOWNED: [
    'critical',
    'Some partitions have no owner. Only in `status`.',
    'If this outlasts a rebalance, check the logs of the processes',
  ],
  QUERY_FAILED: [
    'warning',
    "The command cannot query a store or the source. The action is the error's remedy, if it has one. Only in `status` and the console.",
    advise`Run ${DOCTOR}`,
  ],
  REPORT_UNREADABLE: [
    'warning',
    "The owner's report has an unknown format. Only in `status` and the console.",
    'Run the command from the same release as the owner',
  ],
  SOURCE_UNSAFE: [
    'warning',
    'Events arrive through a pooler, or the address of the source or the SQL store is balanced over several servers.',
    advise`Run ${DOCTOR}`,
  ],
  PRUNING_BLOCKED: [
    'warning',
    'Rows that pruning has tried to delete remain, as when a foreign key refers to them or a trigger keeps them. The other rows are pruned. Also if the table or the privileges allow no pruning at all.',
    'Remove what keeps the rows. The next round of pruning then deletes them',
  ],
  LOGIN_REFUSED: [
    'warning',
    "The source or the SQL store refuses new connections, as after a change of password or at a connection limit. The open ones still work, but the owner could not reconnect, and a standby cannot take over. Only a standby reports a connection limit. The action is the error's remedy.",
    advise`Run ${DOCTOR}`,
  ],
  INBOX_UNAVAILABLE: [
    'warning',
    "An outage: an inbox's database is read-only, is unreachable or refuses the login, or a transaction that the inbox has given up is still open there.",
    `Delivery resumes by itself when the inbox can log in to a writable primary, and any statement that it has given up has ended. ${RESTART_FOR_PASSWORD}`,
  ],
  GROUPS_FAILING: [
    'warning',
    'An outage or a bug in some groups: the circuit breaker of each is open, or its calls time out. The other groups continue. A tenant that has left can be [removed](../guides/groups.md#remove-a-tenant).',
    'Each group resumes by itself once its cause is fixed. If one has left for good, discard its dead letters by group',
  ],
  GROUPS_STARVING: [
    'warning',
    'Groups that do not fail have had no handler slot, or no connection for an inbox, for 10 seconds, while calls of other groups fail or take over 5 seconds. Or waiting groups fill the window, and cannot overflow.',
    'If it outlasts their first timeouts, shorten the timeout of the calls, set groups.concurrency, or raise concurrency and the pool size of any inbox',
  ],
  PAUSED: ['warning', 'An operator paused the pipeline.', advise`To resume it, run ${strandline('resume')}`],
  REPLAY_HOLD: [
    'warning',
    'A replay holds live events. Health reports the hold of a single key as `KEYS_HELD`.',
    advise`If it has stopped, start it again. For its hold and how to abandon it, see ${KEYS_LIST}`,
  ],
  KEYS_HALF_REBUILT: [
    'warning',
    'A rebuild may have cleared keys that it has not finished, because it was abandoned or failed while it cleared them.',
    advise`Rebuild them. To find them, see ${KEYS_LIST}`,
  ],
  CATCHING_UP: [
    'warning',
    'A pipeline with `startFrom` has not caught up yet.',
    'Do not read its projection yet. Parked keys must be retried or skipped first',
  ],
  KEYS_HELD: [
    'warning',
    'Keys are held. Health counts only those with events.',
    advise`For who holds each key and how to release it, see ${KEYS_LIST}`,
  ],
  KEYS_PARKED: [
    'warning',
    'Keys wait in the dead-letter table for an operator or a scheduled retry. Keys that are being delivered from there do not count.',
    RETRY_ALL,
  ],
  KEYS_HALTED: ['warning', 'Keys are out of retries, and hold back the offset.', RETRY_ALL],
  KEYS_FAILING: [
    'warning',
    'An event has been retried for the limit. Until then, info.',
    'Retries continue by themselves. If the error is not temporary, fix its cause',
  ],
  HANDLERS_HUNG: [
    'warning',
    'Handler calls are still running after `handlerTimeout`, or after 30 seconds without one.',
    'Restart the process if they do not return',
  ],
  DEAD_LETTERS_FULL: [
    'warning',
    'Keys have reached `parking.limits`, and hold back the offset.',
    advise`Fix the cause, then run ${strandline('retry-all')}. To store more dead letters meanwhile, raise parking.limits`,
  ],
  LOG_RETAINED: [
    'warning',
    'A held, deferred or retrying key has held back the offset for a minute, and has not [overflowed](../guides/failures.md#slow-keys). Postgres keeps its WAL meanwhile, and MySQL may expire the binlog that a restart needs.',
    "End the key's wait before the log fills the disk or expires: release its hold, or retry, park or skip it in the console. Keys overflow by themselves only with deadLetters, room within parking.limits, no maxPerKey, and, unless they are held, while other keys succeed",
  ],
  DEAD_LETTERS_UNREACHABLE: ['warning', 'The owner cannot use the dead-letter table.', 'Check its database'],
  SQL_STORE_UNWRITABLE: [
    'warning',
    'A checkpoint, or three status reports in a row, did not reach the SQL store. Other processes cannot see the status of this one meanwhile, and `pause` may fail.',
    advise`See the error in the log, then run ${DOCTOR}`,
  ],
  GAP_REPAIRED: [
    'info',
    'A gap was repaired automatically in the last 24 hours.',
    'If no failover explains the gap, retain more log',
  ],
  MISTAKE: [
    'info',
    'A handler seems not to have done its work, a filter or route misses a type that it was meant to match, or `groups.by` finds no group. The message has the [code](errors.md#handlers).',
    'Correct it. If events were settled without their work, rebuild their keys, or replay them to an idempotent handler',
  ],
  READING_PAUSED: ['info', 'Backpressure has paused reading.', `${NO_ACTION}: reading resumes by itself`],
  BREAKER_RECOVERING: ['info', 'Delivery is ramping up after an outage.', NO_ACTION],
  THROTTLED: [
    'info',
    'An outage: the destination has asked all keys to wait, as with a 429.',
    `${NO_ACTION_HERE}: delivery resumes by itself when the destination accepts calls again`,
  ],
  GROUPS_THROTTLED: [
    'info',
    'The destination has asked some groups to wait, as with a 429. The other groups continue.',
    `${NO_ACTION_HERE}: each group resumes by itself when its time is over`,
  ],
  CRASH_SEARCH: ['info', 'Events run one at a time, to find the one that crashes the process.', NO_ACTION],
  KEYS_CATCHING_UP: [
    'info',
    'Released or overflowing keys are being delivered from the dead-letter table, or spend a backoff there.',
    NO_ACTION,
  ],
} as const satisfies Record<string, readonly [Severity, string, RemedyLike]>;

const BACKLOG: readonly ProblemCode[] = ['STALLED', 'BACKLOG_GROWING', 'READING_PAUSED', 'KEYS_CATCHING_UP'];
const FAILURES: readonly ProblemCode[] = [...BACKLOG, 'KEYS_FAILING'];
const OUTAGE: readonly ProblemCode[] = [...FAILURES, 'NOTHING_SUCCEEDS', 'BREAKER_RECOVERING'];
/** The owner reports one of these, never both. */
export const SQL_STORE: readonly ProblemCode[] = ['DEAD_LETTERS_UNREACHABLE', 'SQL_STORE_UNWRITABLE'];
/** The SQL store and the inboxes are usually in the source's database. */
const DATABASE: readonly ProblemCode[] = [...BACKLOG, ...SQL_STORE, 'LOGIN_REFUSED', 'INBOX_UNAVAILABLE'];

/** The problems that follow from another one. If several causes are present, the first one here takes them. */
export const CONSEQUENCES: readonly (readonly [ProblemCode, readonly ProblemCode[]])[] = [
  ['PAUSED', [...FAILURES, 'NOTHING_SUCCEEDS']],
  ['BREAKER_OPEN', [...OUTAGE, 'THROTTLED', 'GROUPS_FAILING', 'GROUPS_STARVING']],
  ['INBOX_UNAVAILABLE', OUTAGE],
  ['THROTTLED', OUTAGE],
  ['GROUPS_STARVING', BACKLOG],
  ['GROUPS_FAILING', [...BACKLOG, 'NOTHING_SUCCEEDS']],
  ['GROUPS_THROTTLED', [...BACKLOG, 'NOTHING_SUCCEEDS']],
  ['NOTHING_SUCCEEDS', FAILURES],
  ['SOURCE_UNREACHABLE', DATABASE],
  ['REOPENING', DATABASE],
  ['DEAD_LETTERS_UNREACHABLE', BACKLOG],
  ['SQL_STORE_UNWRITABLE', BACKLOG],
  ['OFFSETS_UNREACHABLE', BACKLOG],
];

const ORDER: readonly Severity[] = ['critical', 'warning', 'info'];

/** The worst first. */
export function bySeverity(a: Pick<Problem, 'severity'>, b: Pick<Problem, 'severity'>): number {
  return ORDER.indexOf(a.severity) - ORDER.indexOf(b.severity);
}
