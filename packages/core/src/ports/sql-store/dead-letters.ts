import type { CheckpointStore } from './checkpoint.js';
import type { OutboxEvent } from '../../events/event.js';
import type { FailureHistory } from '../../errors/failure-history.js';
import type { Finding } from '../../findings/finding.js';
import type { DiscardedEvent, HistoryStore } from './history.js';
import type { IdListStore } from './id-lists.js';
import type { DeadLetterOutcome, DeadLetterOverview } from './letter-overview.js';
import type { DeadLetterReason } from './letter-reason.js';
import type { KeyMappingStore } from '../source/key-mapping.js';
import type { StateStore } from './state-store.js';
import type { StrandlineError } from '../../errors/errors.js';
import type { Hazard } from '../source/source.js';

/** The stored part of a handler's error. It contains no payload. */
export interface DeadLetterError {
  readonly name: string;
  readonly message: string;
  /** The error's causes on one line, with the root cause last. Absent if it has none. */
  readonly causes?: string;
  readonly code: string | null;
  /** Stack of the error and of its causes. */
  readonly stack: string;
}

/** The failed attempts to handle an event. */
export interface Failure {
  /** The error of the last attempt. */
  readonly error: DeadLetterError;
  /** Handler calls for the event, including those made after its key was released. */
  readonly attempts: number;
  /** When the first attempt failed, ISO 8601 UTC. */
  readonly firstFailedAt: string;
  readonly lastFailedAt: string;
  /** A short form of each attempt's error. */
  readonly history: FailureHistory;
}

/** The state of a dead letter. Only `waiting` ones block their key. */
export type DeadLetterState = 'waiting' | 'handled' | 'skipped' | 'discarded';

/** One event in the dead-letter table. */
export interface DeadLetter {
  /** Its row id in the dead-letter table, as a decimal string. */
  readonly id: string;
  /** Its sequence number within its key. An event that is parked after its followers gets a lower one. */
  readonly place: number;
  /** The event as the source delivered it. */
  readonly event: OutboxEvent;
  readonly reason: DeadLetterReason;
  readonly state: DeadLetterState;
  /** The last failure; null if the event was never attempted. */
  readonly failure: Failure | null;
  readonly parkedAt: string;
}

/** A dead letter to store. */
export interface NewDeadLetter {
  readonly event: OutboxEvent;
  readonly reason: DeadLetterReason;
  readonly failure: Failure | null;
}

/** The state of a key in the dead-letter table. */
export type ParkedKeyState =
  /** Waiting for an operator or a scheduled retry. */
  | 'parked'
  /** Its dead letters are being handled in order, after which the key is live again. */
  | 'released';

export interface ParkedKey {
  readonly key: string;
  readonly state: ParkedKeyState;
  /** The number of waiting dead letters. */
  readonly letters: number;
  /**
   * The position of the first one. Redelivered events before this position are handled before the dead
   * letters.
   */
  readonly position: string;
}

/** Identifies the writer. The store rejects a former owner by its epoch. */
export interface DeadLetterFence {
  readonly pipeline: string;
  readonly epoch: number;
}

/** Limits on the size of the dead-letter table. */
export interface DeadLetterLimits {
  /** The most waiting dead letters of one key. */
  readonly perKey: number;
  /** The most waiting and skipped dead letters of one pipeline. */
  readonly inAll: number;
}

/**
 * The result of a write. Nothing is written for `fenced` (a newer epoch owns the pipeline) or `full` (a limit
 * was reached).
 */
export type DeadLetterResult = 'stored' | 'fenced' | 'full';

/**
 * What is known about recent crashes of the pipeline's owners. An owner has crashed if it called `suspect`, and not
 * `release` after that. One that never called `suspect` has run no handler, so it neither extends nor ends a series.
 */
export interface CrashRecord {
  /** `inARow` is not 0. */
  readonly unclean: boolean;
  /**
   * The number of consecutive crashes with this `suspect` or, if there is none, without progress: between their claims,
   * either the saved watermark or the oldest of the released keys' first dead letters stayed the same. A dead letter does
   * not hold back the watermark.
   */
  readonly inARow: number;
  /** The fingerprint, as given to `suspect`, of the event that was running alone when the process crashed; null if there was none. */
  readonly suspect: string | null;
}

