import {
  callRecordOf,
  DeferError,
  originalOf,
  suspectDelay,
  type BatchContext,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { delayRetry } from '@strandline/core/mistakes';
import { headsOf, itemOf, roundsOf, type BatchItem, type BatchRequest } from './batches.js';
import { WebhookError, WebhookRefusedError } from './errors.js';
import { batchMessage } from './message.js';
import type { ValidOptions } from './options.js';
import { rejection, type Report } from './report.js';
import type { RetryAfter, Sender } from './sender.js';

/** Requests of one batch that run at once, each to a different URL. */
const PARALLEL_REQUESTS = 16;
/** Too many requests, bad gateway, unavailable, gateway timeout. */
const UNAVAILABLE: ReadonlySet<unknown> = new Set([429, 502, 503, 504]);

/** The state that all calls of one batch handler share. */
export interface BatchSender {
  readonly options: ValidOptions;
  readonly sender: Sender;
  /**
   * Events that a receiver accepted in a call that then threw. The pipeline redelivers them, but they are not sent
   * again.
   */
  readonly accepted: WeakSet<OutboxEvent>;
}

/**
 * One call of a batch handler. A failure that belongs to known events is reported with `ctx.fail`, and the later events of
 * their keys are not sent. A failed request that any of its events may have caused is thrown, so that the pipeline splits
 * the batch and healthy keys spend no attempts.
 */
export class BatchDelivery {
  readonly #shared: BatchSender;
  readonly #ctx: HandlerContext & Partial<BatchContext>;
  readonly #blockedKeys = new Set<string>();
  /** The errors of URLs that get no further request in this call. */
  readonly #unavailable = new Map<string, unknown>();
  /** By URL: the `Retry-After` of its latest response. */
  readonly #delays = new Map<string, Parameters<RetryAfter>>();
  /** The first event of each key that cannot be sent at all. The key's earlier events are sent. */
  readonly #invalid = new Map<string, { readonly event: OutboxEvent; readonly error: unknown }>();
  readonly #thrown: unknown[] = [];

  constructor(shared: BatchSender, ctx: HandlerContext) {
    this.#shared = shared;
    this.#ctx = ctx;
  }

  async send(events: readonly OutboxEvent[]): Promise<void> {
    const { accepted } = this.#shared;
    const sent: OutboxEvent[] = [];
    for (const round of this.#roundsOf(events)) {
      const requests = round.values();
      const work = async (): Promise<void> => {
        for (const planned of requests)
          for (const request of this.#refusedLast(planned))
            for (const { event } of await this.#deliver(request)) sent.push(event);
      };
      // Every request ends before the call does, so that a retry never overlaps one.
      await Promise.all(round.slice(0, PARALLEL_REQUESTS).map(work));
      if (this.#thrown.length === 0) continue;
      for (const event of sent) accepted.add(originalOf(event));
      throw this.#thrown[0];
    }
    for (const { event, error } of this.#invalid.values()) this.#fail(event, error);
    for (const event of events) accepted.delete(originalOf(event));
  }

  /**
   * The requests to a fixed URL run in sequence, so each is serialized only when it is due. Envelopes that waited for the
   * earlier requests would reach V8's old generation. A batch of one key is checked as a whole before any of it is sent.
   */
  *#roundsOf(events: readonly OutboxEvent[]): Generator<BatchRequest[]> {
    const { options } = this.#shared;
    const step = options.url !== null && this.#ctx.acrossKeys === true ? options.max : events.length;
    let unfilled: readonly BatchItem[] = [];
    for (let from = 0; from < events.length; from += step) {
      const rounds = roundsOf([...unfilled, ...this.#itemsOf(events.slice(from, from + step))], options);
      const last = rounds.at(-1)?.[0]?.items ?? [];
      unfilled = from + step < events.length && last.length < options.max ? last : [];
      yield* unfilled.length > 0 ? rounds.slice(0, -1) : rounds;
    }
  }

  #itemsOf(events: readonly OutboxEvent[]): BatchItem[] {
    const { options, accepted } = this.#shared;
    const items: BatchItem[] = [];
    for (const event of events) {
      if (accepted.has(originalOf(event)) || this.#invalid.has(event.key)) continue;
      try {
        items.push(itemOf(event, options, this.#ctx));
      } catch (error) {
        if (this.#ctx.acrossKeys !== true) throw error;
        this.#invalid.set(event.key, { event, error });
      }
    }
    return items;
  }

  /** Keys that their origin has limited get a request of their own, so that the others are not refused with them. */
  #refusedLast(request: BatchRequest): BatchRequest[] {
    const { limits } = this.#shared.sender;
    if (!limits.hasRefusals) return [request];
    const heads = headsOf(request.items).filter((head) => limits.wasRefused(head));
    const refused = new Set(heads.map(({ key }) => key));
    return [false, true].map((isRefused) => ({
      ...request,
      items: request.items.filter(({ event }) => refused.has(event.key) === isRefused),
    }));
  }

  /** Never rejects. @returns the items that the receiver accepted */
  async #deliver({ url, items: planned }: BatchRequest): Promise<readonly BatchItem[]> {
    const items = this.#unblocked(planned);
    const [first] = items;
    if (first === undefined) return [];
    try {
      if (this.#unavailable.has(url.href)) throw this.#unavailable.get(url.href);
      const [pause = 0, options] = this.#delays.get(url.href) ?? [];
      if (options?.rateLimited !== undefined) {
        for (const { event } of items) this.#fail(event, new DeferError(pause));
        return [];
      }
      this.#delays.delete(url.href);
      const message = batchMessage(items, url);
      for (const item of items) item.envelope = '';
      const retryAfter: RetryAfter = (...delay) => {
        this.#delays.set(url.href, delay);
        // A context that a test has built by hand supports only one delay for all events.
        if (callRecordOf(this.#ctx) === undefined) this.#ctx.retryAfter(...delay);
      };
      const report = await this.#shared.sender.post(message, first.event, this.#ctx, retryAfter, items);
      return report === null ? items : this.#withoutReported(items, report);
    } catch (error) {
      this.#requestFailed(url, items, error);
      return [];
    }
  }

  #withoutReported(items: readonly BatchItem[], report: Report): readonly BatchItem[] {
    return items.filter(({ event, url, idempotencyKey }) => {
      const isPermanent = report.get(idempotencyKey);
      const { position, key } = event;
      if (isPermanent !== undefined) this.#fail(event, rejection(url, isPermanent, { position, key }), url);
      return !this.#blockedKeys.has(key);
    });
  }

  #requestFailed(url: URL, items: readonly BatchItem[], error: unknown): void {
    const ctx = this.#ctx;
    // With one URL there is no other destination to protect, and the pipeline recognises an outage by itself.
    const hasOthers = ctx.acrossKeys === true && this.#shared.options.url === null && !ctx.signal.aborted;
    const isUnavailable = hasOthers && isDestinationFailure(error, ctx.attempt);
    if (isUnavailable) this.#unavailable.set(url.href, error);
    if (isUnavailable || (hasOthers && items.length === 1)) {
      for (const { event } of items) this.#fail(event, error, url);
      return;
    }
    const delay = this.#delays.get(url.href);
    if (delay !== undefined && callRecordOf(ctx) !== undefined) delayRetry(ctx, ...delay);
    this.#thrown.push(error);
  }

  /**
   * Only a key's first failure counts: its later events are delivered again.
   *
   * @param url whose `Retry-After` applies to the event
   */
  #fail(event: OutboxEvent, error: unknown, url?: URL): void {
    if (this.#blockedKeys.has(event.key)) return;
    this.#blockedKeys.add(event.key);
    const delay = url && this.#delays.get(url.href);
    if (delay !== undefined) {
      const [pause, options] = delay;
      // Keys that their origin refuses together again return at different times, because only one of them may be limited.
      const isSuspect = options?.rateLimited === 'key' && this.#ctx.attempt > 1;
      const extra = isSuspect ? suspectDelay(this.#blockedKeys.size - 1, pause) : 0;
      callRecordOf(this.#ctx)?.retryEventAfter(event, pause + extra, options);
    }
    if (this.#ctx.fail === undefined) this.#thrown.push(error);
    else this.#ctx.fail(event, error);
  }

  #unblocked(items: readonly BatchItem[]): readonly BatchItem[] {
    const blocked = this.#blockedKeys;
    return blocked.size === 0 ? items : items.filter(({ event }) => !blocked.has(event.key));
  }
}

function isDestinationFailure(error: unknown, attempt: number): boolean {
  if (error instanceof DeferError) return true;
  if (error instanceof WebhookRefusedError) return error.code !== 'WEBHOOK_STATUS';
  if (!(error instanceof WebhookError)) return false;
  const { code, status } = error;
  if (code === 'WEBHOOK_STATUS') return UNAVAILABLE.has(status);
  // A single event can hang or crash a receiver, so a repeated failure of this kind splits the batch to find it.
  if (code === 'WEBHOOK_TIMEOUT' || code === 'WEBHOOK_CONNECT') return attempt === 1;
  return code === 'WEBHOOK_TLS' || code === 'WEBHOOK_PROXY';
}
