import { pasteable, type Logger, type RemedyCommand } from '@strandline/core';

/** Makes the commands of a line, and those of its `err`, ready to be pasted. */
export class RemedyLog implements Logger {
  readonly #log: Logger;
  readonly #pipeline: string;

  constructor(log: Logger, pipeline: string) {
    this.#log = log;
    this.#pipeline = pipeline;
  }

  debug(fields: object, message: string): void {
    this.#log.debug(fields, message);
  }

  info(fields: object, message: string): void {
    this.#log.info(this.#pasteable(fields), message);
  }

  warn(fields: object, message: string): void {
    this.#log.warn(this.#pasteable(fields), message);
  }

  error(fields: object, message: string): void {
    this.#log.error(this.#pasteable(fields), message);
  }

  isLevelEnabled(level: string): boolean {
    return this.#log.isLevelEnabled?.(level) !== false;
  }

  child(fields: Record<string, unknown>): Logger {
    const child = this.#log.child(fields);
    // The logger of one key is `ctx.log`, whose lines are the handler's own.
    return 'key' in fields ? child : new RemedyLog(child, this.#pipeline);
  }

  #pasteable(fields: object): object {
    if (hasCommands(fields)) return this.#withError(pasteable(fields, this.#pipeline));
    return this.#withError(fields);
  }

  #withError(fields: object): object {
    const err = (fields as { readonly err?: unknown } | null | undefined)?.err;
    return hasCommands(err) && !(err instanceof Error)
      ? { ...fields, err: pasteable(err, this.#pipeline) }
      : fields;
  }
}

/** An application can log through a pipeline's logger too, and have a field of this name. */
function hasCommands(value: unknown): value is { readonly commands: readonly RemedyCommand[] } {
  const commands = (value as { readonly commands?: unknown } | null | undefined)?.commands;
  return (
    Array.isArray(commands) &&
    commands.every(
      (one: Partial<RemedyCommand> | null) => Array.isArray(one?.args) && one.givesUp !== undefined,
    )
  );
}
