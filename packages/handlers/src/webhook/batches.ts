import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { refuseChangedPayload } from '@strandline/core/mistakes';
import { rebuildRunOf, type ReplayContext } from '../rebuild.js';
import { envelopeOf } from './envelope.js';
import { forwardedOf } from './forward.js';
import type { ValidOptions } from './options.js';
import { targetOf } from './target.js';

/** An event that is ready to be sent. As a literal, V8 could allocate it in the old generation, where it would retain its event. */
export class BatchItem {
  /** The length of the envelope in UTF-8. */
  readonly bytes: number;

  /** @param envelope emptied once it is in a request's body, so that it does not outlive a young collection */
  constructor(
    readonly event: OutboxEvent,
    readonly url: URL,
    readonly idempotencyKey: string,
    public envelope: string,
  ) {
    this.bytes = Buffer.byteLength(envelope);
  }
}

export interface BatchRequest {
  readonly url: URL;
  readonly items: BatchItem[];
  /** The index of its round. */
  readonly round: number;
  bytes: number;
}

/** Bytes of the array's brackets. */
const FRAME = 2;

/** @throws `WEBHOOK_URL`, `WEBHOOK_PAYLOAD`, `WEBHOOK_FORWARD`, `EVENT_PAYLOAD_CHANGED`, and errors of the `url` function. */
export function itemOf(
  event: OutboxEvent,
  options: Pick<ValidOptions, 'url' | 'urlOf' | 'origins' | 'forward'>,
  ctx: Pick<HandlerContext, 'idempotencyKeyOf'> & ReplayContext,
): BatchItem {
  const url = targetOf(event, options);
  refuseChangedPayload(event);
  const idempotencyKey = ctx.idempotencyKeyOf(event);
  const envelope = envelopeOf(event, idempotencyKey, forwardedOf(event, options.forward), rebuildRunOf(ctx));
  return new BatchItem(event, url, idempotencyKey, envelope);
}

/**
 * Groups events into requests by URL, within the limits, and the requests into rounds. The requests of a round may run at
 * once: no two of them share a key or a URL. A key's events keep their order, within a request and from round to round.
 */
export function roundsOf(
  items: readonly BatchItem[],
  { max, maxBytes }: Pick<ValidOptions, 'max' | 'maxBytes'>,
): BatchRequest[][] {
  const rounds: BatchRequest[][] = [];
  const lastOfUrl = new Map<string, BatchRequest>();
  // The requests to one URL run one after the other, which keeps every key's order.
  const hasOneUrl = items.every(({ url }) => url === items[0]?.url);
  const lastOfKey = hasOneUrl ? null : new Map<string, BatchRequest>();
  for (const item of items) {
    const { url, event } = item;
    const bytes = item.bytes + 1;
    const before = lastOfKey?.get(event.key);
    const earliest = (before?.round ?? -1) + 1;
    let request = lastOfUrl.get(url.href);
    if (
      request === undefined ||
      (request !== before && request.round < earliest) ||
      request.items.length >= max ||
      request.bytes + bytes > maxBytes
    ) {
      request = { url, items: [], round: Math.max(earliest, (request?.round ?? -1) + 1), bytes: FRAME };
      (rounds[request.round] ??= []).push(request);
      lastOfUrl.set(url.href, request);
    }
    request.items.push(item);
    request.bytes += bytes;
    if (request !== before) lastOfKey?.set(event.key, request);
  }
  return rounds;
}

/** The first event of each key. */
export function headsOf(items: readonly BatchItem[]): OutboxEvent[] {
  const heads = new Map<string, OutboxEvent>();
  for (const { event } of items) if (!heads.has(event.key)) heads.set(event.key, event);
  return [...heads.values()];
}
