import { hash } from 'node:crypto';
import { validTrace } from '@strandline/outbox/internal/trace';
import { readableHeadersOf, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { refuseChangedPayload } from '@strandline/core/mistakes';
import { rebuildRunOf, type ReplayContext } from '../rebuild.js';
import type { BatchItem } from './batches.js';
import { checkedJson, envelopeOf } from './envelope.js';
import { WebhookRefusedError } from './errors.js';
import { forwardedOf, httpHeadersOf } from './forward.js';
import { headerText } from './headers.js';
import type { ValidOptions } from './options.js';

/** The parts of a request that are the same for every attempt. */
export interface Message {
  readonly url: URL;
  /** `webhook-id`. */
  readonly id: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  /** The idempotency keys of a batch, which a failure report may name. */
  readonly batchKeys?: readonly string[];
}

const COMMA = 0x2c;
const JSON_TYPE = 'application/json';
/**
 * Total characters of the headers that identify an event. Servers accept at least 8 KiB of headers, which leaves half
 * for the others.
 */
const MAX_METADATA_LENGTH = 4_096;
/** Characters. A MySQL position lists the GTIDs of every server in its history, so it can be long. */
const LONGEST_POSITION = 1_024;

export function messageOf(
  event: OutboxEvent,
  url: URL,
  options: Pick<ValidOptions, 'body' | 'forward'>,
  ctx: Pick<HandlerContext, 'idempotencyKeyOf'> & ReplayContext,
): Message {
  refuseChangedPayload(event);
  const idempotencyKey = ctx.idempotencyKeyOf(event);
  const id = messageId([idempotencyKey]);
  const forwarded = forwardedOf(event, options.forward);
  const headers: Record<string, string> = { 'content-type': JSON_TYPE, 'idempotency-key': idempotencyKey };
  Object.assign(headers, validTrace(readableHeadersOf(event)), httpHeadersOf(forwarded, event.id));
  const rebuild = rebuildRunOf(ctx);
  if (options.body === 'envelope')
    return { url, id, headers, body: Buffer.from(envelopeOf(event, idempotencyKey, forwarded, rebuild)) };
  const { type, body } = payloadOf(event);
  Object.assign(headers, { 'content-type': type }, metadataOf(event, idempotencyKey));
  if (rebuild !== undefined) headers['strandline-rebuild'] = headerText(rebuild);
  return { url, id, headers, body };
}

/**
 * Several events as a JSON array. The message id is derived from theirs, so a redelivery has the same id only if it
 * contains the same events.
 */
export function batchMessage(
  events: readonly Pick<BatchItem, 'envelope' | 'bytes' | 'idempotencyKey'>[],
  url: URL,
): Message {
  const batchKeys = events.map(({ idempotencyKey }) => idempotencyKey);
  const id = messageId(batchKeys);
  // Each envelope is followed by a comma, and the last comma is replaced by the bracket.
  const body = Buffer.allocUnsafe(events.reduce((sum, { bytes }) => sum + bytes + 1, 1));
  let at = body.write('[');
  for (const { envelope } of events) {
    at += body.write(envelope, at);
    body[at] = COMMA;
    at += 1;
  }
  body.write(']', at - 1);
  return {
    url,
    id,
    headers: { 'content-type': JSON_TYPE, 'idempotency-key': id },
    body: body.subarray(0, at),
    batchKeys,
  };
}

/**
 * Standard Webhooks forbids full stops in the id, and idempotency keys contain them, so the id is a digest of the keys.
 */
function messageId(idempotencyKeys: readonly string[]): string {
  const digest = hash('sha256', JSON.stringify(idempotencyKeys), 'base64url');
  return `evt_${digest}`;
}

function payloadOf(event: OutboxEvent): { type: string; body: Buffer } {
  const { payloadText, payloadFormat } = event;
  if (payloadFormat === 'bytes') {
    return { type: 'application/octet-stream', body: (event.payload as Buffer | null) ?? Buffer.alloc(0) };
  }
  return payloadFormat === 'json'
    ? { type: JSON_TYPE, body: Buffer.from(checkedJson(event)) }
    : { type: 'text/plain; charset=utf-8', body: Buffer.from(payloadText ?? '') };
}

/**
 * Limits the headers whose values have no length limit of their own, because a receiver would refuse them on every
 * attempt.
 */
function metadataOf(
  { id, key, type, position, transaction }: OutboxEvent,
  idempotencyKey: string,
): Record<string, string> {
  const names = {
    'strandline-key': headerText(key),
    ...(type === null ? {} : { 'strandline-type': headerText(type) }),
    'strandline-id': headerText(id),
  };
  const size = [idempotencyKey, ...Object.values(names)].reduce((sum, { length }) => sum + length, 0);
  if (size > MAX_METADATA_LENGTH) {
    throw new WebhookRefusedError(
      'WEBHOOK_PAYLOAD',
      `The event's key, type, id and idempotency key need ${String(size)} characters of HTTP headers; the limit is ${String(MAX_METADATA_LENGTH)}.`,
      "Use body: 'envelope', which sends them in the body.",
    );
  }
  const at = headerText(position);
  return {
    ...names,
    ...(at.length > LONGEST_POSITION ? {} : { 'strandline-position': at }),
    'strandline-timestamp': transaction.commitTime,
  };
}
