import { KEEP_HISTORY, advise, makePasteable, strandline, type Duration } from '@strandline/core';
import { duration } from '@strandline/core/schemas';
import { pause } from '@strandline/core/timing';
import {
  digestOf,
  errorFields,
  isRetryable,
  MAX_TIMEOUT,
  PipelineError,
  validated,
  type EventName,
  type HandledEvents,
  type OperationsContext,
} from '@strandline/delivery';
import { z } from 'zod';
import type { EventStates, FinalState } from './event-states.js';

export interface WaitOptions {
  /** As `event.key` has it. A number stands for its decimal text. */
  readonly key: string | number | bigint;
  /** As `event.id` has it: the id of the outbox row, which with `outboxes` begins with its table. */
  readonly id: string | number | bigint;
  /** How long to wait. With 0, the stores are asked once. Default 10 s. */
  readonly timeout?: Duration | undefined;
  /** Ends the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface WaitResult {
  /**
   * - `delivered`: the handler has succeeded.
   * - `parked`: the event is a dead letter, and its key waits for an operator or a scheduled retry.
   * - `skipped`: its dead letter was skipped or discarded, or the pipeline's `filter` dropped it.
   * - `timeout`: none of these is known yet. The event may still be delivered.
   */
  readonly state: FinalState | 'timeout';
}

const MAX_WAITERS = 10_000;

/** Milliseconds between two queries of the stores. Within these limits, the queries take a tenth of the time. */
const SHORTEST_PAUSE = 50;
const LONGEST_PAUSE = 1_000;
const PAUSE_FACTOR = 9;

const text = z
  .union([z.string(), z.int(), z.bigint()], 'must be a string, a safe integer or a bigint')
  .transform(String);

const schema = z.strictObject({
  key: text,
  id: text,
  timeout: duration(z.number().min(0).max(MAX_TIMEOUT)).default(10_000),
  signal: z.instanceof(AbortSignal).optional(),
});

interface Waiter extends EventName {
  /** It has no timer, and ends with the first query. */
  readonly asksOnce: boolean;
  readonly resolve: (state: WaitResult['state']) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * The calls of `waitFor` in this process. One loop queries the stores for all of them. The owner also answers from memory
 * as soon as a handler has succeeded.
 */
export class Waiters {
  readonly #context: Pick<OperationsContext, 'name' | 'log'>;
  readonly #states: Pick<EventStates, 'of'> | null;
  readonly #handled: HandledEvents;
  readonly #byDigest = new Map<number, Set<Waiter>>();
  readonly #closing = new AbortController();
  #count = 0;
  #isPolling = false;
  #isUnreachable = false;

  /** @param states null without a history */
  constructor(
    context: Pick<OperationsContext, 'name' | 'log'>,
    states: Pick<EventStates, 'of'> | null,
    handled: HandledEvents,
  ) {
    this.#context = context;
    this.#states = states;
    this.#handled = handled;
    handled.listener = (digest) => {
      if (this.#count === 0) return;
      for (const waiter of this.#byDigest.get(digest) ?? []) waiter.resolve('delivered');
    };
  }

  async wait(options: WaitOptions): Promise<WaitResult> {
    const remedy = 'Pass the key and the id of the outbox row.';
    const { key, id, timeout, signal } = validated(schema, options, 'waitFor', 'PIPELINE_CONTROL', remedy);
    const states = this.#states;
    if (states === null) throw this.#noHistory();
    if (this.#closing.signal.aborted) throw this.#stopped();
    signal?.throwIfAborted();
    const digest = digestOf({ key, id });
    if (this.#handled.has(digest)) return { state: 'delivered' };
    if (this.#count >= MAX_WAITERS) throw tooMany(this.#context.name);
    const state = this.#add({ key, id }, digest, timeout, signal);
    if (!this.#isPolling) void this.#poll(states);
    return { state: await state };
  }

  /** Rejects the remaining calls, and any later one. */
  close(): void {
    this.#closing.abort();
    for (const waiter of this.#all()) waiter.reject(this.#stopped());
  }

  #add(
    event: EventName,
    digest: number,
    timeout: number,
    signal: AbortSignal | undefined,
  ): Promise<WaitResult['state']> {
    return new Promise((resolve, reject) => {
      const peers = this.#byDigest.get(digest) ?? new Set();
      const ending =
        <T>(settle: (value: T) => void) =>
        (value: T): void => {
          if (!peers.delete(waiter)) return;
          if (peers.size === 0) this.#byDigest.delete(digest);
          this.#count -= 1;
          clearTimeout(timer);
          signal?.removeEventListener('abort', abort);
          settle(value);
        };
      const waiter: Waiter = {
        ...event,
        asksOnce: timeout === 0,
        resolve: ending(resolve),
        reject: ending(reject),
      };
      const abort = (): void => {
        waiter.reject(signal?.reason);
      };
      const timer = waiter.asksOnce ? undefined : setTimeout(waiter.resolve, timeout, 'timeout');
      signal?.addEventListener('abort', abort);
      this.#byDigest.set(digest, peers.add(waiter));
      this.#count += 1;
    });
  }

  #all(): Waiter[] {
    return [...this.#byDigest.values()].flatMap((peers) => [...peers]);
  }

  async #poll(states: Pick<EventStates, 'of'>): Promise<void> {
    this.#isPolling = true;
    for (let waiters = this.#all(); waiters.length > 0; waiters = this.#all()) {
      const began = performance.now();
      await this.#query(states, waiters);
      const rest = PAUSE_FACTOR * (performance.now() - began);
      if (this.#count > 0)
        await pause(Math.min(LONGEST_PAUSE, Math.max(SHORTEST_PAUSE, rest)), this.#closing.signal);
    }
    this.#isPolling = false;
  }

  /** Never rejects. The waiters outlast an outage of the store. */
  async #query(states: Pick<EventStates, 'of'>, waiters: readonly Waiter[]): Promise<void> {
    try {
      for (const [waiter, state] of await states.of(waiters)) waiter.resolve(state);
      this.#isUnreachable = false;
    } catch (error) {
      if (this.#closing.signal.aborted) return;
      if (!isRetryable(error)) for (const waiter of waiters) waiter.reject(error);
      else if (!this.#isUnreachable)
        this.#context.log.warn({ err: errorFields(error) }, 'waitFor cannot query the stores; retrying');
      this.#isUnreachable = true;
    }
    for (const waiter of waiters) if (waiter.asksOnce) waiter.resolve('timeout');
  }

  #noHistory(): Error {
    return new PipelineError(
      'PIPELINE_CONFIG',
      `waitFor needs the history, and the pipeline ${this.#context.name} has none.`,
      KEEP_HISTORY,
    );
  }

  #stopped(): Error {
    return new PipelineError(
      'PIPELINE_STATE',
      `The pipeline ${this.#context.name} has stopped or failed in this process, so it cannot wait for an event.`,
      'Wait in another process. If the pipeline has failed, its log has the error.',
    );
  }
}

function tooMany(pipeline: string): Error {
  const error = new PipelineError(
    'PIPELINE_WAITERS',
    `${String(MAX_WAITERS)} calls of waitFor are already waiting in this process.`,
    advise`Try again later, or use a shorter timeout. ${strandline('status')} shows whether the pipeline is behind.`,
    { transient: true },
  );
  makePasteable(error, pipeline);
  return error;
}
