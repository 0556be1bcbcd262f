import {
  LazyEvent,
  type EventTexts,
  type PayloadFormat,
  type Position,
  type Transaction,
} from '@strandline/core';
import type { SplitGtid } from './gtids.js';
import type { FilePosition } from './position.js';

/** The data that all rows of one transaction share. */
export interface TransactionContext {
  /** The GTID where the server has one, else `file:offset` of the transaction's start. */
  readonly id: string;
  /** The GTID, if it is at hand in this form. */
  readonly split?: SplitGtid | null;
  /** Where it starts in the log; absent for rows of a snapshot. */
  readonly at?: FilePosition;
  /** The time of its statements in the log, Unix milliseconds; the log has whole seconds. */
  readonly timestamp: number;
  /** When it committed, likewise; by default at `timestamp`. */
  readonly committedAt?: number;
  /** For a row that is read again by its id: takes the place of `event.transaction`. */
  readonly recorded?: Transaction;
  /** Formats the position of a row. With GTIDs the text is long, so this is done on demand. */
  position(ordinal: number): Position;
}

/** The position is formatted on first access, because with GTIDs its text is long. */
export class MysqlEvent extends LazyEvent {
  readonly #key: string | null;
  readonly #context: TransactionContext;
  readonly #ordinal: number;
  readonly #indexedValue: string | null;
  #position: Position | null = null;

  constructor(
    texts: EventTexts,
    key: string | null,
    table: string,
    format: PayloadFormat,
    context: TransactionContext,
    ordinal: number,
    indexedValue: string | null = null,
  ) {
    super(texts, table, format);
    this.#key = key;
    this.#context = context;
    this.#ordinal = ordinal;
    this.#indexedValue = indexedValue;
  }

  /** The row's value in `TableFacts.indexedId`, by which the visibility check finds it. */
  get indexedValue(): string {
    return this.#indexedValue ?? this.id;
  }

  get key(): string {
    // A row without a key, where that is allowed, has a strand of its own.
    return this.#key ?? `unordered:${this.position}`;
  }

  get position(): Position {
    this.#position ??= this.#context.position(this.#ordinal);
    return this.#position;
  }

  get transaction(): Transaction {
    const { id, timestamp, committedAt = timestamp, recorded } = this.#context;
    if (recorded !== undefined) return { ...recorded };
    const ordinal = this.#ordinal;
    const commitTime = commitTimeOf(committedAt);
    // Not a spread, whose results have several hidden classes. Each new one makes V8 compile the event's whole path again.
    return committedAt === timestamp
      ? { id, ordinal, commitTime }
      : { id, ordinal, commitTime, statementTime: textOf(timestamp) };
  }
}

/** Consecutive commits mostly share their timestamp, and `toISOString` costs as much as decoding a row. */
const lastCommit = { timestamp: NaN, text: '' };

function commitTimeOf(timestamp: number): string {
  if (timestamp !== lastCommit.timestamp) {
    lastCommit.text = textOf(timestamp);
    lastCommit.timestamp = timestamp;
  }
  return lastCommit.text;
}

function textOf(timestamp: number): string {
  return new Date(timestamp).toISOString().replace('Z', '000Z');
}
