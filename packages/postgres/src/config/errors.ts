import { StrandlineError } from '@strandline/core';

/** The error codes of this package. They are stable, so scripts and alerts may match on them. */
export type PostgresErrorCode =
  /** An option or the URL is invalid, or the pipeline name is in use. Correct the option that the message names. */
  | 'PG_CONFIG'
  /**
   * The server is unreachable, locked or silent, or TLS failed. Check the host, port, network and TLS parameters. A running
   * pipeline retries.
   */
  | 'PG_UNREACHABLE'
  /** The login was refused. Check the credentials, `sslmode` and `pg_hba.conf`. */
  | 'PG_AUTHENTICATION'
  /** The database does not exist. Correct its name in the URL. */
  | 'PG_DATABASE_MISSING'
  /** The server is older than PostgreSQL 14. Upgrade it. */
  | 'PG_VERSION'
  /** The URL leads to a connection pooler that does not pass replication on. Connect directly to Postgres. */
  | 'PG_POOLER'
  /** `wal_level` is too low. Set it to `logical`, and restart the server. */
  | 'PG_WAL_LEVEL'
  /** The server is a standby. Connect to the primary. */
  | 'PG_READ_ONLY'
  /** The role may not replicate, or may not read the table. Run the `alter role` or `grant` in the message. */
  | 'PG_PRIVILEGE'
  /** The outbox table does not exist. Create it, or correct `outbox.table`. Names are case-sensitive. */
  | 'PG_TABLE_MISSING'
  /**
   * The table or a partition is, or was, unlogged, temporary or foreign. Run `alter table … set logged`. If rows were missed,
   * recover the gap.
   */
  | 'PG_TABLE_UNLOGGED'
  /** Other tables inherit from the outbox, and their rows would not be delivered. Use partitioning, or end the inheritance. */
  | 'PG_TABLE_INHERITED'
  /** The table was renamed, or changed while it was being queried. Set `outbox.table` to the new name, or rename it back. */
  | 'PG_TABLE_CHANGED'
  /** A mapped column is not in the stream. Correct the mapping, or add or publish the column. */
  | 'PG_COLUMN_MISSING'
  /**
   * The publication does not exist, or is newer than the slot's position. Run the statement in the message as the table's
   * owner. If the slot predates it, recover the gap.
   */
  | 'PG_PUBLICATION_MISSING'
  /** The publication omits the table, its inserts, some rows or a mapped column. Alter it, or name a new one in `publication`. */
  | 'PG_PUBLICATION_MISMATCH'
  /**
   * The publication or table changed, and rows may be missing from the stream. Restore the publication and restart. If rows
   * were missed, recover the gap.
   */
  | 'PG_PUBLICATION_CHANGED'
  /** The slot does not exist, for example after a failover. Recover the gap. For a new pipeline with `create: false`, create the slot. */
  | 'PG_SLOT_MISSING'
  /** The slot is physical, temporary or two-phase, or has another database or plugin. Set another `slot`, or drop this one. */
  | 'PG_SLOT_MISMATCH'
  /**
   * The server invalidated the slot, or a copied slot cannot decode. Recover the gap. Raise `max_slot_wal_keep_size` or
   * `idle_replication_slot_timeout`.
   */
  | 'PG_SLOT_LOST'
  /**
   * The slot is past the saved offset: it was advanced or recreated, the offset store was restored, or the slot is a copy that
   * omits commits. Recover the gap.
   */
  | 'PG_SLOT_ADVANCED'
  /** Another program or process is reading the slot. Stop it, or set another `slot`. */
  | 'PG_SLOT_IN_USE'
  /** No replication slot is free. Drop an unused slot, or raise `max_replication_slots`. */
  | 'PG_SLOT_LIMIT'
  /**
   * The slot does not retain the WAL that a replay or tail needs. Start later. For the future, configure `history` or `retention`.
   * `verify` reports a lost slot with this code, and its `causeCode`.
   */
  | 'PG_HISTORY_GONE'
  /**
   * The slot exists without an offset, so the start snapshot may be unfinished, or it is a copy that omits commits. If it
   * finished, set `start: 'now'`. Otherwise drop the slot.
   */
  | 'PG_OFFSET_MISSING'
  /**
   * The offset belongs to another server, database or slot, as after a major upgrade. Correct the URL, or
   * recover the gap.
   */
  | 'PG_OFFSET_FOREIGN'
  /** A failover or restore lost commits that were already read. Run the printed `setval`, then `strandline verify --repair`. */
  | 'PG_TIMELINE'
  /**
   * The database was restored to a state before the offset. Review the effects of the lost events, then run the commands in
   * the message.
   */
  | 'PG_RESTORED'
  /**
   * `synchronous_standby_names` has `*` and no standby is connected, so commits would wait for their own events. Transient.
   * Start a standby, or clear the setting.
   */
  | 'PG_SYNC_STANDBY'
  /** The start snapshot cannot sort the table, or began in another order. Correct `outbox.snapshotOrder`, or add a primary key. */
  | 'PG_SNAPSHOT_ORDER'
  /** `outbox.snapshotWhere` is not a valid condition. Write only the SQL that would follow `WHERE`. */
  | 'PG_SNAPSHOT_FILTER'
  /** Too many rows were inserted for an interrupted snapshot to resume. Take a new snapshot with the commands in the message. */
  | 'PG_SNAPSHOT_STALE'
  /** No column gives the age of a row. Set `prune.createdAt`, or `keep: 0`. */
  | 'PG_PRUNE_TIME'
  /** The table has no primary key. Add one. */
  | 'PG_PRUNE_KEY'
  /** The query for old rows timed out. Create the index or run the `vacuum` in the message. */
  | 'PG_PRUNE_SLOW'
  /** The source reads only messages, so there is nothing to prune. Remove `prune`. */
  | 'PG_PRUNE_TABLE'
  /** The role may not delete rows, or may not read replica lag. Run the statement in the message. */
  | 'PG_PRUNE_PRIVILEGE'
  /** The server rejected a query of the outbox. Check the column names and conditions in `outbox`. */
  | 'PG_QUERY'
  /**
   * A row cannot be mapped: its id is NULL, a JSON path is unreadable, or the key function failed. Correct the mapping, or
   * skip the event.
   */
  | 'PG_ROW'
  /**
   * A row refers to a large object that no longer exists. Restore the object with the statement in the message, or skip the
   * event. Unlink objects only after delivery.
   */
  | 'PG_LARGE_OBJECT'
  /** A row or message has no key. Set `nullKey: 'unordered'`, map another key, or skip the event. */
  | 'PG_NULL_KEY'
  /** A logical message is not a transactional JSON object. Fix the producer, and skip the event. */
  | 'PG_MESSAGE'
  /** A replication message is malformed. Check for a proxy in between. Otherwise report a bug. */
  | 'PG_PROTOCOL'
  /** A position or time is malformed. Write a position such as `16/B374D848:3`, or an ISO 8601 time. */
  | 'PG_POSITION'
  /** The server refused to stream from the slot. Transient unless known to be final. Check the server's log. */
  | 'PG_STREAM';

export class PostgresSourceError extends StrandlineError<PostgresErrorCode> {
  override readonly name = 'PostgresSourceError';
}
