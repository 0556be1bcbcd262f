import { randomUUID } from 'node:crypto';
import { EVENT_OVERHEAD, restoreEvent, type OutboxEvent, type PayloadFormat } from '@strandline/core';
import { stringifyJson } from '@strandline/pipeline';

/** Any fields of an event. `payload` and `headers` are serialized and parsed again, as they would be by a database. */
export type TestEventOptions = Partial<OutboxEvent>;

/**
 * Builds an event of the same class as a source's. Defaults: a random `id`, the key `key`, no type and a null payload.
 * A `Buffer` payload has the format `bytes`; any other is JSON, unless `payloadFormat` is `text`.
 */
export function testEvent(options: TestEventOptions = {}): OutboxEvent {
  const {
    id = randomUUID(),
    key = 'key',
    type = null,
    columns = {},
    position = '1',
    table = 'public.outbox',
  } = options;
  // The texts come first, so that an event with invalid JSON can be built and copied.
  const payloadFormat =
    options.payloadFormat ??
    (options.payloadText === undefined && options.payload instanceof Uint8Array ? 'bytes' : 'json');
  const payloadText =
    options.payloadText === undefined ? textOf(options.payload, payloadFormat) : options.payloadText;
  const headersText =
    options.headersText === undefined ? textOf(options.headers, 'json') : options.headersText;
  const commitTime = new Date().toISOString().replace('Z', '000Z');
  return restoreEvent({
    id,
    key,
    type,
    payloadText,
    payloadFormat,
    headersText,
    columns,
    position,
    table,
    transaction: options.transaction ?? { id: position, ordinal: 1, commitTime },
    bytes: options.bytes ?? EVENT_OVERHEAD + (payloadText?.length ?? 0) + (headersText?.length ?? 0),
  });
}

function textOf(value: unknown, format: PayloadFormat): string | null {
  if (value === undefined || value === null) return null;
  if (format === 'bytes') return `\\x${Buffer.from(value as Uint8Array).toString('hex')}`;
  return format === 'text' && typeof value === 'string' ? value : stringifyJson(value);
}
