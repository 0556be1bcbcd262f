import type { Position } from '../position.js';

/** The transaction that an event was committed in. */
export interface Transaction {
  /** The server's transaction id as text. Postgres: the 32-bit xid, unsigned. MySQL and MariaDB: the GTID, or else `file:offset`. */
  readonly id: string;
  /** The 1-based index of the event among the outbox rows of its transaction. */
  readonly ordinal: number;
  /**
   * The commit time by the server's clock, ISO 8601 UTC with microseconds. The binlog has whole seconds. On Kafka it is the
   * record's timestamp.
   */
  readonly commitTime: string;
  /**
   * The time of the transaction's statements in the binlog, if it differs from `commitTime`. For example, an insert began in one
   * second, and committed in a later one. A dead letter has this time as its `commitTime`.
   */
  readonly statementTime?: string;
}

/** How `event.payload` is decoded: parsed as JSON, as a Buffer, or left as text. */
export type PayloadFormat = 'json' | 'bytes' | 'text';

/**
 * One committed insert of an outbox table, or one message of a tableless outbox. Each call of a handler or filter gets its
 * own copy, so changing it affects no other call and nothing that is stored.
 */
export interface OutboxEvent {
  /** The outbox row's id, as text. It is the same on every redelivery, so handlers can deduplicate on it. */
  readonly id: string;
  /**
   * Present only if an earlier event of the table has had this id, and an operator has accepted that. It tells the two apart, is
   * the same on every redelivery, and ends the idempotency key.
   */
  readonly reuse?: string;
  /**
   * The business key that orders events, as one canonical string: the server's own text of the column, so a
   * bigint key is the same string in the snapshot and in the stream. A key of several columns is the JSON
   * array of their texts.
   */
  readonly key: string;
  /** The mapped event type; null if none is mapped or the value is NULL. */
  readonly type: string | null;
  /**
   * The payload, decoded at the first access: json and jsonb are parsed, bytea is a Buffer, anything else is
   * its text. An integer beyond `Number.MAX_SAFE_INTEGER`, or below its negative, is a bigint.
   */
  readonly payload: unknown;
  /** The payload exactly as the server printed it; null for NULL. Webhooks and relays send this text. */
  readonly payloadText: string | null;
  /** How `payload` is decoded from `payloadText`. */
  readonly payloadFormat: PayloadFormat;
  /** The mapped headers column (a JSON object), parsed like the payload at the first access; empty when there is none. */
  readonly headers: Readonly<Record<string, unknown>>;
  /** The headers exactly as the server printed them; null for NULL, or when there is no such column. */
  readonly headersText: string | null;
  /** Further mapped columns (`outbox.columns`), as the server's own text. */
  readonly columns: Readonly<Record<string, string | null>>;
  /** The event's position in the source's log, such as `16/B374D848:3` on Postgres, or partition and offset on Kafka: `3:1042`. */
  readonly position: Position;
  /** The table with its schema (`public.outbox`), or the message prefix of a tableless outbox. */
  readonly table: string;
  /** The transaction that inserted the row. On Kafka it is the record itself. */
  readonly transaction: Transaction;
  /** The approximate size of the event in memory, which counts against `window.bytes`. */
  readonly bytes: number;
}
