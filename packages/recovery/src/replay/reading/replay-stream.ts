import type {
  LogReader,
  Offset,
  Position,
  SourceBatch,
  SourceIdentity,
  SourceStatus,
  SourceStream,
} from '@strandline/core';
import { Condition } from '@strandline/delivery';
import { LogSlice, type EventSelection } from './log-slice.js';
import { withRange, type ReplayRange } from '../request/range.js';

interface ReplayStreamOptions {
  readonly reader: LogReader;
  /** The replay's claimed offset. */
  readonly offset: Offset;
  readonly range: ReplayRange;
  readonly filter: EventSelection;
}

/**
 * Adapts a slice of the log to the stream that a session reads. A replay takes no lock in the source, so the epoch of
 * its offset alone decides which process owns it.
 *
 * The stream ends only once the whole slice is settled and saved. If it ended with the last event, the session would
 * begin to drain, and `drainTimeout` could cut slow handlers and retries short.
 */
export class ReplayStream implements SourceStream {
  readonly offset: Offset;
  readonly identity: SourceIdentity;
  readonly slice: LogSlice;
  /** The session has admitted every event of the slice. */
  isAdmitted = false;
  /** Never aborts: only a fenced commit reveals a takeover. */
  readonly lost: AbortSignal = new AbortController().signal;
  readonly #reader: LogReader;
  readonly #range: ReplayRange;
  #saved: Position;
  #isClosed = false;
  readonly #changed = new Condition();

  constructor({ reader, offset, range, filter }: ReplayStreamOptions) {
    this.offset = offset;
    this.identity = withRange(reader.identity, range);
    this.slice = new LogSlice(reader, filter, range);
    this.#reader = reader;
    this.#range = range;
    this.#saved = offset.watermark;
  }

  /** The whole slice is settled and saved. */
  get isDone(): boolean {
    const end = this.slice.isOver ? this.slice.position : this.#range.until;
    return this.compare(this.#saved, end) >= 0;
  }

  async *read(): AsyncGenerator<SourceBatch> {
    if (this.isDone) return;
    yield* this.slice.read();
    this.isAdmitted = this.slice.isOver;
    while (this.#awaitsCommit()) await this.#changed.wait();
  }

  /** The whole slice was read, but is not settled and saved yet. */
  #awaitsCommit(): boolean {
    return this.slice.isOver && !this.isDone && !this.#isClosed;
  }

  compare(a: Position, b: Position): number {
    return this.#reader.compare(a, b);
  }

  confirm(position: Position): void {
    this.#saved = position;
    this.#changed.notify();
  }

  status(): SourceStatus {
    return { state: this.#isClosed ? 'closed' : 'streaming', lagBytes: null, reconnects: 0 };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#changed.notify();
    await this.#reader.close();
  }
}
