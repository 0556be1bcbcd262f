import { randomUUID } from 'node:crypto';
import type { Logger } from '@strandline/core';
import type { HistoryConfig } from '../config/history.js';
import { errorFields } from '../support/error-fields.js';

/** Milliseconds for which a hold outlasts a process that has crashed. */
const LEASE = 300_000;

/** While a replay runs, no entry expires, and no row that an entry needs is pruned. */
export class Hold {
  readonly #save: (lapsesAt: number) => Promise<void>;
  readonly #log: Logger;
  #timer: NodeJS.Timeout | undefined;

  constructor({ store }: HistoryConfig, pipeline: string, log: Logger) {
    const hold = { holder: randomUUID(), cutoff: 0 };
    this.#save = (lapsesAt) => store.hold(pipeline, { ...hold, lapsesAt });
    this.#log = log;
  }

  async take(): Promise<void> {
    await this.#save(Date.now() + LEASE);
    this.#timer = setInterval(() => void this.#try(Date.now() + LEASE), LEASE / 5).unref();
  }

  /** Idempotent. Never rejects. */
  async release(): Promise<void> {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#try(0);
  }

  #try(lapsesAt: number): Promise<void> {
    return this.#save(lapsesAt).catch((error: unknown) => {
      this.#log.warn({ err: errorFields(error) }, "cannot update the replay's hold on the history");
    });
  }
}
