import type { Dialect } from './dialect.js';
import { eventError, eventOf, OutboxError } from './errors.js';
import type { NewEvent, Payload } from './event.js';
import { exactJson, NotJson } from './exact-json.js';
import type { Param } from './executor.js';
import type { PayloadFormat, ValidOptions } from './options.js';
import { storedFormOf } from './stored-forms.js';
import { isLongerThan, isStorable, STORABLE } from './text.js';
import type { TraceContext } from './trace-context.js';

type Limits = ValidOptions['limits'];

/** @throws OutboxError `OUTBOX_EVENT` */
export function typeText(type: string, limits: Limits, key: string): string {
  if (typeof type !== 'string' || type === '' || !isStorable(type))
    throw eventError(
      `The type of ${eventOf(key)} is invalid.`,
      `It must be a non-empty string with ${STORABLE}.`,
      key,
    );
  if (!isLongerThan(type, limits.type)) return type;
  throw eventError(
    `The type of ${eventOf(key)} has ${String(type.length)} characters, but the limit is ${String(limits.type)}.`,
    'Use a shorter type, or raise limits.type if the column is wide enough.',
    key,
  );
}

/**
 * Null and nothing are NULL.
 *
 * @throws OutboxError `OUTBOX_PAYLOAD`, `OUTBOX_PAYLOAD_TOO_LARGE`
 */
export function payloadParam(
  payload: Payload,
  format: PayloadFormat,
  limits: Limits,
  key: string,
  dialect: Dialect,
): Param {
  if (payload === undefined || payload === null) return null;
  const param = payloadIn(payload, format, key, dialect);
  const size = Buffer.byteLength(param);
  if (size <= limits.payload) return param;
  throw new OutboxError(
    'OUTBOX_PAYLOAD_TOO_LARGE',
    `The payload of ${eventOf(key)} has ${String(size)} bytes, but the limit is ${String(limits.payload)}.`,
    'Store large data elsewhere and send a reference to it, or raise limits.payload.',
    { key, size, limit: limits.payload },
  );
}

function payloadIn(
  payload: Payload,
  format: PayloadFormat,
  key: string,
  dialect: Dialect,
): string | Uint8Array {
  if (format === 'json') return jsonOf(payload, 'payload', 'OUTBOX_PAYLOAD', key, dialect);
  const wrong = (rule: string): OutboxError =>
    new OutboxError(
      'OUTBOX_PAYLOAD',
      `The payload of ${eventOf(key)} does not match payloadFormat: '${format}'.`,
      rule,
      { key },
    );
  if (format === 'bytes') {
    if (payload instanceof Uint8Array) return payload;
    throw wrong('It must be a Buffer or another Uint8Array.');
  }
  if (typeof payload !== 'string' || !isStorable(payload))
    throw wrong(`It must be a string, with ${STORABLE}.`);
  return payload;
}

/**
 * Null when there are none. The trace context is put in, unless the headers have one.
 *
 * @throws OutboxError `OUTBOX_EVENT`
 */
export function headersText(
  headers: NewEvent['headers'],
  trace: TraceContext | null,
  limits: Limits,
  key: string,
  dialect: Dialect,
): string | null {
  if (headers === undefined && trace === null) return null;
  if (headers !== undefined && !isObject(headers))
    throw eventError(
      `The headers of ${eventOf(key)} are not an object.`,
      'Pass an object, or omit them.',
      key,
    );
  const all = trace === null || headers?.['traceparent'] !== undefined ? headers : { ...headers, ...trace };
  const text = jsonOf(all, 'headers', 'OUTBOX_EVENT', key, dialect);
  const size = Buffer.byteLength(text);
  if (size <= limits.headers) return text;
  throw new OutboxError(
    'OUTBOX_EVENT',
    `The headers of ${eventOf(key)} have ${String(size)} bytes, but the limit is ${String(limits.headers)}.`,
    'Move large values to the payload, or raise limits.headers.',
    { key, size, limit: limits.headers },
  );
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function jsonOf(
  value: unknown,
  root: string,
  code: 'OUTBOX_PAYLOAD' | 'OUTBOX_EVENT',
  key: string,
  dialect: Dialect,
): string {
  try {
    return exactJson(value, root, dialect);
  } catch (error) {
    if (!(error instanceof NotJson)) throw error;
    throw new OutboxError(
      code,
      `Cannot write ${eventOf(key)}: ${error.path} ${error.reason}.`,
      `${storedFormOf(error.type) ?? 'Remove the value, or convert it to a JSON type such as a string'}.`,
      { key },
    );
  }
}
