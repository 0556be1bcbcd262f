import { activeTrace, validTrace } from '@strandline/outbox/internal/trace';
import { readableHeadersOf, type OutboxEvent } from '@strandline/core';
import { refuseChangedPayload } from '@strandline/core/mistakes';
import { timeOf } from './commit-time.js';
import { RelayRefusedError } from './errors.js';
import type { ValidOptions } from './options.js';
import { type Bytes, type RecordFields, encodeRecord, type EncodedRecord } from './wire/record.js';

type LayoutOptions = Pick<
  ValidOptions,
  'keyOf' | 'headersOf' | 'keyConverter' | 'valueConverter' | 'tombstoneOnEmptyPayload' | 'timestamp'
>;

/** Name, value, name, value, … */
type Headers = Bytes[];

/**
 * Builds an event's record in the layout of Debezium's outbox event router: the key, the bare payload as the value, and
 * the event's id in the header `id`. The only additions are headers, which consumers of Debezium's records ignore.
 *
 * @throws RelayRefusedError `RELAY_RECORD`, or `EVENT_PAYLOAD_CHANGED`. Errors from the `key` and `headers` functions are passed on.
 */
export function recordOf(event: OutboxEvent, options: LayoutOptions): RecordFields {
  return {
    key: keyOf(event, options),
    value: valueOf(event, options),
    headers: headersOf(event, options),
    timestamp: options.timestamp === 'commit' ? timeOf(event.transaction.commitTime) : Date.now(),
  };
}

function keyOf(event: OutboxEvent, { keyOf: rule, keyConverter }: LayoutOptions): string {
  const key: unknown = rule === null ? event.key : rule(event);
  if (typeof key !== 'string') throw invalidRecord(event, 'The key function did not return a string');
  return keyConverter === 'json' ? JSON.stringify(key) : key;
}

function valueOf(
  event: OutboxEvent,
  { valueConverter, tombstoneOnEmptyPayload }: LayoutOptions,
): Bytes | null {
  refuseChangedPayload(event);
  const { payloadText } = event;
  if (payloadText === null) return valueConverter === 'json' && !tombstoneOnEmptyPayload ? 'null' : null;
  const bytes = event.payloadFormat === 'bytes' ? (event.payload as Buffer) : null;
  if (tombstoneOnEmptyPayload && (bytes === null ? payloadText.trim() === '' : bytes.length === 0))
    return null;
  if (valueConverter === 'string') return bytes ?? payloadText;
  return JSON.stringify(bytes === null ? payloadText : bytes.toString('base64'));
}

function headersOf(event: OutboxEvent, { headersOf: rule }: LayoutOptions): Headers {
  const { id, position, type } = event;
  // One literal, because an array that grows with `push` allocates spare capacity.
  const headers: Headers =
    type === null ? ['id', id, 'position', position] : ['id', id, 'position', position, 'eventType', type];
  const trace =
    validTrace(event.headersText === null ? event.columns : readableHeadersOf(event)) ?? activeTrace();
  if (trace !== null) {
    headers.push('traceparent', trace.traceparent);
    if (trace.tracestate !== undefined) headers.push('tracestate', trace.tracestate);
  }
  return rule === null ? headers : withRule(headers, rule(event), event);
}

function withRule(ours: Headers, given: unknown, event: OutboxEvent): Headers {
  if (typeof given !== 'object' || given === null) {
    throw invalidRecord(event, 'The headers function did not return an object');
  }
  const headers: Headers = [];
  for (let at = 0; at < ours.length; at += 2) {
    const [name = '', value = ''] = ours.slice(at, at + 2);
    if (!Object.hasOwn(given, String(name))) headers.push(name, value);
  }
  for (const [name, value] of Object.entries(given) as [string, unknown][]) {
    if (value === null) continue;
    if (typeof value !== 'string' && !(value instanceof Uint8Array)) {
      throw invalidRecord(
        event,
        `The headers function returned neither a string nor bytes for ${JSON.stringify(name)}`,
      );
    }
    headers.push(name, value);
  }
  return headers;
}

function invalidRecord({ id }: OutboxEvent, problem: string): RelayRefusedError {
  return new RelayRefusedError(
    'RELAY_RECORD',
    `${problem} (event ${JSON.stringify(id)}).`,
    'Correct the function in relayKafka({ … }).',
  );
}

/** @throws RelayRefusedError `RELAY_RECORD`, `RELAY_TOO_LARGE`. */
export function encodedRecord(event: OutboxEvent, options: ValidOptions): EncodedRecord {
  const record = encodeRecord(recordOf(event, options));
  if (record.size <= options.maxRequestBytes) return record;
  throw new RelayRefusedError(
    'RELAY_TOO_LARGE',
    `The record of event ${JSON.stringify(event.id)} has ${String(record.size)} bytes; the limit is ${String(options.maxRequestBytes)}.`,
    "Write a smaller payload, or raise the relay's maxRequestBytes and the topic's max.message.bytes.",
  );
}
