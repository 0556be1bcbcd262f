import { isUndeliverable, type LogReader, type Position } from '@strandline/core';
import { LogSlice, type EventSelection } from './log-slice.js';
import type { ReplayRange } from './range.js';
import type { Tally } from './tally.js';
import type { ReplayWork } from './replay.js';

/** A dry run: counts the events that a replay would handle. */
export class DryRunWork implements ReplayWork {
  readonly retries = 0;
  /** Undeliverable events, which a replay passes over or stops at. */
  passedOver = 0;
  readonly heldKeys = 0;
  readonly insideHandler = false;
  readonly #reader: LogReader;
  readonly #range: ReplayRange;
  readonly #slice: LogSlice;
  readonly #tally: Tally;
  #isStopped = false;

  constructor(reader: LogReader, range: ReplayRange, filter: EventSelection, tally: Tally) {
    this.#reader = reader;
    this.#range = range;
    this.#slice = new LogSlice(reader, filter, range);
    this.#tally = tally;
  }

  async run(): Promise<void> {
    try {
      if (this.isDone) return;
      for await (const { events } of this.#slice.read()) {
        for (const event of events) {
          if (isUndeliverable(event)) this.passedOver += 1;
          else this.#tally.add(event);
        }
      }
    } catch (error) {
      if (!this.#isStopped) throw error;
    } finally {
      await this.#reader.close();
    }
  }

  /** A dry run saves no offset. */
  forget(): Promise<void> {
    return Promise.resolve();
  }

  stop(): void {
    this.#isStopped = true;
    void this.#reader.close();
  }

  get isDone(): boolean {
    return this.#slice.isOver || this.#reader.compare(this.position, this.#range.until) >= 0;
  }

  get position(): Position {
    return this.#slice.position;
  }

  get skipped(): number {
    return this.#slice.skipped;
  }
}
