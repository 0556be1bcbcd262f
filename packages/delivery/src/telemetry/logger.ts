import { createHmac } from 'node:crypto';
import { causesOf, readThrown, type Logger } from '@strandline/core';
import pino from 'pino';
import type { LogKeys } from '../config/options.js';
import { errorFields } from '../support/error-fields.js';
import { shortKey } from '../support/short-key.js';
import { GroupingLog, LineGroups } from './grouping-log.js';
import { RemedyLog } from './remedy-log.js';
import { stderrQueue } from './stderr.js';

/** With 16 hexadecimal digits, the chance of any collision among a million keys is one in 37 million. */
const DIGITS = 16;

/**
 * Hashes a key as `logKeys` does: the first 16 hexadecimal digits of HMAC-SHA-256. For `logKeys: 'hashed'`,
 * the secret is the pipeline's name.
 */
export function hashedKey(key: string, secret: string): string {
  return createHmac('sha256', secret).update(key).digest('hex').slice(0, DIGITS);
}

/** The hash by which the log names a key, or would with `logKeys: 'hashed'`. */
export function keyDigest(
  { name, logKeys }: { readonly name: string; readonly logKeys: LogKeys },
  key: string,
): string {
  return hashedKey(key, typeof logKeys === 'object' ? logKeys.secret : name);
}

/** Objects nested deeper than this are left out of a line. The limit also ends cycles. */
const MAX_DEPTH = 6;

type KeyMask = (key: string) => string;

/** The pipeline's logger. It applies `logKeys` to the lines of the pipeline, its source and `ctx.log`. */
export function pipelineLogger(log: Logger, keys: LogKeys, pipeline: string): GroupingLog {
  // The flags are added after the masking, which would take the end of `--dotenv .env.pr-7` for the key 7.
  const pasteable = new RemedyLog(log.child({ pipeline }), pipeline);
  return new GroupingLog(new MaskingLog(pasteable, maskOf(keys, pipeline), []), new LineGroups());
}

function maskOf(keys: LogKeys, pipeline: string): KeyMask {
  if (keys === 'plain') return shortKey;
  if (keys === 'none') return () => '(left out)';
  const secret = keys === 'hashed' ? pipeline : keys.secret;
  return (key) => hashedKey(key, secret);
}

/**
 * Masks the fields `key`, `keys` and `eventGroup`, and any occurrence of those keys in error messages. The logger of one key
 * (`ctx.log`) masks that key in every line.
 */
class MaskingLog implements Logger {
  readonly #log: Logger;
  readonly #mask: KeyMask;
  /** The keys that were bound by `child`. */
  readonly #keys: readonly string[];

  constructor(log: Logger, mask: KeyMask, keys: readonly string[]) {
    this.#log = log;
    this.#mask = mask;
    this.#keys = keys;
  }

  debug(fields: object, message: string): void {
    this.#log.debug(...this.#line(fields, message));
  }

  info(fields: object, message: string): void {
    this.#log.info(...this.#line(fields, message));
  }

  warn(fields: object, message: string): void {
    this.#log.warn(...this.#line(fields, message));
  }

  error(fields: object, message: string): void {
    this.#log.error(...this.#line(fields, message));
  }

  isLevelEnabled(level: string): boolean {
    return this.#log.isLevelEnabled?.(level) !== false;
  }

