import { isUndeliverable, type LogReader, type Position } from '@strandline/core';
import type { HandlerWarnings } from './handler-warnings.js';
import { LogSlice, type EventSelection, type LogEnd } from '../reading/log-slice.js';
import type { Tally } from '../report/tally.js';
import type { ReplayWork } from '../report/replay.js';

/** A dry run: counts the events that a replay would handle. */
export class DryRunWork implements ReplayWork {
  readonly #reader: LogReader;
  readonly #range: LogEnd;
  readonly #slice: LogSlice;
  readonly #tally: Tally;
  readonly #warnings: HandlerWarnings | undefined;
  #isStopped = false;

  constructor(
    reader: LogReader,
    range: LogEnd,
    filter: EventSelection,
    tally: Tally,
    warnings?: HandlerWarnings,
  ) {
    this.#reader = reader;
    this.#range = range;
    this.#slice = new LogSlice(reader, filter, range);
    this.#tally = tally;
    this.#warnings = warnings;
  }

  async run(): Promise<void> {
    try {
      if (this.isDone) return;
      for await (const { events } of this.#slice.read()) {
        for (const event of events) {
          // A replay passes over such an event, or stops at it.
          if (isUndeliverable(event)) this.#tally.passedOver += 1;
          else this.#tally.add(event);
        }
        this.#warnings?.wouldHandle(events);
      }
    } catch (error) {
      if (!this.#isStopped) throw error;
    } finally {
      await this.#warnings?.settled();
      await this.#reader.close();
    }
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
}
