import {
  advise,
  strandline,
  type DeadLetter,
  type DeadLetterState,
  type HistoryEntry,
  type OutboxEvent,
  type Position,
  type RemedyLike,
} from '@strandline/core';
import {
  discardedAmong,
  erasedKeyOf,
  mayBeEventOf,
  pages,
  payloadViewOf,
  PipelineError,
  validated,
  type DeadLetterClient,
  type HistoryConfig,
  type OperationsContext,
  type PayloadView,
  type PipelineConfig,
} from '@strandline/delivery';
import { erasedDeliveries, isLogSpan } from '@strandline/recovery';
import { z } from 'zod';
import { RecordedContent, type MissingContent } from './recorded-content.js';

export interface RecordedEvent {
  readonly id: string;
  readonly position: Position;
  /** By the source's clock. For a row of a start snapshot or a repair, it is when the row was read. */
  readonly committedAt: string;
  readonly transaction: string;
  /**
   * `pending`: read, and not handled yet. `parked`: it waits in the dead-letter table. `skipped`: its dead letter was skipped
   * or discarded. `filtered`: the pipeline's `filter` dropped it. `erased`: by `erase`, whatever its state was before.
   */
  readonly state: 'delivered' | 'pending' | 'parked' | 'skipped' | 'filtered' | 'erased';
  /** Set on a skipped event that was discarded, and so cannot be retried. */
  readonly discarded?: true;
  /** An erased event is known to have been delivered before, so the destination has had a copy. */
  readonly wasDelivered?: true;
  /** With `describe`: its type and, with the option `groups`, its group. If they are unknown, `row` says why. */
  readonly type?: string | null;
  readonly group?: string;
  readonly row?: MissingContent;
}

interface KeyQuery {
  /** 1 to 1,000,000, by default 100. */
  readonly limit?: number | undefined;
  /** Adds each event's type and group, from its dead letter, the history's payloads or its outbox row. */
  readonly describe?: boolean;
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
  /** Looks a key up by an index. Throws `PIPELINE_CONTROL` for a wrong option. */
  ofKey(key: string, options?: KeyQuery): Promise<KeyEvents>;
  /**
   * The payload of one of a key's newest 1,000 events, up to 16,384 characters. Throws `PIPELINE_KEY_UNKNOWN` if it is not recorded,
   * or its row is gone or has changed.
   */
  payload(key: string, event: Pick<RecordedEvent, 'id' | 'position'>): Promise<PayloadView>;
  coverage(): Promise<HistoryCoverage>;
}

const querySchema = z.strictObject({
  key: z.string(),
  limit: z.int().min(1).max(1_000_000).default(100),
  describe: z.boolean().default(false),
});

const SEARCHED_FOR_PAYLOAD = 1_000;

const KEEP_PAYLOADS = 'To keep the payloads of later events, set history: { payloads: true }.';
const MISSING: Readonly<Record<MissingContent, readonly [problem: string, remedy: RemedyLike]>> = {
  deleted: ['The outbox no longer has the row of that event.', KEEP_PAYLOADS],
  changed: ['The row of that event has changed since it was read.', KEEP_PAYLOADS],
  unreadable: ['The row of that event cannot be read.', advise`Run ${strandline('doctor')}.`],
};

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
  readonly #content: RecordedContent;

  constructor(
    context: OperationsContext,
    pipeline: PipelineConfig,
    config: HistoryConfig,
    deadLetters: DeadLetterClient | null,
  ) {
    this.#content = new RecordedContent(context, pipeline, config.store);
    this.#context = context;
    this.#config = config;
    this.#deadLetters = deadLetters;
  }

  async ofKey(key: string, options: KeyQuery = {}): Promise<KeyEvents> {
    const { limit, describe } = validated(
      querySchema,
      { key, ...options },
      'history',
      'PIPELINE_CONTROL',
      'Correct the options of the history query.',
    );
    const { store } = this.#config;
    let found: RecordedEvent[] = [];
    for (const name of await this.#context.runner.storedNames()) {
      const entries = await store.newest(name, key, limit + 1, erasedKeyOf(key));
      if (entries.length === 0) continue;
      // Read in the order in which an event moves: from pending to the dead-letter table, and from there to a mark.
      const pending = new Set(await store.pendingIds(name));
      const stored = new Map<HistoryEntry, RecordedEvent['state']>();
      const gone = new Set<HistoryEntry>();
      const described = new Map<HistoryEntry, Partial<RecordedEvent>>();
      for await (const [entry, { state, event }] of this.#deadLettersOf(key, entries)) {
        stored.set(entry, STATES[state]);
        if (state === 'discarded') gone.add(entry);
        if (describe) described.set(entry, this.#describe(event));
      }
      // Unknown counts as discarded, so that the list claims no delivery that it cannot show.
      const discarded = await discardedAmong(store, name, entries);
      const erased = await erasedDeliveries(store, name, entries);
      const unknown = describe ? entries.filter((entry) => !described.has(entry)) : [];
      for await (const [entry, event] of this.#content.of(name, unknown))
        described.set(entry, this.#describe(event));
      const stateOf = (entry: HistoryEntry): RecordedEvent['state'] => {
        // An interrupted erasure can leave a dead letter, which a retry would deliver.
        if (erased.has(entry)) return stored.get(entry) === 'parked' ? 'parked' : 'erased';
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
          ...(stateOf(entry) === 'skipped' &&
            (gone.has(entry) || discarded.has(entry)) && { discarded: true as const }),
          ...(erased.get(entry) === true && { wasDelivered: true as const }),
          ...described.get(entry),
        })),
      );
    }
    const events = found.slice(0, limit).reverse();
    return { key, events, more: found.length > limit };
  }

  async payload(key: string, { id, position }: Pick<RecordedEvent, 'id' | 'position'>): Promise<PayloadView> {
    for (const name of await this.#context.runner.storedNames()) {
      const newest = await this.#config.store.newest(name, key, SEARCHED_FOR_PAYLOAD, erasedKeyOf(key));
      const entry = newest.find((one) => one.id === id && one.position === position);
      if (entry === undefined) continue;
      for await (const [, { event }] of this.#deadLettersOf(key, [entry])) return payloadViewOf(event);
      for await (const [, event] of this.#content.of(name, [entry])) {
        if (typeof event === 'string') throw new PipelineError('PIPELINE_KEY_UNKNOWN', ...MISSING[event]);
        return payloadViewOf(event);
      }
    }
    throw new PipelineError(
      'PIPELINE_KEY_UNKNOWN',
      "That event is not among the key's newest recorded events.",
      'List the events of the key again.',
    );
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

  #describe(event: OutboxEvent | MissingContent): Partial<RecordedEvent> {
    if (typeof event === 'string') return { row: event };
    const group = this.#deadLetters?.groupOf?.(event);
    return { type: event.type, ...(group !== undefined && { group }) };
  }

  async *#deadLettersOf(
    key: string,
    entries: readonly HistoryEntry[],
  ): AsyncGenerator<readonly [HistoryEntry, DeadLetter]> {
    const byId = new Map<string, HistoryEntry[]>();
    for (const entry of entries) byId.set(entry.id, [...(byId.get(entry.id) ?? []), entry]);
    for await (const page of pages((after) => this.#deadLetters?.list({ key }, { after, limit: 1_000 })))
      for (const letter of page)
        for (const entry of byId.get(letter.event.id) ?? [])
          // An entry that may be the letter's is not listed as delivered.
          if (mayBeEventOf(letter, entry)) yield [entry, letter];
  }
}
