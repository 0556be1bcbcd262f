import { PermanentError } from '../errors/errors.js';
import { firstReaderOf } from '../events/event-copy.js';
import type { OutboxEvent } from '../events/event.js';
import { InvalidJsonError } from '../events/invalid-json.js';
import { LazyEvent } from '../events/lazy-event.js';
import { hasAllOf, hasRemovedField } from './payload-match.js';

/*
 * Webhooks and relays send `payloadText`, and would send a field that a schema or a wrapper has removed from `payload`. So the payload
 * must still have every value of the text that is sent. A handler may also assign a text of another shape, such as an envelope of its
 * own. That text must have none of the fields that the payload has lost since it was decoded.
 */

const REMEDY =
  'To send the changed payload, write send(Object.assign(event, { payloadText: stringifyJson(event.payload) }), ctx). ' +
  "To send the stored one, leave the payload as it is, and keep unknown fields in a route's schema, as z.looseObject does.";

class ChangedPayloadError extends PermanentError {
  /** A webhook or relay would have sent a value that a schema or the handler has removed from `event.payload`, or changed. The event was not sent. Assign `event.payloadText`, or keep unknown fields with `z.looseObject`. Each new owner retries it once. */
  readonly code = 'EVENT_PAYLOAD_CHANGED';
  readonly remedy = REMEDY;

  constructor({ id, type }: OutboxEvent) {
    super(
      `A schema or the handler removed or changed a value of the payload, but event.payloadText still has it, so the event was not sent (type ${JSON.stringify(type)}, event ${JSON.stringify(id)}). ${REMEDY}`,
    );
  }
}

/** The text behind each result of a schema. */
const SOURCE_TEXTS = new WeakMap<object, string | null>();

/**
 * Call it before the event is sent. It parses nothing unless the payload has been read.
 *
 * @throws PermanentError `EVENT_PAYLOAD_CHANGED`, whatever `onMistake` says
 */
export function refuseChangedPayload(event: OutboxEvent): void {
  const reader = firstReaderOf(event);
  if (reader === undefined) return;
  try {
    if (!wouldLeak(event, reader)) return;
  } catch (error) {
    // Nobody can have changed a payload that cannot be decoded.
    if (error instanceof InvalidJsonError) return;
    throw error;
  }
  throw new ChangedPayloadError(event);
}

/** Records that a schema has made the payload of `typed` from that of `event`. */
export function notePayloadSource(typed: OutboxEvent, event: OutboxEvent): void {
  SOURCE_TEXTS.set(holderOf(typed), sourceTextOf(firstReaderOf(event) ?? event));
}

function wouldLeak(
  { payload = null, payloadText: text, payloadFormat }: OutboxEvent,
  reader: OutboxEvent,
): boolean {
  // Bytes are sent from `payload`.
  if (payloadFormat === 'bytes' && payload instanceof Uint8Array) return false;
  if (hasAllOf(payload, text)) return false;
  const source = sourceTextOf(reader);
  return source === text || (!hasAllOf(payload, source) && hasRemovedField(text, source, payload));
}

function sourceTextOf(reader: OutboxEvent): string | null {
  const decoded = LazyEvent.decodedTextOf(reader);
  const text = decoded === undefined ? SOURCE_TEXTS.get(holderOf(reader)) : decoded;
  return text === undefined ? reader.payloadText : text;
}

/** The payload if it can be a key, because a handler may spread its event. */
function holderOf(event: OutboxEvent): object {
  const { payload } = event;
  return typeof payload === 'object' && payload !== null ? payload : event;
}
