import type { Logger } from '@strandline/core';

/** What a source has logged about the open transaction that it waits for. */
export interface TransactionWaitView {
  /** Such as `open transaction 812 of backend 4711`. */
  readonly name: string;
  readonly remedy: string;
}

/**
 * Keeps the wait that a source reports in the field `waitsFor` of its log lines, until a line has null there. A source can wait deep
 * in any of its calls, where the logger is all that it has of the pipeline.
 */
export class TransactionWatch implements Logger {
  readonly #log: Logger;
  readonly #seen: { current?: TransactionWaitView | undefined };

  constructor(log: Logger, seen: { current?: TransactionWaitView | undefined } = {}) {
    this.#log = log;
    this.#seen = seen;
  }

  get current(): TransactionWaitView | undefined {
    return this.#seen.current;
  }

  debug(fields: object, message: string): void {
    this.#log.debug(fields, message);
  }

  info(fields: object, message: string): void {
    if (fieldsOf(fields).waitsFor === null) this.#seen.current = undefined;
    this.#log.info(fields, message);
  }

  warn(fields: object, message: string): void {
    const { code, waitsFor: name, remedy } = fieldsOf(fields);
    if (code === 'PIPELINE_OPEN_TRANSACTION' && typeof name === 'string' && typeof remedy === 'string')
      this.#seen.current = { name, remedy };
    this.#log.warn(fields, message);
  }

  error(fields: object, message: string): void {
    this.#log.error(fields, message);
  }

  isLevelEnabled(level: string): boolean {
    return this.#log.isLevelEnabled?.(level) !== false;
  }

  child(fields: Record<string, unknown>): Logger {
    const child = this.#log.child(fields);
    // The logger of one key is `ctx.log`, whose lines are the handler's own.
    return 'key' in fields ? child : new TransactionWatch(child, this.#seen);
  }
}

/** An application can log through a pipeline's logger too, and pass anything. */
function fieldsOf(fields: unknown): Readonly<Partial<Record<'code' | 'waitsFor' | 'remedy', unknown>>> {
  return fields ?? {};
}