/** Selects dead letters. */
export interface DeadLetterFilter {
  readonly key?: string;
  readonly type?: string;
  /** A substring of the error's name, code or message. */
  readonly error?: string;
  /** The minimum time since it was parked, in milliseconds. */
  readonly olderThan?: number;
  readonly state?: DeadLetterState;
}

/** The migrations that a SQL store needed when it was inspected. */
export interface MigrationReport {
  /** The stored version; null if the tables did not exist. */
  readonly from: number | null;
  /** The version that this release uses. */
  readonly to: number;
  /** A script for a privileged user; empty if the tables were up to date. */
  readonly sql: string;
  /** In `groups`: what the next start converts without SQL, and whether that can be undone. Absent if nothing. */
  readonly conversion?: string | undefined;
  /**
   * Each separately versioned group of tables, if the store uses more than the dead-letter tables. `sql` then covers all
   * groups, while `from` and `to` remain those of the dead-letter tables.
   */
  readonly groups?: readonly (MigrationReport & { readonly name: string })[];
}

/**
 * The pipeline owner's interface to a dead-letter table. Each call is atomic, fenced by the epoch, and
 * idempotent: a dead letter is identified by its event's transaction, ordinal and id.
 *
 * The pipeline makes concurrent calls for thousands of keys. A store may merge them into one transaction, but
 * each call has its own result, and calls for one key apply in call order.
 *
 * A handled dead letter stays in the table until the watermark passes it, so that a redelivered event is
 * recognized. If an earlier owner handled it, the log redelivers it after its predecessors, and storing it
 * again makes it wait again.
 *
 * Throws `LETTERS_UNAVAILABLE` (transient) if the database is unreachable or times out, `LETTERS_SCHEMA` if
 * the tables are missing or incompatible, and `LETTERS_CONFIG` for invalid options. `LETTERS_REFUSED` means that
 * the database cannot store a row of this call.
 */
