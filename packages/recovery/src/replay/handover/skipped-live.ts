import {
  deferralOf,
  eventsIn,
  isUndeliverable,
  type DeadLetter,
  type DeadLetterFilter,
  type DeadLetterStoreClient,
  type HandlerContext,
  type Logger,
  type OutboxEvent,
} from '@strandline/core';
import {
  BatchCallContext,
  errorFields,
  pages,
  storedAs,
  UNKNOWN_KEY,
  type AnyHandler,
  type PipelineConfig,
} from '@strandline/delivery';
import { DiscardedEvents } from './discarded-events.js';

const PAGE = 1_000;
/** The most dead letters that are cached, so that a key with many is not listed once for each. */
const CACHED = 100_000;

/**
 * Finds out whether the live pipeline has skipped an event that fails in a replay.
 *
 * If the handler could never handle event 2 and an operator skipped it, then 2 will fail in every replay too. The
 * replay must pass over it instead of stopping there. Only failed events are looked up, so events that succeed cost no
 * query.
 */
export class SkippedLive {
  readonly #config: PipelineConfig;
  readonly #log: Logger;
  readonly #found = new WeakSet<OutboxEvent>();
  /** Holds the skipped dead letters as well as the discarded ones, because both are matched with events by the same rule. */
  #skipped: DiscardedEvents | undefined;
  #cached = 0;
  /** The keys that have a skipped dead letter. */
  #keys: ReadonlySet<string> | undefined;
  #client: DeadLetterStoreClient | undefined;

  /** @param config the live pipeline's config */
  constructor(config: PipelineConfig, log: Logger) {
    this.#config = config;
    this.#log = log;
  }

  /** Known only for an event that has failed in a watched handler, or was given to `find`. */
  has(event: OutboxEvent): boolean {
    // An event without a key holds up no other, live or here.
    return this.#found.has(event) || (event.key === UNKNOWN_KEY && isUndeliverable(event));
  }

  /** Wraps the handler so that a call ends only after its failed events have been looked up. */
  watch(handle: AnyHandler): AnyHandler {
    if (this.#config.deadLetters === undefined) return handle;
    return afterFailures(handle, (failed) => this.#lookUp(failed).catch(this.#cannotLookUp));
  }

  /**
   * Looks up events that are known not to be discarded. There may be millions, so only the keys with a skipped dead
   * letter cost a query. It closes its connection itself.
   */
  async find(events: readonly OutboxEvent[]): Promise<void> {
    try {
      const keys = (this.#keys ??= await this.#listKeys());
      const candidates = events.filter(({ key }) => keys.has(key));
      if (candidates.length > 0) await this.#lookUp(candidates);
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    await this.#client?.close();
    this.#client = undefined;
  }

  async #listKeys(): Promise<Set<string>> {
    const keys = new Set<string>();
    for await (const page of this.#pages({ state: 'skipped' }))
      for (const { event } of page) keys.add(event.key);
    return keys;
  }

  #pages(filter: DeadLetterFilter): AsyncIterable<readonly DeadLetter[]> {
    const client = (this.#client ??= this.#config.deadLetters?.desk());
    return pages((after) => client?.list(storedAs(this.#config), filter, { after, limit: PAGE }));
  }

  async #lookUp(events: readonly OutboxEvent[]): Promise<void> {
    if (this.#skipped === undefined || this.#cached > CACHED)
      [this.#skipped, this.#cached] = [new DiscardedEvents(this.#config), 0];
    const skipped = this.#skipped;
    const unknown = await skipped.without(events);
    for (const key of new Set(unknown.map((event) => event.key))) await this.#list(key, skipped);
    // The history is asked again, because a discarded dead letter is deleted after the history has marked it.
    const others = new Set(await skipped.without(unknown));
    for (const event of events) if (!others.has(event)) this.#found.add(event);
  }

  async #list(key: string, skipped: DiscardedEvents): Promise<void> {
    for (const state of ['skipped', 'discarded'] as const) {
      for await (const page of this.#pages({ key, state }))
        for (const letter of page) {
          skipped.add(letter);
          this.#cached += 1;
        }
    }
  }

  readonly #cannotLookUp = (error: unknown): void => {
    this.#log.warn(
      { err: errorFields(error) },
      'cannot find out whether a failed event was skipped live; the retry policy applies to it',
    );
  };
}

/** Wraps a handler so that a call ends only after `lookUp` has seen the events that failed in it. */
export function afterFailures(
  handle: AnyHandler,
  lookUp: (failed: readonly OutboxEvent[]) => Promise<void>,
): AnyHandler {
  return async (input, ctx) => {
    let threw = true;
    try {
      const result = await handle(input, ctx);
      threw = false;
      return result;
    } finally {
      const failed = failedIn(input, ctx, threw);
      if (failed.length > 0) await lookUp(failed);
    }
  };
}

/**
 * The events that have failed in a call. If a batch of several keys throws, no event counts as failed yet: the batch is
 * split, and its events are looked up when they fail separately.
 */
function failedIn(
  input: OutboxEvent | readonly OutboxEvent[],
  ctx: HandlerContext,
  threw: boolean,
): readonly OutboxEvent[] {
  const isBatch = ctx instanceof BatchCallContext;
  // An event that is deferred or put back has not failed, and a shared transaction may put back a hundred keys.
  if (isBatch && ctx.hasFailures)
    return ctx
      .failuresIn(ctx.events)
      .flatMap(({ event, error }) => (deferralOf(error) === null ? event : []));
  if (!threw) return [];
  const events = isBatch ? ctx.events : eventsIn(input);
  return events.every(({ key }) => key === events[0]?.key) ? events : [];
}
