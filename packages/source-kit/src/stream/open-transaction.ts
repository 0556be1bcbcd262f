import { warning, type Logger } from '@strandline/core';

/** @param steps how to find the transaction and end it */
function waitWarning(steps: string): ReturnType<typeof warning> {
  return warning(
    /** A warning: the pipeline waits for an open transaction, and continues when that ends. If it stays open, end it. */
    'PIPELINE_OPEN_TRANSACTION',
    `If this lasts, ${steps}`,
  );
}

/** @param view where the server lists its transactions */
export function openTransaction(view: string): ReturnType<typeof warning> {
  return waitWarning(`find the transaction in ${view}, and commit it or end its session.`);
}

/** The transaction that a wait is for. */
export interface AwaitedTransaction {
  /** Such as `open transaction 812 of backend 4711`. */
  readonly name: string;
  /** They follow "If this lasts,". */
  readonly steps: string;
}

/** Logs one wait for open transactions. The pipeline reads the field `waitsFor` of these lines, and shows it in its status. */
export class TransactionWait {
  readonly #log: Logger;
  readonly #fields: object;
  readonly #message: string;
  #name: string | null = null;
  #hasEnded = false;

  constructor(log: Logger, fields: object, message: string) {
    this.#log = log;
    this.#fields = fields;
    this.#message = message;
  }

  /** Each transaction is logged once. */
  report({ name, steps }: AwaitedTransaction): void {
    if (this.#hasEnded || name === this.#name) return;
    this.#name = name;
    this.#log.warn({ ...this.#fields, ...waitWarning(steps), waitsFor: name }, this.#message);
  }

  end(): void {
    if (this.#name !== null && !this.#hasEnded)
      this.#log.info({ ...this.#fields, waitsFor: null }, 'the wait for open transactions has ended');
    this.#hasEnded = true;
  }
}