export interface DeadLetterStore {
  /** A short name for logs, without credentials. */
  readonly name: string;
  /** As in `SourceStatus`. */
  readonly hazard?: Hazard | undefined;
  /** As in `Source`. */
  refusedLogin?(): StrandlineError | null;
  /**
   * Claims the table for this epoch. Returns the keys with waiting dead letters, and the crash record. A key
   * without waiting dead letters is no longer parked, whatever its state was.
   */
  claim(
    fence: DeadLetterFence,
    watermark: string,
  ): Promise<{ readonly keys: readonly ParkedKey[]; readonly crashes: CrashRecord } | 'fenced'>;
  /**
   * Stores dead letters of one key in order, after or before those that already wait. A key that had none
   * becomes `parked`, or `released` if the reason is `overflow`. The reasons `failed`, `crash` and `operator`
   * always park the key, and `undeliverable` does so for the key's first dead letter.
   */
  park(
    fence: DeadLetterFence,
    key: string,
    letters: readonly NewDeadLetter[],
    where: 'behind' | 'front',
    limits: DeadLetterLimits,
    /** When the key is released automatically, ISO 8601. By default it waits for an operator. */
    retryAt?: string | null,
  ): Promise<DeadLetterResult>;
  /** Stores a skipped event for inspection. It does not block its key. */
  skip(fence: DeadLetterFence, letter: NewDeadLetter, limits: DeadLetterLimits): Promise<DeadLetterResult>;
  /**
   * Returns the next waiting dead letters of a key in order, within a memory limit; none for a former owner.
   *
   * @param hasRoom a store that knows the page's bytes before it loads them should ask this, and return none if it is refused
   */
  read(
    fence: DeadLetterFence,
    key: string,
    limit: number,
    hasRoom?: (bytes: number) => boolean,
  ): Promise<readonly DeadLetter[]>;
  /**
   * The first dead letter that `read` would return, without loading its event's payload, headers and columns. The owner asks this
   * of many waiting keys at once. Without this method it calls `read`, for one key at a time.
   */
  first?(fence: DeadLetterFence, key: string): Promise<DeadLetter | null>;
  /**
   * Marks released dead letters as handled, even if they were skipped or discarded meanwhile. One call may have about 10,000
   * of them, of any number of keys.
   */
  handled(fence: DeadLetterFence, letters: readonly DeadLetter[]): Promise<DeadLetterResult>;
  /** `handled` and `prune` in one step, for dead letters whose positions are settled. It costs less than updating them. */
  remove?(fence: DeadLetterFence, letters: readonly DeadLetter[]): Promise<DeadLetterResult>;
  /**
   * Records that a released dead letter failed again. Its key is parked, until `retryAt` (ISO 8601) if that
   * is set.
   */
  failed(
    fence: DeadLetterFence,
    letter: DeadLetter,
    failure: Failure,
    retryAt: string | null,
  ): Promise<DeadLetterResult>;
  /**
   * A released dead letter failed and becomes `skipped`; its key stays released. Without this method, a pipeline with
   * `onFailure: 'skip'` does not overflow by default.
   */
  skipFailed?(fence: DeadLetterFence, letter: DeadLetter, failure: Failure): Promise<DeadLetterResult>;
  /** Unparks a key. Returns false if it still has waiting dead letters. */
  unpark(fence: DeadLetterFence, key: string): Promise<boolean | 'fenced'>;
  /**
   * Returns the keys that an operator or the schedule has released; none for a former owner. They include
   * live keys whose skipped dead letter was retried, and keys whose dead letters were all discarded.
   */
  released(fence: DeadLetterFence, limit: number): Promise<readonly string[]>;
  /**
   * Deletes up to `limit` handled or discarded dead letters whose positions are settled, and returns their
   * number.
   *
   * @param recordDiscarded called first, with the events of the discarded ones. Nothing is deleted if it returns `fenced`.
   *   Pass their dead letters too, in the same order, so that a new row with the same id and key does not count as discarded.
   */
  prune(
    fence: DeadLetterFence,
    isSettled: (position: string) => boolean,
    limit: number,
    recordDiscarded?: (
      events: readonly DiscardedEvent[],
      letters?: readonly DeadLetter[],
    ) => Promise<'stored' | 'fenced'>,
  ): Promise<number>;
  /** Records that the owner calls handlers, and the event that is now running alone, or null for none. */
  suspect(fence: DeadLetterFence, fingerprint: string | null): Promise<'stored' | 'fenced'>;
  /**
   * Records a graceful shutdown of the owner. If it has called handlers, that ends a series of crashes. An owner that has made
   * progress after a crash also calls it, and then continues with `suspect`.
   */
  release(fence: DeadLetterFence): Promise<void>;
  /** Reports pending migrations and, with `apply`, runs them, as `claim` does. Absent if the store has no schema. */
  migrate?(options: { readonly apply: boolean }): Promise<MigrationReport>;
  /**
   * Counts the rows that these pipelines have in each of the store's tables and, with `remove`, deletes them. The
   * pipelines must not be running. An interrupted removal can be repeated.
   */
  pipelineRows?(
    pipelines: readonly string[],
    options: { readonly remove: boolean },
  ): Promise<readonly { readonly table: string; readonly rows: number }[]>;
  /**
   * The event history in the same database, closed with this store. `required` means that the pipeline records to it, so
   * `migrate` and `diagnose` cover its tables.
   */
  history?(use: 'required' | 'if-present'): HistoryStore;
  /**
   * Lists of ids for `verify`, closed with this store. Once it is called, `migrate` and `diagnose` cover their table.
   *
   * @param use `if-present` only reads the lists of other pipelines, so `migrate` need not create their table
   */
  idLists?(use?: 'if-present'): IdListStore;
  /**
   * Replaces the log position of dead letters, given by their ids, when the pipeline moves to another log. That log may reuse
   * ids and transaction ids, so no event counts as a repetition of these dead letters afterwards.
   */
  reposition?(pipeline: string, ids: readonly string[], position: string): Promise<void>;
  /** The record of key mappings. The first call makes `migrate` and `diagnose` cover its table. */
  keyMappings?(): KeyMappingStore;
  /** With it, a write of the owner is also `fenced` once the database has lost one of that owner's earlier writes. */
  readonly checkpoints?: CheckpointStore;
  /**
   * Where the pipeline keeps its pause, holds and instance reports. Closed with this store. A pipeline refuses a store
   * without it, unless the offset store has `controls` and `instances`.
   */
  state?(): StateStore;
  /** Opens an admin client for the same table. It has its own connections, and the caller closes it. */
  desk(): DeadLetterStoreClient;
  /**
   * Checks that the tables exist or can be created, and how much of the limits is used. Changes nothing.
   *
   * @param pipelines one pipeline, or its partitions, each of which has its own limits
   */
  diagnose?(pipelines: readonly string[], limits: DeadLetterLimits): Promise<readonly Finding[]>;
  close(): Promise<void>;
}

