import type { DeadLetterCounts, Logger, LogState } from '@strandline/core';
import { unlessAborted, withDeadline } from '@strandline/core/timing';
import type { Pipeline } from '@strandline/pipeline';

/** The minimum milliseconds between polls. Each poll opens a connection to the server. */
export const POLL_INTERVAL = 15_000;
/** Milliseconds. */
const POLL_TIMEOUT = 10_000;

/** The values that require a query to the source server or the dead-letter table. */
export interface ServerStats {
  /** Bytes of log retained for this pipeline, or the whole log's size on servers without per-reader retention. */
  readonly retainedBytes: number | null;
  /** Bytes that the server can still write or purge before the pipeline loses events that it needs. */
  readonly purgeDistance: number | null;
  /** Null if the pipeline has no dead-letter store. */
  readonly letters: (DeadLetterCounts & { readonly parkedKeys: number }) | null;
  /** The `performance.now()` of the older of the two responses, or of the first poll if one has never responded. */
  readonly at: number;
}

/**
 * Polls a pipeline's servers on demand, at most every 15 seconds. A scrape gets the previous poll's result, so it
 * never waits for a server or overloads it. Without scrapes there are no polls.
 */
export class ServerPoller {
  readonly #pipeline: Pipeline;
  readonly #now: () => number;
  readonly #closing = new AbortController();
  #latest: ServerStats | null = null;
  #begun = -Infinity;
  /** When the source and the dead-letter table last responded. */
  #logAt: number | null = null;
  #lettersAt: number | null = null;
  #pending: Promise<void> | null = null;

  constructor(pipeline: Pipeline, now: () => number) {
    this.#pipeline = pipeline;
    this.#now = now;
  }

  /** The last poll's result, or null until the first has finished. Starts the next poll if one is due. */
  latest(): ServerStats | null {
    const due = this.#pending === null && this.#now() - this.#begun >= POLL_INTERVAL;
    if (due && !this.#closing.signal.aborted) {
      this.#begun = this.#now();
      this.#pending = this.#poll().finally(() => {
        this.#pending = null;
      });
    }
    return this.#latest;
  }

  /** Resolves when no poll is in progress. */
  async idle(): Promise<void> {
    await this.#pending;
  }

  close(): void {
    this.#closing.abort();
  }

  /**
   * If one server fails, its previous values are kept and the other's are still updated. `at` shows how stale they are.
   */
  async #poll(): Promise<void> {
    const before = this.#latest ?? {
      retainedBytes: null,
      purgeDistance: null,
      letters: null,
      at: this.#begun,
    };
    const [log, letters] = await Promise.allSettled([
      this.#log(),
      withDeadline(
        POLL_TIMEOUT,
        unlessAborted(this.#letters(), this.#closing.signal),
        () => new Error('the dead-letter table did not respond in time'),
      ),
    ]);
    if (log.status === 'fulfilled') this.#logAt = this.#now();
    if (letters.status === 'fulfilled') this.#lettersAt = this.#now();
    this.#latest = {
      ...before,
      ...(log.status === 'fulfilled' ? log.value : {}),
      ...(letters.status === 'fulfilled' ? { letters: letters.value } : {}),
      at: Math.min(this.#logAt ?? before.at, this.#lettersAt ?? before.at),
    };
  }

  async #log(): Promise<Pick<ServerStats, 'retainedBytes' | 'purgeDistance'>> {
    const { source, name } = this.#pipeline;
    const signal = AbortSignal.any([this.#closing.signal, AbortSignal.timeout(POLL_TIMEOUT)]);
    const state = await source.inspect({ pipeline: name, signal, log: SILENT });
    const { owned, savedWatermark } = this.#pipeline.status();
    // A former owner still has the watermark of its last session, which the log leaves ever further behind.
    const watermark = owned ? savedWatermark : null;
    return {
      retainedBytes: state.retainedBytes,
      purgeDistance: state.safeBytes ?? distance(state, watermark),
    };
  }

  async #letters(): Promise<ServerStats['letters']> {
    const { deadLetters } = this.#pipeline;
    if (deadLetters === null) return null;
    const [counts, parkedKeys] = await Promise.all([deadLetters.counts(), deadLetters.parkedKeys()]);
    return { ...counts, parkedKeys };
  }
}

/**
 * The bytes that the server can purge before it reaches the saved offset. Null for a server that retains its log for
 * the pipeline: only its limit (`safeBytes`) applies there.
 */
function distance(state: LogState, watermark: string | null): number | null {
  if (state.safeBytes !== undefined || state.earliest === null || watermark === null) return null;
  try {
    const [all, needed] = [state.bytesBehind(state.earliest), state.bytesBehind(watermark)];
    return all === null || needed === null ? null : Math.max(0, all - needed);
  } catch {
    // The saved position belongs to another log.
    return null;
  }
}

const silence = (): void => undefined;
const SILENT: Logger = {
  debug: silence,
  info: silence,
  warn: silence,
  error: silence,
  child: () => SILENT,
};
