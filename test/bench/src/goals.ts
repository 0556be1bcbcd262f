import type { Goal } from './report/figure.js';

/** The goals of the comparison after a failover on Postgres, at ten million rows. */
export const FAILOVER_GOALS = {
  /** The time to the first event beyond that at 20,000 rows, in plain scans of the table. */
  scans: { rule: '<=', bound: 4 },
  /** Peak memory, of that at a million rows. */
  memory: { rule: '<=', bound: 1.2 },
} as const satisfies Record<string, Goal>;

/** The goals of `inbox` through an ORM in a backlog of many keys: its rate, times that of a SKIP LOCKED worker with the same effect. */
export const INBOX_GOALS = {
  postgres: { rule: '>=', bound: 1.1 },
  mysql: { rule: '>=', bound: 0.8 },
  /** On Postgres, with 1 ms added to each round trip. */
  distant: { rule: '>=', bound: 1.7 },
} as const satisfies Record<string, Goal>;

/** The first event after a purged binlog, times `verify` of the same million rows. */
export const PURGED_BINLOG_GOAL: Goal = { rule: '<=', bound: 3 };

const atMost = (bound: number): Goal => ({ rule: '<=', bound, isLimit: true });
const atLeast = (bound: number): Goal => ({ rule: '>=', bound, isLimit: true });

/** Limits against regressions. Each applies to the median of a figure's rounds, and staying within one is no achievement. */
export const LIMITS = {
  /** The rate with `shareTransactions`, times that of `inbox` with one transaction of the ORM for each event, with many keys and with four. */
  sharedOfInbox: atLeast(3),
  /** The same, times the rate of the effect in a transaction of its own, with no inbox and no log. */
  sharedOfBare: atLeast(1),
  /** The same, times the rate of a SKIP LOCKED worker with the same effect. */
  sharedOfSkipLocked: atLeast(1.3),
  /** The same when all keys write the same ten rows, of the rate without the option. */
  sharedOnHotRows: atLeast(0.9),
  /** A rebuild with `shareTransactions`, of the live rate. */
  sharedRebuild: atLeast(0.8),
  /** Write transactions at 10 events a second, times the application's. */
  loadTransactions: atMost(1.2),
  /** WAL or binlog at 10 events a second, times the application's. */
  loadLog: atMost(2),
  /** Write transactions in an idle minute. */
  idleTransactions: atMost(6),
  /** Bytes of WAL or binlog for an event of a backlog, with an integer id and key. */
  integerHistoryLog: atMost(40),
  /** Milliseconds for `history.ofKey`, and for `waitFor` on an old event. */
  historySearch: atMost(100),
  /** Duplicates after SIGKILL in a backlog, of the events in flight or settled in the last 100 ms. */
  duplicates: atMost(1),
  /** Milliseconds to the standby's first event: after SIGKILL, a graceful stop and a network partition. */
  takeover: atMost(2_000),
  handover: atMost(1_000),
  partitionTakeover: atMost(4_000),
  /** Milliseconds from the handler's return to the admin API's answer to `waitFor`, p99. */
  waitLatency: atMost(20),
  /** The other tenants' worst wait behind one tenant's burst, of that without groups. */
  groupsWorstWait: atMost(0.05),
} as const;