/** A pipeline's totals in the dead-letter table. */
export interface DeadLetterCounts {
  /** Keys with waiting dead letters. */
  readonly keys: number;
  readonly waiting: number;
  readonly skipped: number;
}

/**
 * Called within a change, before anything is written. If it returns false, nothing is. `letters` has those of the given dead letters
 * that are waiting or skipped, and `released` the released keys of the waiting ones. A store that does not call it leaves a moment in
 * which another operator's change goes unnoticed.
 */
export type ResolveCheck = (found: {
  readonly letters: readonly Pick<DeadLetter, 'id' | 'state'>[];
  readonly released: readonly string[];
}) => boolean;

/** An admin client for the dead-letter table, usable from any process. Each change is one transaction. */
export interface DeadLetterStoreClient {
  /**
   * Lists dead letters in the order in which they were stored. A page may be shorter than `limit`; an empty
   * page is the end. `after` is the id of the last dead letter on the previous page. With `content: false` the caller
   * needs no event's payload, headers and columns, and the client should not load them.
   */
  list(
    pipeline: string,
    filter: DeadLetterFilter,
    page: { readonly after: string | null; readonly limit: number; readonly content?: boolean },
  ): Promise<readonly DeadLetter[]>;
  show(pipeline: string, id: string): Promise<DeadLetter | null>;
  counts(pipeline: string): Promise<DeadLetterCounts>;
  /** If absent, these results are computed from `list` and `counts`. */
  readonly overview?: DeadLetterOverview;
  /** The dead letters of these events, and possibly others. If absent, `list` is used, which does not show a release. */
  outcomes?(
    pipeline: string,
    events: readonly Pick<DeadLetterOutcome, 'key' | 'id'>[],
  ): Promise<readonly DeadLetterOutcome[]>;
  /**
   * Releases the keys of the matching dead letters, and returns the keys. Skipped dead letters wait again,
   * after the other dead letters of their key.
   */
  retry(pipeline: string, filter: DeadLetterFilter): Promise<readonly string[]>;
  /**
   * Skips the first waiting dead letter of a key, releases the key, and returns the dead letter. Returns null
   * and changes nothing if none waits, or if `letter` is given and is not the id of the first one.
   */
  skipHead(pipeline: string, key: string, letter?: string, check?: ResolveCheck): Promise<DeadLetter | null>;
  /** Discards all waiting and skipped dead letters of a key, releases the key, and returns their number. */
  discard(pipeline: string, key: string): Promise<number>;
  /**
   * Retries or discards those of these dead letters that are waiting or skipped, and no others. It releases a key only if its first
   * waiting dead letter is among them. Without this method, the dead letters of a group can only be listed and exported, and
   * only a skip can keep to a plan that was shown.
   */
  resolve?(
    pipeline: string,
    ids: readonly string[],
    action: 'retry' | 'discard',
    check?: ResolveCheck,
  ): Promise<{ readonly letters: number; readonly released: readonly string[] }>;
  /**
   * Discards these dead letters as `resolve` does, and deletes them at once, whatever their state. It changes nothing if one waits
   * under a key that is `released`, because the owner may have read it. `erase` needs this method.
   */
  erase?(pipeline: string, ids: readonly string[]): Promise<'erased' | 'released'>;
  /**
   * A key stays stored after its last dead letter, until the owner unparks it. Returns those of these keys that are, for `erase`.
   *
   * @param remove first deletes them. The pipeline must have no owner, which would then keep the key parked.
   */
  emptyKeys?(pipeline: string, keys: readonly string[], remove: boolean): Promise<readonly string[]>;
  close(): Promise<void>;
}
