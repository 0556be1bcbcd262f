import {
  callRecordOf,
  DeferError,
  presumedLimit,
  type ErrorDetails,
  type HandlerContext,
  type OutboxEvent,
  type RetryAfterOptions,
} from '@strandline/core';
import { delayRetry } from '@strandline/core/mistakes';
import { headsOf, type BatchItem } from './batches.js';
import { asRefusal, WebhookError, WebhookRefusedError } from './errors.js';
import { exchange } from './exchange.js';
import { failureOf } from './failures.js';
import type { Message } from './message.js';
import type { ValidOptions } from './options.js';
import { OriginLimits } from './origin-limits.js';
import { delayOf, isPermanent, outcomeOf, type WebhookResponse } from './outcome.js';
import { Pools } from './pools.js';
import { isProxyLoginRefused, PROXY_AUTHENTICATION_REQUIRED, ProxyError } from './proxy.js';
import { parseReport, type Report } from './report.js';
import { signatureOf } from './signature.js';

const TOO_MANY_REQUESTS = 429;
/** Milliseconds. A rate-limited call spends no attempt, so `Retry-After: 0` or a date in the past would retry without end. */
const SHORTEST_PAUSE = 100;

/** Receives the delay that a response asks for, in milliseconds. */
export type RetryAfter = (delay: number, options?: RetryAfterOptions) => void;

/** Makes one attempt to post a message. The type of its error says whether a retry can help. */
export class Sender {
  /** Only for a `url` function in a pipeline without groups. Otherwise the pipeline knows the limits. */
  readonly limits = new OriginLimits();
  readonly #options: ValidOptions;
  readonly #pools: Pools;
  #inFlight = 0;

  constructor(options: ValidOptions) {
    this.#options = options;
    this.#pools = new Pools(options);
  }

  /**
   * @param head the event, or the first one of several
   * @param retryAfter by default `ctx.retryAfter`
   * @param items the events of a batch
   * @returns the receiver's failure report for a batch; null when it accepted everything
   * @throws WebhookError, WebhookRefusedError, DeferError while the origin is paused, and the reason of `ctx.signal`.
   */
  async post(
    message: Message,
    head: OutboxEvent,
    ctx: HandlerContext,
    retryAfter: RetryAfter = (...args) => {
      delayRetry(ctx, ...args);
    },
    items?: readonly BatchItem[],
  ): Promise<Report | null> {
    const { permanent, maxRetryAfter } = this.#options;
    const { origin } = message.url;
    const paused = this.limits.waitOf(origin, head);
    if (paused > 0) throw new DeferError(paused);
    const details = { position: head.position, key: head.key };
    const request = this.limits.begin();
    const response = await this.#attempt(message, details, ctx);
    const outcome = outcomeOf(response, { permanent, maxRetryAfter }, Date.now());
    if (outcome.kind !== 'settled') this.#pools.failed(origin);
    else if (this.limits.hasRefusals) this.limits.succeeded(origin, items ? headsOf(items) : [head], request);
    const hasReport = response.report !== undefined;
    const delay =
      hasReport || outcome.kind === 'retry' ? delayOf(response.retryAfter, maxRetryAfter, Date.now()) : null;
    if (delay !== null && response.status === TOO_MANY_REQUESTS)
      retryAfter(...this.#slowDown(origin, items ? headsOf(items) : [head], delay, ctx));
    else if (delay !== null) retryAfter(delay);
    if (hasReport) {
      const report = parseReport(response.report, message.batchKeys ?? [], message.url, details);
      // An empty report explains no error status, so the status decides.
      if (report.size > 0) return report;
    }
    if (outcome.kind === 'settled') return null;
    const error = statusError(outcome.kind, response.status, message.url, details);
    // Receivers answer a wrong secret or URL with almost any status. A status that the user has listed as permanent
    // stays final.
    const isExplicit = outcome.kind === 'permanent' && permanent !== isPermanent;
    throw error instanceof WebhookRefusedError && !isExplicit ? asRefusal(error) : error;
  }

  async open(): Promise<void> {
    await this.#pools.load();
  }

  /** Closes the connections. Requests in progress, from another pipeline with the same handler, finish first. */
  async close(): Promise<void> {
    await this.#pools.close(this.#inFlight > 0);
  }

  /**
   * With groups, the event's group waits. Otherwise the whole pipeline does, or with a `url` function the keys of this origin. An event
   * that turns out to be limited alone waits alone.
   */
  #slowDown(
    origin: string,
    heads: readonly OutboxEvent[],
    asked: number,
    ctx: HandlerContext,
  ): Parameters<RetryAfter> {
    const delay = Math.max(asked, Math.min(SHORTEST_PAUSE, this.#options.maxRetryAfter));
    if (callRecordOf(ctx)?.hasGroups === true) return [delay, presumedLimit('group')];
    if (this.#options.url !== null) return [delay, presumedLimit('pipeline')];
    return [this.limits.refused(origin, heads, delay), { rateLimited: 'key' }];
  }

  async #attempt(message: Message, details: ErrorDetails, ctx: HandlerContext): Promise<WebhookResponse> {
    const { url, body } = message;
    const { timeout } = this.#options;
    const { signal } = ctx;
    const isBatch = message.batchKeys !== undefined;
    this.#inFlight += 1;
    try {
      return await this.#pools.use(
        url.origin,
        (pool) => {
          const headers = this.#headersOf(message, ctx);
          return exchange(pool, { url, headers, body, timeout, signal, isBatch });
        },
        signal,
      );
    } catch (error) {
      if (signal.aborted) throw signal.reason;
      const proxy = isProxyLoginRefused(error) ? this.#options.proxy.proxyFor(url) : null;
      throw failureOf(
        proxy === null ? error : new ProxyError(proxy, PROXY_AUTHENTICATION_REQUIRED),
        url,
        timeout,
        details,
      );
    } finally {
      this.#inFlight -= 1;
    }
  }

  /** Adds the attempt's headers to the message's. The signature covers the time of the attempt. */
  #headersOf({ id, headers, body }: Message, ctx: HandlerContext): Record<string, string> {
    const timestamp = Math.floor(Date.now() / 1_000);
    const signature = signatureOf(this.#options.signers, id, timestamp, body);
    const all: Record<string, string> = Object.assign(
      { 'user-agent': 'strandline' },
      headers,
      this.#options.headers,
    );
    all['strandline-attempt'] = String(ctx.attempt);
    if (ctx.replay) all['strandline-replay'] = 'true';
    all['webhook-id'] = id;
    all['webhook-timestamp'] = String(timestamp);
    if (signature !== null) all['webhook-signature'] = signature;
    return all;
  }
}

function statusError(
  kind: 'redirect' | 'permanent' | 'retry',
  status: number,
  url: URL,
  details: ErrorDetails,
): Error {
  const { origin } = url;
  const problem = `${origin} answered ${String(status)}.`;
  switch (kind) {
    case 'redirect':
      return new WebhookRefusedError(
        'WEBHOOK_REDIRECT',
        `${origin} answered ${String(status)}. Redirects are not followed.`,
        "Set url to the redirect's target.",
      );
    case 'permanent':
      return new WebhookRefusedError(
        'WEBHOOK_STATUS',
        problem,
        status === 410
          ? 'The receiver wants no more events; remove this webhook.'
          : "This status ends the event's attempts at once. See the receiver's log, or change the permanent option.",
      );
    case 'retry':
      return new WebhookError('WEBHOOK_STATUS', problem, "See the receiver's log.", details, status);
  }
}
