/** `critical` fails `/healthz`. `warning` sets its `degraded`. Both make `strandline status` exit with 1; `info` does not. */
export type Severity = 'critical' | 'warning' | 'info';

export interface Problem {
  /** Stable across releases. docs/reference/problems.md lists the codes. */
  readonly code: ProblemCode;
  readonly severity: Severity;
  readonly message: string;
  /** The next step for an operator. */
  readonly action: string;
}

export type ProblemCode = keyof typeof PROBLEMS;

/** Each code's highest severity and usual action. */
export const PROBLEMS = {
  FAILED: ['critical', 'Follow the remedy in its log, then restart it'],
  NOT_RUNNING: ['critical', 'If it is not starting or stopping on purpose, read its log'],
  REOPENING: ['critical', 'If this lasts, run strandline doctor'],
  REPAIRING: ['critical', 'Wait: delivery resumes when the missing rows are known'],
  SOURCE_UNREACHABLE: ['critical', 'Check its server, the network and the credentials'],
  SOURCE_READ_ONLY: ['critical', 'Point the address at the primary, or start replication on this server'],
  OFFSETS_UNREACHABLE: ['critical', 'Check the offset store and its credentials'],
  SOURCE_WITHHOLDING: [
    'critical',
    'Start a missing standby, or correct the setting as strandline doctor shows. For a silent WAL sender, see its wait_event in pg_stat_activity',
  ],
  BREAKER_OPEN: ['critical', 'Repair the destination; delivery resumes when a probe succeeds'],
  NOTHING_SUCCEEDS: [
    'critical',
    'See the errors in strandline status or strandline dead-letters list, fix the cause, then run strandline retry-all',
  ],
  STALLED: ['critical', 'Find the key of the oldest event with strandline status'],
  BACKLOG_GROWING: [
    'critical',
    'Speed up the handler, use batches, or raise concurrency if many keys are waiting',
  ],
  NO_OWNER: ['critical', 'Start it with strandline run'],
  OWNER_NOT_REPORTING: [
    'critical',
    'If this outlasts a start or a takeover, read its log, and check that it can write to its stores',
  ],
  PARTITIONS_UNOWNED: ['critical', 'If this outlasts a rebalance, check the logs of the processes'],
  QUERY_FAILED: ['warning', 'Run strandline doctor'],
  REPORT_UNREADABLE: ['warning', 'Run the command from the same release as the owner'],
  SOURCE_UNSAFE: ['warning', 'Run strandline doctor'],
  INBOX_UNAVAILABLE: [
    'warning',
    'See the reason in the log; delivery resumes when its pool can log in to a writable primary',
  ],
  PAUSED: ['warning', 'To resume it, run strandline resume'],
  REPLAY_HOLD: ['warning', 'If it has stopped, resume it, or find its hold with strandline keys list'],
  CATCHING_UP: ['warning', 'Do not read its projection yet. Parked keys must be retried or skipped first'],
  KEYS_HELD: ['warning', 'See strandline keys list, then strandline keys release'],
  KEYS_PARKED: ['warning', 'See strandline dead-letters list, then strandline retry-all'],
  KEYS_HALTED: ['warning', 'Fix the cause, then run strandline retry-all'],
  KEYS_FAILING: ['warning', 'See the errors in strandline status; retries continue automatically'],
  HANDLERS_HUNG: ['warning', 'Restart the process if they do not return'],
  DEAD_LETTERS_FULL: ['warning', 'Retry or discard dead letters'],
  DEAD_LETTERS_UNREACHABLE: ['warning', 'Check its database'],
  SQL_STORE_UNWRITABLE: ['warning', 'See the error in the log, then run strandline doctor'],
  GAP_REPAIRED: ['info', 'If no failover explains the gap, retain more log'],
  READING_PAUSED: ['info', 'Reading resumes automatically'],
  BREAKER_RECOVERING: ['info', 'No action is needed'],
  THROTTLED: ['info', 'Calls resume automatically'],
  CRASH_SEARCH: ['info', 'The search ends automatically'],
  KEYS_CATCHING_UP: ['info', 'No action is needed'],
} as const satisfies Record<string, readonly [Severity, string]>;
