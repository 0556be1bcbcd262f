import type { EventKey } from './key.js';

/** A value that has a JSON, or something whose `toJSON` returns one. Checked when it is written. */
export type Payload = unknown;

/** A value for an additional outbox column. Numbers and bigints are sent as text, so no digits are lost. */
export type ColumnValue = string | number | bigint | boolean | null;

/** An event to write to the outbox. */
export interface NewEvent {
  /** The event's id. It must be a UUID in the table of the `strandline` preset. Default: a new UUIDv7. */
  readonly id?: string;
  /** The business key: a string, a safe integer, a bigint, or an array of these. Events with the same key are handled in commit order. */
  readonly key: EventKey;
  /** The event type, such as `order.paid`. Required unless the table has no type column. */
  readonly type?: string;
  /**
   * A JSON value, a string or bytes, according to `payloadFormat`. Null or undefined is stored as NULL. A property that is
   * undefined is left out. A bigint is written as a number. Any other part that JSON would drop or change, such as NaN or a Map, is refused.
   */
  readonly payload?: Payload;
  /** Stored as a JSON object, without the properties that are undefined. */
  readonly headers?: Readonly<Record<string, unknown>>;
  /** Values for additional columns, by name. All events of one call must set the same columns. */
  readonly columns?: Readonly<Record<string, ColumnValue>>;
}
