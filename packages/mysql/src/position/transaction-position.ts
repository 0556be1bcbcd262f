import { integerText, type Position } from '@strandline/core';
import type { Decision, GroupStart } from './dump-plan.js';
import type { TransactionContext } from './event.js';
import type { GtidMark, SplitGtid } from './gtids.js';
import { formatAround, type FilePosition, type LogPoint } from './position.js';

type ReadGroup = GroupStart & { readonly before: GtidMark | null; readonly split?: SplitGtid | null };

/**
 * The positions of one transaction's rows. They differ only in the ordinal; the rest is formatted on first use.
 *
 * It lives as long as its events, so it copies the group's fields: the group would retain its decoded rows, and V8 may
 * allocate the objects of a literal, such as `at`, in the old generation once many of them have survived a collection.
 */
export class TransactionPositions implements TransactionContext {
  readonly split: SplitGtid | null;
  readonly timestamp: number;
  readonly committedAt: number;
  readonly #server: string;
  readonly #gtid: string;
  readonly #before: GtidMark | null;
  readonly #file: string;
  readonly #offset: number;
  readonly #begun: number | undefined;
  /** The oldest XA transaction that was undecided when this one was read. */
  readonly #undecided: ReadGroup | null;
  #around: readonly [string, string] | null = null;

  constructor(
    server: string,
    group: ReadGroup,
    timestamp: number,
    committedAt: number,
    undecided: ReadGroup | null,
  ) {
    this.#server = server;
    this.#gtid = group.gtid;
    this.#before = group.before;
    this.#file = group.at.file;
    this.#offset = group.at.offset;
    this.#begun = group.at.begun;
    this.#undecided = undecided;
    this.split = group.split ?? null;
    this.timestamp = timestamp;
    this.committedAt = committedAt;
  }

  get id(): string {
    return this.#gtid === '' ? idOf({ gtid: '', at: this.at }) : this.#gtid;
  }

  get at(): FilePosition {
    const file = this.#file;
    const offset = this.#offset;
    const begun = this.#begun;
    return begun === undefined ? { file, offset } : { file, offset, begun };
  }

  position(ordinal: number): Position {
    const around = this.#around ?? this.#format();
    // Most transactions have one row. The pieces would take more memory than its event.
    if (ordinal > 1) this.#around = around;
    return around[0] + String(ordinal) + around[1];
  }

  #format(): readonly [string, string] {
    const from = this.#undecided === null ? null : pointBefore(this.#undecided);
    return formatAround({
      server: this.#server,
      at: this.at,
      gtid: this.#gtid,
      executed: this.#before?.text ?? '',
      from,
    });
  }
}

/** The positions of rows of an XA transaction, which name its XA COMMIT. */
export class DecidedPositions implements TransactionContext {
  readonly id: string;
  readonly timestamp: number;
  readonly committedAt: number;
  readonly at: FilePosition;
  readonly #around: readonly [string, string];

  constructor(server: string, { group, executed, timestamp, committedAt, from }: Decision) {
    this.id = idOf(group);
    this.timestamp = timestamp;
    this.committedAt = committedAt;
    this.at = group.at;
    this.#around = formatAround({ server, at: group.at, gtid: group.gtid, executed, from });
  }

  position(ordinal: number): Position {
    return this.#around[0] + String(ordinal) + this.#around[1];
  }
}

/** A point between transactions in a log without GTIDs. Everything before it has committed. */
export class FilePoint {
  readonly #server: string;
  readonly #at: FilePosition;
  readonly #from: LogPoint | null;

  constructor(server: string, at: FilePosition, from: LogPoint | null) {
    this.#server = server;
    this.#at = at;
    this.#from = from;
  }

  position(): Position {
    const [before, after] = formatAround({
      server: this.#server,
      at: this.#at,
      gtid: '',
      executed: '',
      from: this.#from,
    });
    return `${before}0${after}`;
  }
}

/** The point at which a dump must start to read a transaction. */
export function pointBefore({ at, before }: ReadGroup): LogPoint {
  return { at, executed: before?.text ?? '' };
}

function idOf({ gtid, at }: GroupStart): string {
  return gtid === '' ? `${at.file}:${integerText(at.offset)}` : gtid;
}
