import type { BatchContext, OutboxEvent } from '@strandline/core';
import { SessionHarness, type Options } from '../helpers/session-harness.js';
import { sleep } from '../helpers/manual-clock.js';

interface BatchCall {
  readonly events: readonly OutboxEvent[];
  readonly keys: readonly string[];
  readonly attempt: number;
  readonly at: number;
}

/** A session with batches across keys and default settings. `overlaps` lists keys that were in two calls at once. */
export class BatchHarness extends SessionHarness {
  readonly batches: BatchCall[] = [];
  readonly overlaps: string[] = [];
  /** Milliseconds that a call takes. */
  latency = 5;
  /** Runs at the end of each call. */
  work: (events: readonly OutboxEvent[], ctx: BatchContext) => unknown = () => undefined;
  readonly #running = new Set<string>();

  override start(options: Options = {}): Promise<this> {
    const handle = this.#handle as unknown as NonNullable<Options['handle']>;
    return super.start({ batch: { across: 'keys' }, handle, ...options });
  }

  get sizes(): number[] {
    return this.batches.map(({ events }) => events.length);
  }

  get openings(): number {
    return this.session.dispatcher.gate.status().openings;
  }

  /** The ids of a key's handled events. */
  idsOf(key: string): string[] {
    return this.handled.filter((event) => event.key === key).map(({ id }) => id);
  }

  readonly #handle = async (events: readonly OutboxEvent[], ctx: BatchContext): Promise<void> => {
    const keys = [...new Set(events.map(({ key }) => key))];
    const failed = new Set<string>();
    const reported = new Set<OutboxEvent>();
    this.batches.push({ events, keys, attempt: ctx.attempt, at: Date.now() });
    this.overlaps.push(...keys.filter((key) => this.#running.has(key)));
    for (const key of keys) this.#running.add(key);
    const fail = (event: OutboxEvent, error: unknown): void => {
      ctx.fail(event, error);
      reported.add(event);
    };
    const watched = new Proxy(ctx, {
      get: (target, name): unknown => {
        const value: unknown = name === 'fail' ? fail : Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
    try {
      await sleep(this.latency);
      await this.work(events, watched);
    } finally {
      for (const key of keys) this.#running.delete(key);
    }
    for (const event of events) {
      if (reported.has(event)) failed.add(event.key);
      if (!failed.has(event.key)) this.handled.push(event);
    }
  };
}
