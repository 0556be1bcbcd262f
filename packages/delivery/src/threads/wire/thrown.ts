import {
  DeferError,
  deferralOf,
  inboxWait,
  isInboxWait,
  isPermanent,
  MAX_CAUSES,
  PermanentError,
  readThrown,
  readVerbatim,
} from '@strandline/core';

/** A thrown value in the JSON form in which it is sent between threads. */
type ThrownRecord =
  | { readonly kind: 'value'; readonly value: unknown }
  | {
      readonly kind: 'deferral';
      readonly delay: number;
      readonly isInbox?: true;
      readonly cause?: ThrownRecord | undefined;
    }
  | {
      readonly kind: 'error';
      readonly permanent: boolean;
      readonly name: string;
      readonly message: string;
      readonly code: string | number | null;
      readonly stack: string | null;
      /** Other string, number and boolean fields, which `retry.retryable` may examine. */
      readonly fields: Readonly<Record<string, string | number | boolean>>;
      readonly cause: ThrownRecord | null;
      readonly errors: readonly ThrownRecord[];
    };

/** Client libraries put whole server responses into errors. */
const MAX_TEXT_LENGTH = 65_536;
const MAX_FIELDS = 32;
/** These have their own members in the record. */
const STANDARD_FIELDS = new Set(['name', 'message', 'stack', 'code', 'cause']);

/** Never throws. */
export function encodeThrown(thrown: unknown): string {
  return JSON.stringify(recordOf(thrown, { causes: MAX_CAUSES }));
}

/**
 * Rebuilds an error with the same name, message, code, stack, causes and primitive fields. `PermanentError` and
 * `DeferError` keep their class; other classes keep only their name.
 */
export function decodeThrown(text: string): unknown {
  return fromRecord(JSON.parse(text) as ThrownRecord);
}

function recordOf(thrown: unknown, left: { causes: number }): ThrownRecord {
  const delay = deferralOf(thrown);
  // `retry.retryable` gets the error as it was. A text that must be cut loses its values first, since they could not be found afterwards.
  const whole = readVerbatim(thrown);
  const fits = Math.max(whole.message.length, whole.stack?.length ?? 0) <= MAX_TEXT_LENGTH;
  const { isError, name, message, stack, cause, errors } = fits ? whole : readThrown(thrown);
  const follow = (next: unknown): ThrownRecord[] =>
    next === undefined || (left.causes -= 1) < 0 ? [] : [recordOf(next, left)];
  if (delay !== null)
    return {
      kind: 'deferral',
      delay,
      ...(isInboxWait(thrown) && { isInbox: true, cause: follow(cause)[0] }),
    };
  // JSON would lose the message of a plain object that is large or circular, or has getters.
  if (!isError && name === 'Error')
    return {
      kind: 'value',
      value: {
        ...Object(plain(thrown, {})),
        code: codeOf(thrown as object),
        message: message.slice(0, MAX_TEXT_LENGTH),
      },
    };
  if (!isError) return { kind: 'value', value: plain(thrown) };
  return {
    kind: 'error',
    permanent: isPermanent(thrown),
    name,
    message: message.slice(0, MAX_TEXT_LENGTH),
    code: codeOf(thrown as object),
    stack: stack?.slice(0, MAX_TEXT_LENGTH) ?? null,
    fields: fieldsOf(thrown as object),
    errors: errors.flatMap(follow),
    cause: follow(cause)[0] ?? null,
  };
}

function fromRecord(record: ThrownRecord): unknown {
  if (record.kind === 'value') return record.value;
  if (record.kind === 'deferral')
    return record.isInbox
      ? inboxWait(record.delay, record.cause && fromRecord(record.cause))
      : new DeferError(record.delay);
  const { permanent, name, message, code, stack, fields, cause, errors } = record;
  const options = cause === null ? undefined : { cause: fromRecord(cause) };
  const error = permanent ? new PermanentError(message, options) : new Error(message, options);
  const set = (field: string, value: unknown, enumerable: boolean): void => {
    Object.defineProperty(error, field, { value, enumerable, writable: true, configurable: true });
  };
  for (const [field, value] of Object.entries(fields)) set(field, value, true);
  set('name', name, false);
  if (errors.length > 0) set('errors', errors.map(fromRecord), false);
  if (code !== null) set('code', code, true);
  set('stack', stack ?? `${name}: ${message}`, false);
  return error;
}

function codeOf(error: object): string | number | null {
  const code = fieldOf(error, 'code');
  return typeof code === 'string' || typeof code === 'number' ? code : null;
}

function fieldsOf(error: object): Record<string, string | number | boolean> {
  const fields: Record<string, string | number | boolean> = {};
  let left = MAX_FIELDS;
  for (const name of namesOf(error)) {
    if (left === 0) break;
    const value = STANDARD_FIELDS.has(name) ? undefined : fieldOf(error, name);
    if (typeof value === 'string') fields[name] = value.slice(0, MAX_TEXT_LENGTH);
    else if (typeof value === 'boolean' || (typeof value === 'number' && Number.isFinite(value)))
      fields[name] = value;
    else continue;
    left -= 1;
  }
  return fields;
}

/**
 * A thrown value that is not an error: the value itself if JSON can encode it within the limit, and otherwise
 * `fallback` or its string form.
 */
function plain(thrown: unknown, fallback?: object): unknown {
  try {
    const text = JSON.stringify(thrown) as string | undefined;
    if (text !== undefined && text.length <= MAX_TEXT_LENGTH) return thrown;
    return fallback ?? String(thrown).slice(0, MAX_TEXT_LENGTH);
  } catch {
    return fallback ?? `(a value of type ${typeof thrown} that cannot be copied from its thread)`;
  }
}

function namesOf(error: object): readonly string[] {
  try {
    return Object.keys(error);
  } catch {
    return [];
  }
}

/** A getter may throw. */
function fieldOf(error: object, name: string): unknown {
  try {
    return (error as Record<string, unknown>)[name];
  } catch {
    return undefined;
  }
}
