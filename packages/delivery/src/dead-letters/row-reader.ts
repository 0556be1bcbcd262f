import type { Logger, OutboxEvent } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { CompleteOutbox } from '../support/complete-ports.js';
import { currentRows, type ReplacedAmong } from '../support/current-rows.js';

/** Reads the rows of undeliverable events for any number of keys, on one connection that is open only while they wait. */
export class RowReader {
  readonly #open: () => Promise<CompleteOutbox | null>;
  #outbox: CompleteOutbox | null = null;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor({ name, source }: PipelineConfig, log: Logger, signal: AbortSignal) {
    this.#open = () => source.outbox({ pipeline: name, signal, log });
  }

  /** See `currentRows`. Every result is null for a source without a table. */
  read(events: readonly OutboxEvent[], replacedAmong?: ReplacedAmong): Promise<(OutboxEvent | null)[]> {
    this.#waiting += 1;
    const rows = this.#last.then(async () => {
      try {
        this.#outbox ??= await this.#open();
        return await currentRows(this.#outbox, events, replacedAmong);
      } finally {
        this.#waiting -= 1;
        if (this.#waiting === 0) await this.#close();
      }
    });
    this.#last = rows.catch(() => undefined);
    return rows;
  }

  async #close(): Promise<void> {
    const outbox = this.#outbox;
    this.#outbox = null;
    await outbox?.close();
  }
}
