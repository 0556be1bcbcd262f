import {
  FailingHead,
  isRetryable,
  type FailureCharge,
  type OutboxEvent,
  type PermitWaiter,
  type Probe,
  type Strand,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { CallQueue } from './call-queue.js';
import type { BreakerStatus, Destination } from './destination.js';
import type { TurnContext } from './handler-context.js';

export interface GateCharge extends FailureCharge {
  /** An outage or a rate limit caused the failure, so it has spent no attempt. */
  readonly excused: boolean;
}

/**
 * A session's access to the destination. The dispatcher and the dead-letter redelivery ask it before each handler call and
 * report the outcome.
 */
export class CallGate {
  readonly #config: PipelineConfig;
  readonly #queue: CallQueue;
  readonly #destination: Destination;
  readonly #dispatcher: PermitWaiter;
  /** All redeliveries share one position in the queue, so that many of them cannot crowd out the live keys. */
  readonly #redelivery: PermitWaiter = { wake: this.#grantRedeliveries.bind(this) };
  readonly #redeliveries = new Set<(call: number) => void>();
  readonly #heads = new WeakMap<OutboxEvent, FailingHead>();
  #probes = 0;
  /** The key that an operator wants probed. */
  #urgent: string | null = null;

  /** @param dispatch called when the dispatcher, having been refused, may start a call */
  constructor(config: PipelineConfig, queue: CallQueue, dispatch: () => void) {
    this.#config = config;
    this.#queue = queue;
    this.#destination = queue.destination;
    this.#dispatcher = { wake: dispatch };
  }

  status(): BreakerStatus {
    return this.#destination.status();
  }

  /** All keys wait, for an outage or because the destination has asked for it. No key is to blame for its backlog. */
  get isPaused(): boolean {
    return this.#destination.isOpen || this.#destination.isThrottled;
  }

  /** Milliseconds for which the breaker has been open; 0 while it is closed. */
  get openFor(): number {
    return this.#destination.openFor;
  }

  /** Whether the dispatcher may start a call now. After a refusal it must call `serve`. */
  allows(): boolean {
    if (this.#urgent !== null && this.#destination.isOpen) {
      const now = performance.now();
      if (this.#destination.readyAt(now, true) <= now) return true;
    }
    return this.#queue.allows(this.#dispatcher);
  }

  /** Null unless the dispatcher's next call is a probe. */
  nextProbe(): Probe | null {
    return this.#destination.isOpen ? { sequence: this.#probes, key: this.#urgent } : null;
  }

  /** The dispatcher starts a call. Returns its number, for `TurnContext.call`. */
  begin(): number {
    this.#probes = this.#destination.isOpen ? this.#probes + 1 : 0;
    this.#urgent = null;
    return this.#destination.begin();
  }

  /** If the breaker is open, makes the key its next probe, without the delay. */
  probeWith(key: string): void {
    if (this.#destination.isOpen) this.#urgent = key;
  }

  /** Wakes the waiters that may start a call. */
  serve(): void {
    this.#queue.serve();
  }

  /** The dispatcher starts no more calls. */
  leave(): void {
    this.#queue.leave(this.#dispatcher);
  }

  /** Waits until a dead letter may be redelivered. Resolves with the number of the call, or null if `signal` aborts first. */
  permit(signal: AbortSignal): Promise<number | null> {
    if (signal.aborted) return Promise.resolve(null);
    if (this.#redeliveries.size === 0 && this.#queue.allows(this.#redelivery))
      return Promise.resolve(this.#destination.begin());
    return new Promise((resolve) => {
      const end = (call: number | null): void => {
        this.#redeliveries.delete(end);
        signal.removeEventListener('abort', abort);
        if (this.#redeliveries.size === 0) this.#queue.leave(this.#redelivery);
        resolve(call);
      };
      const abort = (): void => {
        end(null);
      };
      this.#redeliveries.add(end);
      signal.addEventListener('abort', abort);
      this.serve();
    });
  }

  /** The event has used up its retries before, or was singled out in a batch, so its failures cannot open the breaker. */
  failedBefore(event: OutboxEvent): void {
    this.#heads.set(event, new FailingHead(true));
  }

  /** @param event the first one of a batch */
  succeeded(event: OutboxEvent, { call, attempt }: TurnContext): void {
    this.#destination.succeeded(call, attempt > 1 ? this.#heads.get(event) : undefined);
  }

  /** The call was deferred, or not made after all. */
  withdrawn({ call }: TurnContext): void {
    this.#destination.ended(call);
  }

  /** A timeout counts towards opening the breaker at once, because the handler may never end. */
  timedOut(event: OutboxEvent, { call }: TurnContext, error: unknown): void {
    this.#destination.failed(call, event.key, this.#headOf(event), error);
  }

  /** Pauses all keys if the handler has asked for it. */
  obeyRateLimit({ rateLimited, notBefore }: TurnContext): void {
    if (rateLimited === 'pipeline') this.#destination.throttle(notBefore);
  }

  /** @param attempt of this event; other events of a batch may have had more */
  failed(event: OutboxEvent, ctx: TurnContext, error: unknown, attempt: number): GateCharge {
    const { retry, countsEveryCall } = this.#config;
    const head = this.#headOf(event);
    // A halted event that is retried starts with a full set.
    if (attempt === 1) head.attempts = 0;
    this.#destination.ended(ctx.call);
    this.obeyRateLimit(ctx);
    const retryable = isRetryable(retry, error);
    const blameless =
      retryable && (ctx.rateLimited !== null || this.#destination.failed(ctx.call, event.key, head, error));
    if (countsEveryCall) return { retryable, attempts: attempt, excused: false };
    if (!blameless) head.attempts += 1;
    return { retryable, attempts: head.attempts, excused: blameless };
  }

  /** How many of the head's calls have spent an attempt. */
  spentBy({ head, attempt }: Strand): number {
    if (this.#config.countsEveryCall) return attempt;
    return Math.min(attempt, this.#heads.get(head.event)?.attempts ?? 0);
  }

  #headOf(event: OutboxEvent): FailingHead {
    const head = this.#heads.get(event) ?? new FailingHead();
    this.#heads.set(event, head);
    return head;
  }

  #grantRedeliveries(): void {
    for (const grant of this.#redeliveries) {
      if (!this.#queue.allows(this.#redelivery)) return;
      grant(this.#destination.begin());
    }
  }
}
