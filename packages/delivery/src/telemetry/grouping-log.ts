import { MAX_CAUSES, type Logger } from '@strandline/core';
import type { ErrorFields } from '../support/error-fields.js';
import { errorPattern } from './error-pattern.js';

/** Lines of a group that are written one by one: all attempts of one event on default settings. */
const LINES_BEFORE_GROUPING = 10;
/** Milliseconds between summaries. */
const SUMMARY_INTERVAL = 30_000;
/** Milliseconds without a line after which a group is reset. */
const GROUP_TTL = 300_000;
/** Distinct errors that are tracked. Further ones share one group for each log message. */
const MAX_ERRORS = 16;
/** The limit on groups. Log messages are constants, so only an application's own lines can reach it. */
const MAX_GROUPS = 200;
const SAMPLE_KEYS = 3;
/** A longer error message is written once, and then replaced by its pattern. */
const MAX_REPEATED_LENGTH = 300;

type Level = 'info' | 'warn' | 'error';

interface Fields {
  readonly key?: unknown;
  readonly id?: unknown;
  readonly position?: unknown;
  readonly by?: unknown;
  readonly err?: Partial<ErrorFields> | null;
}

interface Line {
  readonly log: Logger;
  readonly level: Level;
  readonly fields: Fields;
  readonly message: string;
}

interface Group {
  readonly isError: boolean;
  written: number;
  lastAt: number;
  /** The lines held back since the last summary. */
  pending: { readonly first: Line; readonly keys: Set<string>; count: number } | null;
}

/** Counts repeated lines instead of writing them, in bounded memory. A pipeline's loggers share one. */
export class LineGroups {
  readonly #groups = new Map<string, Group>();
  #timer: NodeJS.Timeout | undefined;

  add(line: Line): void {
    const { log, level, fields, message } = line;
    const group = this.#groupOf(line);
    if (group === null || group.written < LINES_BEFORE_GROUPING) {
      log[level](group === null || group.written === 0 ? fields : brief(fields), message);
      if (group !== null) group.written += 1;
      return;
    }
    group.pending ??= { first: { ...line, fields: brief(fields) }, keys: new Set(), count: 0 };
    group.pending.count += 1;
    if (typeof fields.key === 'string' && group.pending.keys.size < SAMPLE_KEYS)
      group.pending.keys.add(fields.key);
    this.#timer ??= setTimeout(this.flush, SUMMARY_INTERVAL).unref();
  }

  /** Writes one summary for each group that has held lines back. */
  readonly flush = (): void => {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const group of this.#groups.values()) {
      if (group.pending === null) continue;
      const { first, keys, count } = group.pending;
      group.pending = null;
      first.log[first.level](
        { ...first.fields, repeated: count, keys: [...keys] },
        `${first.message} (repeated)`,
      );
    }
  };

  #groupOf({ level, fields, message }: Line): Group | null {
    const now = performance.now();
    let errors = 0;
    for (const [name, group] of this.#groups) {
      if (group.pending === null && now - group.lastAt > GROUP_TTL) this.#groups.delete(name);
      else if (group.isError) errors += 1;
    }
    const general = `${level} ${message}`;
    const exact = general + signatureOf(fields);
    const name = errors < MAX_ERRORS || this.#groups.has(exact) ? exact : general;
    let group = this.#groups.get(name);
    if (group === undefined) {
      if (this.#groups.size >= MAX_GROUPS) return null;
      group = { isError: name !== general, written: 0, lastAt: now, pending: null };
      this.#groups.set(name, group);
    }
    group.lastAt = now;
    return group;
  }
}

/**
 * Groups the lines that are about a key or an error, since an outage produces one for every key and attempt. Debug lines,
 * operator commands (`by`) and a handler's own lines (`ctx.log`) are always written.
 */
export class GroupingLog implements Logger {
  readonly #log: Logger;
  readonly #groups: LineGroups;

  constructor(log: Logger, groups: LineGroups) {
    this.#log = log;
    this.#groups = groups;
  }

  /** For a handler's own lines. */
  get ungrouped(): Logger {
    return this.#log;
  }

  debug(fields: object, message: string): void {
    this.#log.debug(fields, message);
  }

  info(fields: object, message: string): void {
    this.#write('info', fields, message);
  }

  warn(fields: object, message: string): void {
    this.#write('warn', fields, message);
  }

  error(fields: object, message: string): void {
    this.#write('error', fields, message);
  }

  isLevelEnabled(level: string): boolean {
    return this.#log.isLevelEnabled?.(level) !== false;
  }

  child(fields: Record<string, unknown>): Logger {
    const child = this.#log.child(fields);
    return 'key' in fields ? child : new GroupingLog(child, this.#groups);
  }

  /** Writes the pending summaries now, for a pipeline that stops. */
  flush(): void {
    this.#groups.flush();
  }

  #write(level: Level, fields: Fields, message: string): void {
    const { key, err, by } = { ...fields };
    if ((key ?? err) === undefined || by !== undefined) this.#log[level](fields, message);
    else this.#groups.add({ log: this.#log, level, fields, message });
  }
}

function signatureOf({ key, id, position, err }: Fields): string {
  if (typeof err?.message !== 'string') return '';
  const chain = chainOf(err, new Set());
  return JSON.stringify(
    chain.map(({ type, code, message }) => [
      type,
      code,
      typeof message === 'string' && errorPattern(message, [key, id, position]),
    ]),
  );
}

/** The error and its causes. An application's own line can have anything in their place. */
function chainOf(err: Fields['err'], seen: Set<unknown>): Partial<ErrorFields>[] {
  if (typeof err !== 'object' || err === null || seen.has(err) || seen.size > MAX_CAUSES) return [];
  seen.add(err);
  return [err, ...[err.errors, err.cause].flat().flatMap((next) => chainOf(next, seen))];
}

/** With only the root cause and no stack. The group's first line has the rest. */
function brief(fields: Fields): Fields {
  const { key, id, position, err } = fields;
  if (typeof err?.message !== 'string' || err instanceof Error) return fields;
  const shorten = ({
    stack: _stack,
    cause: _cause,
    errors: _errors,
    ...rest
  }: Partial<ErrorFields>): Partial<ErrorFields> =>
    typeof rest.message === 'string' && rest.message.length > MAX_REPEATED_LENGTH
      ? { ...rest, message: errorPattern(rest.message, [key, id, position]) }
      : rest;
  const root = chainOf(err, new Set()).slice(1).at(-1);
  return { ...fields, err: { ...shorten(err), ...(root && { cause: shorten(root) as ErrorFields }) } };
}
