import { createHash, randomUUID } from 'node:crypto';
import type { Logger } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../../config/config.js';
import type { HistoryConfig } from '../../config/history.js';
import { errorFields } from '../../support/error-fields.js';

/** Milliseconds for which a pin outlasts a process that has crashed. */
const LEASE = 300_000;

/** Milliseconds for which an unfinished replay can be resumed for certain. Nothing else ends the pin of a forgotten one. */
const RESUMABLE = 86_400_000;

/** Keeps the history between the attempts at a replay. One from `earliest` begins just where the entries expire next. */
export async function pinWhileUnfinished(
  config: PipelineConfig,
  replay: string,
  isUnfinished: boolean,
): Promise<void> {
  const holder = createHash('sha256').update(replay).digest('hex').slice(0, 36);
  const lapsesAt = isUnfinished ? Date.now() + RESUMABLE : 0;
  await config.history?.store.hold(storedAs(config), { holder, cutoff: 0, lapsesAt });
}

/** While a replay runs, no entry expires, and no row that an entry needs is pruned. */
export class Pin {
  readonly #save: (lapsesAt: number) => Promise<void>;
  readonly #log: Logger;
  #timer: NodeJS.Timeout | undefined;

  constructor({ store }: HistoryConfig, pipeline: string, log: Logger) {
    const pin = { holder: randomUUID(), cutoff: 0 };
    this.#save = (lapsesAt) => store.hold(pipeline, { ...pin, lapsesAt });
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
