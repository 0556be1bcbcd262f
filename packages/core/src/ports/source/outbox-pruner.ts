import type { OutboxEvent } from '../../events/event.js';
import type { RemedyCommand } from '../../remedy/remedy.js';
import type { LogReaderRequest } from './log-reader.js';
import type { RegisteredPipeline } from '../offsets/offset.js';
import type { Position } from '../../position.js';
import type { SourceIdentity } from '../offsets/source-identity.js';

/**
 * The source of a row's age: a column, or an id that contains a timestamp. It decides only how long a settled
 * row is kept. Whether a row is settled does not depend on any clock.
 */
export type RowTime = string | { readonly id: 'uuidv7' | 'ulid' };

export interface PrunerRequest extends Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'> {
  /** Milliseconds for which a row is kept, by the server's clock. With 0 it is deleted once it is settled. */
  readonly keep: number;
  /** Null means the column `created_at`, which is not needed if `keep` is 0. */
  readonly createdAt: RowTime | null;
  /** Replication slots that pruning does not wait for. */
  readonly ignoreSlots: readonly string[];
  /** Connection strings of replicas whose lag the server does not report. */
  readonly replicas: readonly string[];
  /** Only reads: takes no lock, and needs no delete privilege. */
  readonly dryRun: boolean;
}

/** The primary key of a row: the server's text of each column. */
export type RowKey = readonly string[];

/** One page of a table scan. */
export interface RowScan {
  /** The rows that are old enough. */
  readonly old: readonly RowKey[];
  /** The event id of each of them, if it was asked for. */
  readonly ids?: readonly string[];
  /** The number of rows scanned. */
  readonly looked: number;
  /** The last row scanned, where the next page begins; null at the end. */
  readonly last: RowKey | null;
}

/**
 * Whether a pipeline reads an outbox. `unknown` means that its offset does not say, and is treated as
 * `reads`.
 */
export type Relation = 'reads' | 'other' | 'unknown';

/** Why rows cannot be deleted yet. */
export interface HeldBack {
  /** The blocker, such as `pipeline order-mails` or `slot debezium`. */
  readonly who: string;
  /** Its position; null if that is not meaningful. */
  readonly at: Position | null;
  readonly why: string;
  /** Present if `why` names commands. */
  readonly commands?: readonly RemedyCommand[];
}

/** A partition that can be dropped. */
export interface OldPartition {
  readonly name: string;
  /** It is already detached, possibly by a process that has since ended. */
  readonly setAside: boolean;
}

export interface ReplicaLag {
  readonly name: string;
  /** Lag in milliseconds; null if the server does not report it. */
  readonly time: number | null;
  /** Lag in bytes of log; null if the server does not report it. */
  readonly bytes: number | null;
}

/** A server's load and replica lag. */
export interface ServerLoad {
  /** Active sessions, excluding Strandline's. */
  readonly active: number;
  readonly replicas: readonly ReplicaLag[];
}

/** A deletion after which some of its rows are still in the table, as when a foreign key refers to them. */
export interface RemainingRows {
  readonly removed: number;
  readonly remaining: readonly RowKey[];
  /** It is reported, so it must not quote a row. */
  readonly reason: string;
}

/** The result of a deletion. A number counts the deleted rows, and means that none remains. */
export type Removal = number | 'locked' | RemainingRows;

/** A place outside the outbox's rows that has, or may have, the payloads of erased events. */
export interface RemainingCopy {
  /** Neither text may quote a row. */
  readonly problem: string;
  readonly remedy: string;
  /** SQL with which a privileged user deletes it, after the rows. */
  readonly statements: readonly string[];
}

