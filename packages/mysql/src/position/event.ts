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
  /** When it was logged, Unix milliseconds; the log has whole seconds. */
  readonly timestamp: number;
  /** Takes the place of `timestamp` in `event.transaction`. */
  readonly commitTime?: string;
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
    const context = this.#context;
    const commitTime = context.commitTime ?? commitTimeOf(context.timestamp);
    return { id: context.id, ordinal: this.#ordinal, commitTime };
  }
}

/** Consecutive commits mostly share their timestamp, and `toISOString` costs as much as decoding a row. */
const lastCommit = { timestamp: NaN, text: '' };

function commitTimeOf(timestamp: number): string {
  if (timestamp !== lastCommit.timestamp) {
    lastCommit.text = new Date(timestamp).toISOString().replace('Z', '000Z');
    lastCommit.timestamp = timestamp;
  }
  return lastCommit.text;
}
