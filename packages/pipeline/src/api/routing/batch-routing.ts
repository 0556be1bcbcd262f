import {
  callRecordOf,
  DeferError,
  deferralOf,
  originalOf,
  withoutEventText,
  type BatchContext,
  type CallRecord,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { inOwnContext } from '@strandline/delivery';
import type { RouteTable } from './route-table.js';

/** Only the context of a batch has `fail`. */
export type Context = HandlerContext & Partial<Pick<BatchContext, 'fail'>>;

export type Dispatch = (event: OutboxEvent, ctx: Context) => Promise<void>;

/** Failing an event with this error requeues it and its key's later events, without spending an attempt. */
const PUT_BACK = new DeferError(0);

/** Routes the events of one batch, one after the other. */
export class BatchRouting {
  readonly #events: readonly OutboxEvent[];
  readonly #ctx: Context;
  /**
   * The record of the whole call. It includes earlier parts of the batch, if the handler divides it among several
   * routers.
   */
  readonly #record: CallRecord | undefined;
  readonly #dispatch: Dispatch;
  /** The keys whose route has thrown or reported a failure. A context that a test has built has no record to ask. */
  readonly #stoppedKeys = new Set<string>();
  /** The events that were given to their routes. */
  #started = 0;
  /** The arguments that the current route has passed to `ctx.retryAfter`. */
  #delay: Parameters<Context['retryAfter']> | null = null;

  constructor(table: RouteTable, events: readonly OutboxEvent[], ctx: Context, dispatch: Dispatch) {
    this.#events = events.filter((event) => table.accepts(event, ctx));
    this.#ctx = ctx;
    this.#record = callRecordOf(ctx);
    this.#dispatch = dispatch;
  }

  /** A failure stops only its key. After an abort or a rate limit the rest is put back, so that the routed events settle. */
  async routeEach(): Promise<void> {
    const ctx = this.#ctx;
    let isRateLimited = false;
    for (const event of this.#events) {
      if (this.#stoppedKeys.has(originalOf(event).key)) continue;
      // Without progress the call must fail, or it could be repeated for ever.
      if (ctx.fail === undefined || !this.#hasSpentTime(0)) ctx.signal.throwIfAborted();
      if (isRateLimited || this.#record?.hasHitRateLimit === true || ctx.signal.aborted) {
        this.#stopKey(event, PUT_BACK);
        continue;
      }
      try {
        await this.#route(event);
      } catch (error) {
        if (ctx.fail === undefined) throw error;
        this.#stopKey(event, this.#wasInterrupted(error) ? PUT_BACK : withoutEventText(error, [event]));
        isRateLimited = this.#delay?.[1]?.rateLimited === 'pipeline';
      }
    }
  }

  /** For events that share a transaction, which any failure must roll back. */
  async routeAllOrNone(): Promise<void> {
    const ctx = this.#ctx;
    for (const event of this.#events) {
      if (this.#stoppedKeys.has(originalOf(event).key)) continue;
      ctx.signal.throwIfAborted();
      try {
        await this.#route(event);
      } catch (error) {
        // Naming the event saves splitting the batch to find it.
        if (!this.#wasInterrupted(error)) ctx.fail?.(event, withoutEventText(error, [event]));
        throw error;
      }
    }
  }

  #stopKey(event: OutboxEvent, error: unknown): void {
    this.#ctx.fail?.(event, error);
    this.#stoppedKeys.add(originalOf(event).key);
  }

  #route(event: OutboxEvent): Promise<void> {
    this.#started += 1;
    this.#delay = null;
    return inOwnContext(() => this.#dispatch(event, this.#contextOf(event)));
  }

  /** Whether other events have used part of the call's time, apart from the last `except` that were started. */
  #hasSpentTime(except: number): boolean {
    return this.#started > except || this.#record?.hasProgress === true;
  }

  /** Whether the current route was aborted before it had the whole of `handlerTimeout`, and asks for no delay. */
  #wasInterrupted(error: unknown): boolean {
    const asksForDelay = this.#delay !== null || deferralOf(error) !== null;
    return this.#ctx.signal.aborted && this.#hasSpentTime(1) && !asksForDelay;
  }

  /**
   * The context for the route of one event, which has its own idempotency key and retry delay. The batch's context has lazy
   * getters over private fields, so it cannot be copied.
   */
  #contextOf(event: OutboxEvent): Context {
    const retryAfter: Context['retryAfter'] = (...delay) => {
      const record = this.#record;
      if (record === undefined) this.#ctx.retryAfter(...delay);
      else {
        record.retryEventAfter(event, ...delay);
        record.unusedDelays = (record.unusedDelays ?? 0) + 1;
      }
      this.#delay = delay;
    };
    const fail: Context['fail'] = (failed, error) => {
      this.#ctx.fail?.(failed, error);
      if (failed.id === event.id && failed.position === event.position)
        this.#stoppedKeys.add(originalOf(event).key);
    };
    return new Proxy(this.#ctx, {
      get(target, name): unknown {
        if (name === 'idempotencyKey') return target.idempotencyKeyOf(event);
        if (name === 'retryAfter') return retryAfter;
        if (name === 'fail') return target.fail && fail;
        const value: unknown = Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  }
}
