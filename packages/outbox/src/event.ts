import type { EventKey } from './key.js';

/** A value that has a JSON, or something whose `toJSON` returns one. Checked when it is written. */
export type Payload = unknown;

/** A value for an additional outbox column. Numbers and bigints are sent as text, so no digits are lost. */
export type ColumnValue = string | number | bigint | boolean | null;

/** An event to write to the outbox. */
export interface NewEvent {
  /** Default: a new UUIDv7. Must be a UUID in the table of the `strandline` preset. */
  readonly id?: string;
  /** The business key. Events with the same key are handled in commit order. */
  readonly key: EventKey;
  /** The event type, such as `order.paid`. Required unless the table has no type column. */
  readonly type?: string;
  /**
   * A JSON-serializable value, a string or bytes, according to `payloadFormat`. Null or undefined is stored as NULL.
   */
  readonly payload?: Payload;
  readonly headers?: Readonly<Record<string, unknown>>;
  /** Values for additional columns, by name. All events of one call must set the same columns. */
  readonly columns?: Readonly<Record<string, ColumnValue>>;
}
