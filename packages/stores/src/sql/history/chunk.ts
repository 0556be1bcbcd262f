import { recordedTimeOf, type EventContent, type HistoryEntry } from '@strandline/core';
import { ByteReader, ByteWriter } from './bytes.js';
import { NumberColumn, TextColumn } from './columns.js';
import { microsOf, timeOf } from './commit-time.js';
import { Pattern } from './text-pattern.js';

/*
 * A chunk is a run of entries. Each has a byte that says which of its fields deviate from what their columns expect, then what those
 * columns write, and its checksum. A general compressor gains less: what is left are checksums, keys and UUIDs, which are random.
 */

const DEVIATES = { id: 1, key: 2, position: 4, transaction: 8, table: 16, ordinal: 32, time: 64 } as const;
/** In the same byte: the commit time is written out, because a Kafka producer can set any time. */
const TIME_TEXT = 128;
/** The column of ordinals has each one times 4, plus these. */
const FLAG = { filtered: 1, content: 2 } as const;
/** Microseconds from the base, such that a step between two of them is a safe integer. */
const MAX_ELAPSED = 2 ** 50;

const EMPTY = new Pattern('');

/** What the columns of each chunk in a segment start from: the values of the segment's first entry. */
export class Base {
  /** Position, transaction, ordinal and table, each on a line. The table comes last, because a message prefix can have a line feed. */
  readonly coordinates: string;
  /** Microseconds since 1970. */
  readonly time: number;
  #patterns: readonly Pattern[] | undefined;

  static of({ position, transaction, table }: HistoryEntry): Base {
    const time = microsOf(recordedTimeOf(transaction));
    const coordinates = `${position}\n${transaction.id}\n${String(transaction.ordinal)}\n${table}`;
    return new Base(coordinates, Number.isSafeInteger(time) ? time : 0);
  }

  constructor(coordinates: string, time: number) {
    this.coordinates = coordinates;
    this.time = time;
  }

  /** Those of the position, the transaction and the table. */
  get patterns(): readonly Pattern[] {
    if (this.#patterns !== undefined) return this.#patterns;
    const [position = '', transaction = '', , ...table] = this.coordinates.split('\n');
    return (this.#patterns = [position, transaction, table.join('\n')].map((text) => new Pattern(text)));
  }
}

class Columns {
  readonly id = new TextColumn(EMPTY);
  readonly key = new TextColumn(EMPTY);
  readonly position: TextColumn;
  readonly transaction: TextColumn;
  readonly table: TextColumn;
  readonly ordinal = new NumberColumn();
  readonly time = new NumberColumn();

  constructor({ patterns: [position = EMPTY, transaction = EMPTY, table = EMPTY] }: Base) {
    this.position = new TextColumn(position);
    this.transaction = new TextColumn(transaction);
    this.table = new TextColumn(table);
  }
}

export class ChunkWriter {
  readonly out = new ByteWriter();
  readonly #base: Base;
  readonly #columns: Columns;

  constructor(base: Base) {
    this.#base = base;
    this.#columns = new Columns(base);
  }

  add(
    { id, key, position, table, transaction, checksum, filtered }: HistoryEntry,
    hasContent: boolean,
  ): void {
    const { out } = this;
    const columns = this.#columns;
    const headAt = out.length;
    out.varint(0);
    const flags = (filtered === true ? FLAG.filtered : 0) + (hasContent ? FLAG.content : 0);
    let head = 0;
    if (columns.id.write(out, id)) head += DEVIATES.id;
    if (columns.key.write(out, key)) head += DEVIATES.key;
    if (columns.position.write(out, position)) head += DEVIATES.position;
    if (columns.transaction.write(out, transaction.id)) head += DEVIATES.transaction;
    if (columns.table.write(out, table)) head += DEVIATES.table;
    if (columns.ordinal.write(out, 4 * transaction.ordinal + flags)) head += DEVIATES.ordinal;
    const time = recordedTimeOf(transaction);
    const micros = microsOf(time);
    const elapsed = micros - this.#base.time;
    if (!Number.isSafeInteger(micros) || Math.abs(elapsed) > MAX_ELAPSED) {
      head += TIME_TEXT;
      out.text(time);
    } else if (columns.time.write(out, elapsed)) head += DEVIATES.time;
    out.uint32(checksum);
    out.set(headAt, head);
  }
}

/** A stored entry, valid until the next one is read. */
export interface StoredEntry {
  readonly id: string;
  readonly key: string;
  readonly checksum: number;
  readonly hasContent: boolean;
  entry(content: EventContent | null): HistoryEntry;
}

export class ChunkReader implements StoredEntry {
  checksum = 0;
  readonly #base: Base;
  readonly #input: ByteReader;
  readonly #columns: Columns;
  #timeText: string | null = null;
  /** The entries of a transaction share their commit time. */
  #formatted = { elapsed: NaN, text: '' };

  constructor(data: Buffer, base: Base) {
    this.#base = base;
    this.#input = new ByteReader(data);
    this.#columns = new Columns(base);
  }

  /** Moves to the next entry. False at the end. */
  next(): boolean {
    const input = this.#input;
    const columns = this.#columns;
    if (input.isDone) return false;
    const head = input.byte();
    columns.id.read(input, (head & DEVIATES.id) !== 0);
    columns.key.read(input, (head & DEVIATES.key) !== 0);
    columns.position.read(input, (head & DEVIATES.position) !== 0);
    columns.transaction.read(input, (head & DEVIATES.transaction) !== 0);
    columns.table.read(input, (head & DEVIATES.table) !== 0);
    columns.ordinal.read(input, (head & DEVIATES.ordinal) !== 0);
    this.#timeText = head >= TIME_TEXT ? input.text() : null;
    if (this.#timeText === null) columns.time.read(input, (head & DEVIATES.time) !== 0);
    this.checksum = input.uint32();
    return true;
  }

  get id(): string {
    return this.#columns.id.text(this.#input);
  }

  get key(): string {
    return this.#columns.key.text(this.#input);
  }

  get hasContent(): boolean {
    return (this.#columns.ordinal.value & FLAG.content) !== 0;
  }

  entry(content: EventContent | null): HistoryEntry {
    const [input, { position, transaction, table, ordinal, time }] = [this.#input, this.#columns];
    if (this.#timeText === null && this.#formatted.elapsed !== time.value)
      this.#formatted = { elapsed: time.value, text: timeOf(this.#base.time + time.value) };
    const entry = {
      id: this.id,
      key: this.key,
      position: position.text(input),
      table: table.text(input),
      transaction: {
        id: transaction.text(input),
        ordinal: Math.floor(ordinal.value / 4),
        commitTime: this.#timeText ?? this.#formatted.text,
      },
      checksum: this.checksum,
      content,
    };
    return (ordinal.value & FLAG.filtered) === 0 ? entry : { ...entry, filtered: true };
  }
}
