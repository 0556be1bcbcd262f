import {
  integerText,
  LazyEvent,
  type EventTexts,
  type PayloadFormat,
  type Position,
  type Transaction,
} from '@strandline/core';
import { formatLsn, type Lsn } from '../position/lsn.js';
import { rowPosition } from '../position/position.js';
import { formatMicros } from '../position/timestamps.js';

/** The server's invalid transaction id, used for a message that belongs to no transaction. */
export const NO_TRANSACTION = 0;

/** The data that all rows of one transaction share. */
export interface TransactionContext {
  /** The server's transaction id, unsigned. */
  readonly xid: number;
  /** Microseconds since 2000-01-01 UTC. */
  readonly commitMicros: bigint;
  /** The start of the commit record. Absent for rows that are read from the table. */
  readonly commitLsn?: Lsn;
  /** The commit time as text, cached on first use. */
  commitTime?: string | undefined;
  /** The start of the commit record as text, cached on first use. */
  commitLsnText?: string | undefined;
  /** Its rows refer to large objects, which can be read only once it is visible. */
  hasLargeObjects?: boolean;
}

/** An event's position, or the LSN of its transaction's commit record, from which the position is built. */
export type PositionOrLsn = Position | Lsn;

export class PostgresEvent extends LazyEvent {
  #positionOrLsn: PositionOrLsn;
  readonly #context: TransactionContext;
  readonly #ordinal: number;

  constructor(
    texts: EventTexts,
    readonly key: string,
    positionOrLsn: PositionOrLsn,
    table: string,
    format: PayloadFormat,
    context: TransactionContext,
    ordinal: number,
  ) {
    super(texts, table, format);
    this.#positionOrLsn = positionOrLsn;
    this.#context = context;
    this.#ordinal = ordinal;
  }

  /** Built on first access, because most events' positions are never read. */
  get position(): Position {
    if (typeof this.#positionOrLsn === 'bigint') {
      this.#context.commitLsnText ??= formatLsn(this.#positionOrLsn);
      this.#positionOrLsn = rowPosition(this.#context.commitLsnText, this.#ordinal);
    }
    return this.#positionOrLsn;
  }

  get transaction(): Transaction {
    const context = this.#context;
    context.commitTime ??= formatMicros(context.commitMicros);
    return { id: integerText(context.xid), ordinal: this.#ordinal, commitTime: context.commitTime };
  }
}
