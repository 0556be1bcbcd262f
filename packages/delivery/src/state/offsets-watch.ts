import { StrandlineError, type Logger } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { errorWarning } from '../support/warnings.js';

/** Consecutive failed checks after which one warning is logged. */
const WARN_AFTER = 3;

/** Checks that the offset store answers. A standby or an idle owner commits nothing, and would not notice an outage otherwise. */
export class OffsetsWatch {
  readonly #config: PipelineConfig;
  readonly #log: Logger;
  #isChecking = false;
  #failures = 0;

  constructor(config: PipelineConfig, log: Logger) {
    this.#config = config;
    this.#log = log;
  }

  get isReached(): boolean {
    return this.#failures === 0;
  }

  /** Called about once a second. Never rejects. */
  async sample(isOwner: boolean): Promise<void> {
    const { name, offsets, sqlControls } = this.#config;
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      await offsets.bookmarks.get(name, 'any');
      this.#failures = 0;
      if (isOwner) await sqlControls?.moveAgain();
    } catch (error) {
      // The SQL store and the source have problems of their own.
      if (error instanceof StrandlineError && !String(error.code).startsWith('OFFSETS_')) return;
      this.#failures += 1;
      this.#log[this.#failures === WARN_AFTER ? 'warn' : 'debug'](
        errorWarning(error),
        'cannot read the offset store',
      );
    } finally {
      this.#isChecking = false;
    }
  }
}