/** Some rows as they were at one moment. A row that has changed since, or has taken the id of one, is never deleted. */
export interface RowErasure {
  /** Unix milliseconds. Every row that was visible has a commit time up to this one, and no later commit has. */
  readonly committedBy: number;
  /** One of the ids that several rows have; null if there is none. */
  readonly sharedId: string | null;
  /** Such a row cannot be listed. */
  readonly hasRowsWithoutId: boolean;
  /** By id, references to the content that a row keeps elsewhere, such as large objects. The caller stores them before `remove`. */
  readonly copies: ReadonlyMap<string, readonly string[]>;
  /** Deletes the rows with these ids. It leaves those that the user may not delete. */
  remove(ids: readonly string[]): Promise<void>;
  /** The same as statements that any session can run, at any later time. */
  statements(ids: readonly string[]): readonly string[];
  /**
   * Deletes these `copies`, also of an earlier erasure, as far as the user may, and names every place that may still have a payload.
   *
   * @param lacksRows some erased events had lost their rows before, so their `copies` are unknown
   */
  removeCopies(copies: readonly string[], lacksRows: boolean): Promise<readonly RemainingCopy[]>;
}

/**
 * A session that holds the exclusive right to prune an outbox. The caller must keep this order: `look` for
 * rows, *then* get the `end` of the log, which follows every row seen, and `remove` the rows once `heldBack`
 * returns nothing for that position.
 */
export interface OutboxPruner extends AsyncDisposable {
  /** A display name, such as `shop.public.outbox`. */
  readonly outbox: string;
  /** Decides from an offset's source identity whether its pipeline reads this outbox. */
  relationOf(identity: SourceIdentity): Relation;
  /**
   * For a pipeline of a release without checkpoints, whose offset is elsewhere: whether it is known to read other tables, or
   * `heldBack` waits for it anyway.
   *
   * @param keyMapping the description that it has recorded; null if its release records none
   */
  isAccountedFor?(pipeline: string, keyMapping: string | null): Promise<boolean>;
  /**
   * Scans rows in key order, or by age if an index allows it.
   *
   * @param withIds also return event ids, so that the caller can keep some old rows and scan past them. An
   * empty `after` then starts a scan in key order.
   */
  look(after: RowKey | null, limit: number, withIds?: boolean): Promise<RowScan>;
  /** The event ids of a partition's rows, in pages. */
  idsIn?(partition: OldPartition): AsyncIterable<readonly string[]>;
  /** Everything that was visible to this session before the call had committed before this position. */
  end(): Promise<Position>;
  /**
   * Lists the pipelines and other log readers that are not known to have settled everything up to the
   * position.
   *
   * @param named pipelines that must have settled it on this server, even if their offset belongs to another
   * one
   */
  heldBack(
    end: Position,
    pipelines: readonly RegisteredPipeline[],
    named: readonly string[],
  ): Promise<readonly HeldBack[]>;
  /** Deletes rows in one short transaction. Returns `locked` if one of them is locked. */
  remove(keys: readonly RowKey[]): Promise<Removal>;
  /**
   * Reads each table once, and chooses rows for `erase`. Their positions and transactions are placeholders. It needs neither lock nor
   * privilege, so a session with `dryRun` has it too.
   */
  erasure?(isWanted: (row: OutboxEvent) => boolean): Promise<RowErasure>;
  /** Lists the partitions whose rows are all old enough, oldest first. */
  partitions(): Promise<readonly OldPartition[]>;
  /**
   * Detaches a partition, so that it gets no new rows and all its rows are visible. Returns `locked` if the
   * table is in use, or `refused` (and logs why) if its rows must be deleted individually.
   */
  setAside(partition: OldPartition): Promise<'done' | 'locked' | 'refused'>;
  /** Drops a detached partition. Returns `refused` if another object depends on it. */
  drop(partition: OldPartition): Promise<'done' | 'locked' | 'refused'>;
  load(): Promise<ServerLoad>;
  /**
   * Counts the rows that are old enough, and finds the oldest row's time (ISO 8601 UTC, or null). Scans the
   * whole table.
   */
  survey(): Promise<{ readonly old: number; readonly oldest: string | null }>;
  /** The oldest row's time, if it is known without scanning the whole table. */
  oldest(): Promise<string | null>;
}
