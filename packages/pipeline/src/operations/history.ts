import type { HistoryEntry, DeadLetterState, Position } from '@strandline/core';
import {
  discardedAmong,
  mayBeOf,
  pages,
  validated,
  type DeadLetterClient,
  type HistoryConfig,
  type OperationsContext,
} from '@strandline/delivery';
import { isLogSpan } from '@strandline/recovery';
import { z } from 'zod';

export interface RecordedEvent {
  readonly id: string;
  readonly position: Position;
  /** By the source's clock. For a row of a start snapshot or a repair, it is when the row was read. */
  readonly committedAt: string;
  readonly transaction: string;
  /**
   * `pending`: read, and not handled yet. `parked`: it waits in the dead-letter table. `skipped`: its dead letter was skipped
   * or discarded. `filtered`: the pipeline's `filter` dropped it.
   */
  readonly state: 'delivered' | 'pending' | 'parked' | 'skipped' | 'filtered';
}

export interface KeyEvents {
  readonly key: string;
  /** The newest events, oldest first. */
  readonly events: readonly RecordedEvent[];
  /** Whether the history has older events of the key. */
  readonly more: boolean;
}

export interface HistoryCoverage {
  /** Milliseconds. */
  readonly retention: number;
  readonly payloads: boolean;
  /** The recorded ranges of the log. `since` is a commit time, or null for one that begins with the pipeline. */
  readonly ranges: readonly {
    readonly after: Position;
    readonly through: Position;
    readonly since: string | null;
  }[];
}

/** The recorded events of a pipeline, from any process that has its definition. Errors are those of the SQL store. */
export interface HistoryClient {
  /** Looks a key up by an index. `limit` is 1 to 1,000,000, by default 100. Throws `PIPELINE_CONTROL` for a wrong one. */
  ofKey(key: string, options?: { readonly limit?: number | undefined }): Promise<KeyEvents>;
  coverage(): Promise<HistoryCoverage>;
}

const querySchema = z.strictObject({ key: z.string(), limit: z.int().min(1).max(1_000_000).default(100) });

const STATES: Readonly<Record<DeadLetterState, RecordedEvent['state']>> = {
  waiting: 'parked',
  skipped: 'skipped',
  discarded: 'skipped',
  handled: 'delivered',
};

export class HistoryOperations implements HistoryClient {
  readonly #context: OperationsContext;
  readonly #config: HistoryConfig;
  readonly #deadLetters: DeadLetterClient | null;

  constructor(context: OperationsContext, config: HistoryConfig, deadLetters: DeadLetterClient | null) {
    this.#context = context;
    this.#config = config;
    this.#deadLetters = deadLetters;
  }

  async ofKey(key: string, options: { readonly limit?: number | undefined } = {}): Promise<KeyEvents> {
    const { limit } = validated(
      querySchema,
      { key, ...options },
      'history',
      'PIPELINE_CONTROL',
      'Correct the options of the history query.',
    );
    const { store } = this.#config;
    let found: RecordedEvent[] = [];
    for (const name of await this.#context.runner.storedNames()) {
      const entries = await store.newest(name, key, limit + 1);
      if (entries.length === 0) continue;
      // Read in the order in which an event moves: from pending to the dead-letter table, and from there to a mark.
      const pending = new Set(await store.pendingIds(name));
      const stored = await this.#deadLetterStates(key, entries);
      const discarded = new Set(await discardedAmong(store, name, entries));
      const stateOf = (entry: HistoryEntry): RecordedEvent['state'] => {
        if (entry.filtered === true) return 'filtered';
        if (discarded.has(entry)) return 'skipped';
        return stored.get(entry) ?? (pending.has(entry.id) ? 'pending' : 'delivered');
      };
      found = found.concat(
        entries.map((entry) => ({
          id: entry.id,
          position: entry.position,
          committedAt: entry.transaction.commitTime,
          transaction: entry.transaction.id,
          state: stateOf(entry),
        })),
      );
    }
    const events = found.slice(0, limit).reverse();
    return { key, events, more: found.length > limit };
  }

  async coverage(): Promise<HistoryCoverage> {
    const { store, retention, payloads } = this.#config;
    const names = await this.#context.runner.storedNames();
    const states = await Promise.all(names.map((name) => store.state(name)));
    const ranges = states
      .flatMap((state) => state?.spans ?? [])
      .filter((span) => !span.obsolete && isLogSpan(span))
      .map(({ after, through, since }) => ({ after, through, since }));
    return { retention, payloads, ranges };
  }

  async #deadLetterStates(
    key: string,
    entries: readonly HistoryEntry[],
  ): Promise<ReadonlyMap<HistoryEntry, RecordedEvent['state']>> {
    const byId = new Map<string, HistoryEntry[]>();
    for (const entry of entries) byId.set(entry.id, [...(byId.get(entry.id) ?? []), entry]);
    const states = new Map<HistoryEntry, RecordedEvent['state']>();
    for await (const page of pages((after) => this.#deadLetters?.list({ key }, { after, limit: 1_000 })))
      for (const letter of page)
        for (const entry of byId.get(letter.event.id)?.filter(mayBeOf(letter)) ?? [])
          states.set(entry, STATES[letter.state]);
    return states;
  }
}
