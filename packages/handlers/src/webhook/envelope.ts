import { LazyEvent, type OutboxEvent } from '@strandline/core';
import { WebhookRefusedError } from './errors.js';
import { envelopeMembers, NOTHING_FORWARDED, type Forwarded } from './forward.js';

/** The characters that `JSON.stringify` may escape. */
const ESCAPED = /["\\\u0000-\u001f\ud800-\udfff]/;

/**
 * Serializes an event: `type`, `timestamp` and `data` as in Standard Webhooks, plus the fields that identify and order
 * it. The payload is embedded as the database printed it, so numbers keep all their digits. The text is the same for
 * every attempt.
 *
 * @param rebuild the run id of the rebuild that repeats the event
 */
export function envelopeOf(
  event: OutboxEvent,
  idempotencyKey: string,
  forwarded: Forwarded = NOTHING_FORWARDED,
  rebuild?: string,
): string {
  const { id, type, key, position, transaction } = event;
  const { commitTime } = transaction;
  const data = dataOf(event);
  const needsNoEscapes =
    isPlain(id) && isPlain(idempotencyKey) && isPlain(commitTime) && isPlain(key) && isPlain(position);
  const hasOnlyFixedFields = forwarded === NOTHING_FORWARDED && rebuild === undefined;
  if (hasOnlyFixedFields && needsNoEscapes && (type === null || isPlain(type))) {
    // `join` makes one flat string. Concatenation would make a tree that takes twice the memory, and then flatten it.
    return [
      `{"id":"`,
      id,
      '","idempotencyKey":"',
      idempotencyKey,
      '","type":',
      type === null ? 'null' : `"${type}"`,
      ',"timestamp":"',
      commitTime,
      '","key":"',
      key,
      '","position":"',
      position,
      '","data":',
      data,
      '}',
    ].join('');
  }
  const headers = envelopeMembers(forwarded.headers);
  const columns = envelopeMembers(forwarded.columns);
  const fields = {
    id,
    idempotencyKey,
    type,
    timestamp: commitTime,
    key,
    position,
    rebuild,
    headers,
    columns,
  };
  return `${JSON.stringify(fields).slice(0, -1)},"data":${data}}`;
}

/** Whether the value is a string that needs only its quotes to become JSON. */
function isPlain(value: unknown): boolean {
  return typeof value === 'string' && !ESCAPED.test(value);
}

/** JSON as it is; bytes as base64; text as a JSON string. */
function dataOf(event: OutboxEvent): string {
  const { payloadText, payloadFormat } = event;
  if (payloadText === null) return 'null';
  switch (payloadFormat) {
    case 'text':
      return JSON.stringify(payloadText);
    case 'bytes':
      return JSON.stringify((event.payload as Buffer).toString('base64'));
    case 'json':
      return checkedJson(event);
  }
}

/**
 * A text column may hold anything, and invalid JSON could inject fields into the envelope. The parser's error is left
 * out, because it quotes the text.
 */
export function checkedJson(event: OutboxEvent): string {
  const text = event.payloadText ?? 'null';
  if (LazyEvent.hasValidJson(event)) return text;
  try {
    JSON.parse(text);
    return text;
  } catch {
    throw new WebhookRefusedError(
      'WEBHOOK_PAYLOAD',
      `The payload of event ${JSON.stringify(event.id)} is not JSON.`,
      'Correct the application that writes it, or set another outbox.payloadFormat.',
    );
  }
}
