import { types } from 'node:util';
import { callRecordOf } from '../handler/call-record.js';
import type { OutboxEvent } from '../events/event.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { LazyEvent } from '../events/lazy-event.js';
import { report } from './report.js';

/** The `mistakes` of each pipeline that has had the warning, and need not compare any more. */
const WARNED = new WeakSet<object>();

/** The text behind each result of a schema. The payload is the key, because a handler may spread its event. */
const SOURCE_TEXTS = new WeakMap<object, string | null>();

/**
 * Webhooks and relays send `payloadText`, so they still send a field that a schema or a wrapper has removed from `payload`.
 * This warns of that, and never fails the call. It parses only the text of a payload that has been decoded already.
 */
export function warnOfChangedPayload(event: OutboxEvent, ctx: HandlerContext): void {
  if (LazyEvent.isUndecoded(event, 'payload')) return;
  const mistakes = callRecordOf(ctx)?.mistakes;
  if (mistakes === undefined || WARNED.has(mistakes) || !hasUnsentChange(event)) return;
  WARNED.add(mistakes);
  report(ctx, [
    'HANDLER_PAYLOAD_CHANGED',
    `A schema or a wrapper changed event.payload (first seen with the type ${JSON.stringify(event.type)}), but a webhook or relay sends the stored text, including any removed fields.`,
    'To send the change, write send(Object.assign(event, { payloadText: JSON.stringify(event.payload) }), ctx).',
  ]);
}

/** Records that a schema has made `payload` from the event's, so that a `payloadText` assigned later can be recognized. */
export function notePayloadSource(payload: unknown, event: OutboxEvent): void {
  if (isObject(payload)) SOURCE_TEXTS.set(payload, sourceTextOf(event));
}

function sourceTextOf(event: OutboxEvent): string | null {
  const decoded = LazyEvent.decodedTextOf(event);
  const text = decoded === undefined ? SOURCE_TEXTS.get(event.payload as object) : decoded;
  return text === undefined ? event.payloadText : text;
}

function hasUnsentChange(event: OutboxEvent): boolean {
  // Bytes are sent from `payload`. A spread event has no payload, and reading it would count as the user's mistake.
  if (event.payloadFormat === 'bytes' || !('payload' in event)) return false;
  try {
    const { payload, payloadText: text } = event;
    // A handler that has assigned another text has chosen what to send.
    if (sourceTextOf(event) !== text) return false;
    if (event.payloadFormat === 'text' && typeof payload === 'string') return payload !== text;
    return !isSame(payload ?? null, JSON.parse(text ?? 'null'));
  } catch (error) {
    // A schema has made an object of text that is not JSON. Other errors, as from a getter, show no change.
    return event.payloadFormat === 'text' && error instanceof SyntaxError;
  }
}

/** Schemas reorder properties, add unset ones, and turn text into dates and bigints. None of that changes the content. */
function isSame(given: unknown, stored: unknown): boolean {
  if (given === stored) return true;
  if (typeof given === 'bigint') return String(given) === stored || Number(given) === stored;
  if (!isObject(given)) return false;
  if (types.isDate(given))
    return given.getTime() === (typeof stored === 'string' ? Date.parse(stored) : stored);
  const { toJSON } = given;
  const value: unknown = typeof toJSON === 'function' ? toJSON.call(given) : given;
  if (!isObject(value) || !isObject(stored)) return value === stored;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  return (
    Array.isArray(value) === Array.isArray(stored) &&
    names.length === Object.keys(stored).length &&
    names.every((name) => Object.hasOwn(stored, name) && isSame(value[name], stored[name]))
  );
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
