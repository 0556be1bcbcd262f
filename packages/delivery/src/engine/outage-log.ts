import type { Logger } from '@strandline/core';
import { errorWarning } from '../support/warnings.js';

interface OutageMessages {
  readonly began: string;
  readonly ended: string;
}

/** Logs one line when a store begins to fail, and one when it works again. Each store needs its own. */
export class OutageLog {
  isFailing = false;
  readonly #log: Logger;
  readonly #messages: OutageMessages;

  constructor(log: Logger, messages: OutageMessages) {
    this.#log = log;
    this.#messages = messages;
  }

  failed(error: unknown): void {
    if (!this.isFailing) this.#log.warn(errorWarning(error), this.#messages.began);
    this.isFailing = true;
  }

  /** Call it only after an answer of that store. A step that had nothing to write shows nothing. */
  succeeded(fields: object): void {
    if (this.isFailing) this.#log.info(fields, this.#messages.ended);
    this.isFailing = false;
  }
}