  child(fields: Record<string, unknown>): Logger {
    // The common case of `ctx.log` costs nothing, and stays an instance of the application's own logger.
    if ('key' in fields && this.#changesNothing(fields)) return this.#log.child(fields);
    const named = this.#log.child(this.#fieldsOf(fields, this.#keys));
    return new MaskingLog(named, this.#mask, [...this.#keys, ...keysIn(fields)]);
  }

  /** Also passes on calls that do not follow the interface, such as a message without fields. */
  #line(fields: object, message: string): [object, string] {
    if (this.#changesNothing(fields)) return [fields, message];
    const keys = [...this.#keys, ...keysIn(fields)];
    return [
      typeof fields === 'object' ? this.#fieldsOf(fields, this.#keys) : this.#text(fields, keys),
      typeof message === 'string' ? this.#text(message, keys) : message,
    ] as [object, string];
  }

  #changesNothing(fields: object): boolean {
    return this.#mask === shortKey && !this.#keys.some(isLong) && !hasLongKey(fields, 0);
  }

  /** @param inherited keys to mask in addition to those that these fields name */
  #fieldsOf(fields: object, inherited: readonly string[], depth = 0): Record<string, unknown> {
    const keys = [...inherited, ...keysIn(fields)];
    return Object.fromEntries(
      Object.entries(fields).map(([name, value]: [string, unknown]) => [
        name,
        this.#field(name, value, keys, depth),
      ]),
    );
  }

  #field(name: string, value: unknown, keys: readonly string[], depth: number): unknown {
    if ((name === 'key' || name === 'eventGroup') && typeof value === 'string') return this.#mask(value);
    if (name === 'keys' && Array.isArray(value))
      return value.map((key: unknown) => (typeof key === 'string' ? this.#mask(key) : key));
    return this.#value(value, keys, depth);
  }

  /** Masks strings, including those inside arrays, plain objects and errors. */
  #value(value: unknown, keys: readonly string[], depth: number): unknown {
    if (typeof value === 'string') return this.#text(value, keys);
    if (typeof value !== 'object' || value === null) return value;
    if (depth === MAX_DEPTH) return '(left out)';
    if (value instanceof Error) return this.#fieldsOf(plainError(value), keys, depth + 1);
    if (Array.isArray(value)) return value.map((each: unknown) => this.#value(each, keys, depth + 1));
    return isRecord(value) ? this.#fieldsOf(value, keys, depth + 1) : value;
  }

  #text(text: unknown, keys: readonly string[]): unknown {
    if (typeof text !== 'string') return text;
    return keys.reduce((rest, key) => replaceKey(rest, key, this.#mask(key)), text);
  }
}

function keysIn(fields: unknown): string[] {
  if (!isRecord(fields)) return [];
  const { key, keys, eventGroup } = fields;
  const all: unknown[] = [key, eventGroup, ...(Array.isArray(keys) ? (keys as unknown[]) : [])];
  return all.filter((one): one is string => typeof one === 'string' && one !== '');
}

function isLong(key: string): boolean {
  return shortKey(key) !== key;
}

function hasLongKey(value: unknown, depth: number): boolean {
  if (!isRecord(value) || depth === MAX_DEPTH) return false;
  return keysIn(value).some(isLong) || Object.values(value).some((field) => hasLongKey(field, depth + 1));
}

/**
 * A numeric key matches only where no other digit is adjacent, so the key 7 does not match "17 ms". It uses no RegExp,
 * because a huge key would exceed the size limit of one.
 */
function replaceKey(text: string, key: string, replacement: string): string {
  const isNumber = /^\d+$/.test(key);
  return text.replaceAll(key, (found, at: number) =>
    isNumber && /\d/.test(text.charAt(at - 1) + text.charAt(at + found.length)) ? found : replacement,
  );
}

function plainError(error: Error): Record<string, unknown> {
  const { name, message, stack, cause } = readThrown(error);
  return { type: name, message, stack, ...(cause === undefined ? {} : { cause }) };
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/** Writes JSON lines to stderr at `LOG_LEVEL`. A level that pino does not know counts as info. */
export function defaultLogger(): Logger {
  const configured = process.env['LOG_LEVEL']?.toLowerCase() ?? '';
  const level =
    configured === 'silent' || Object.hasOwn(pino.levels.values, configured) ? configured : 'info';
  return pino(
    { name: 'strandline', level, serializers: { err: serializeError, error: withoutStatement } },
    stderrQueue(),
  );
}

/** pino takes an error's `type` from its constructor, which is `Object` for the result of `errorFields`. */
function serializeError(given: unknown): unknown {
  const error = withoutStatement(given);
  const serialized = pino.stdSerializers.err(error as Error);
  return isRecord(error) && 'type' in error ? { ...serialized, type: error['type'] } : serialized;
}

/** A handler may log the error itself, and pino would print all its fields. */
function withoutStatement(given: unknown): unknown {
  return given instanceof Error && [given, ...causesOf(given)].some(hasStatement)
    ? errorFields(given)
    : given;
}

/** The fields by which the errors of drivers and ORMs are known. They keep a statement's values in these or others. */
const STATEMENT_FIELDS = [
  'sql',
  'sqlState',
  'severity',
  'params',
  'parameters',
  'criteria',
  'entity',
  'clientVersion',
];

function hasStatement(error: unknown): boolean {
  return (
    error instanceof Error &&
    (STATEMENT_FIELDS.some((name) => name in error) || readThrown(error).message !== error.message)
  );
}

const ignore = (): void => undefined;
export const SILENT_LOG: Logger = {
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  child: () => SILENT_LOG,
};
