import type { DeadLetterStoreClient, LogReader, OutboxEvent } from '@strandline/core';
import type { PipelineConfig } from '../../config/config.js';
import { loadProgress } from '../../delivery/checkpoint/progress.js';
import { AlreadySettled } from '../../delivery/session/already-settled.js';
import { pages } from '../../support/pages.js';
import { inLog, isLogPosition } from '../../support/position.js';
import { UNKNOWN_KEY } from '../../support/undeliverable.js';
import { nameOf } from './skipped-live.js';

const PAGE = 1_000;
/** With more dead letters than this for each key, they are listed key by key. */
const LETTERS_PER_QUERY = 20;

/** What the live pipeline has yet to deliver, and what an operator has discarded, according to its stores. */
export class LiveBacklog {
  readonly #config: PipelineConfig;
  readonly #reader: Pick<LogReader, 'compare'>;
  readonly #waiting = new Set<string>();
  readonly #discarded = new Set<string>();
  #isUnread: (position: string) => boolean = () => false;

  /** @param keys undefined for all */
  static async read(
    config: PipelineConfig,
    reader: Pick<LogReader, 'compare'>,
    keys: readonly string[] | undefined,
  ): Promise<LiveBacklog> {
    const backlog = new LiveBacklog(config, reader);
    await backlog.refresh(keys);
    return backlog;
  }

  private constructor(config: PipelineConfig, reader: Pick<LogReader, 'compare'>) {
    this.#config = config;
    this.#reader = reader;
  }

  /** Reads the offset first: an event that is parked meanwhile is then in at least one of the two. */
  async refresh(keys: readonly string[] | undefined): Promise<void> {
    const { name } = this.#config;
    const { offset } = await loadProgress(this.#config);
    await this.#withClient(async (client) => {
      const isByKey =
        keys !== undefined && (await client.counts(name)).waiting >= keys.length * LETTERS_PER_QUERY;
      for (const filter of isByKey ? [...keys, UNKNOWN_KEY].map((key) => ({ key })) : [{}])
        for (const state of ['waiting', 'discarded'] as const)
          for await (const page of pages((after) =>
            client.list(name, { ...filter, state }, { after, limit: PAGE }),
          ))
            for (const { event } of page)
              (state === 'waiting' ? this.#waiting : this.#discarded).add(nameOf(event));
    });
    if (offset === null) return;
    const compare = (a: string, b: string): number => this.#reader.compare(a, b);
    const { watermark } = inLog(offset);
    const completed = offset.completed.filter(({ first }) => isLogPosition(first));
    const settled = new AlreadySettled({ watermark, completed }, compare);
    this.#isUnread = (position) =>
      isLogPosition(position) && compare(position, watermark) > 0 && !settled.covers(position);
  }

  /** Whether the event is parked or pending. It may also have been handled just before the stores were read. */
  has(event: OutboxEvent): boolean {
    return this.#isUnread(event.position) || isAmong(this.#waiting, event);
  }

  /** Whether the event comes again. Call it after the owner has had time to save what it has handled. */
  async willDeliver(event: OutboxEvent): Promise<'parked' | 'pending' | null> {
    const outcomes = await this.#withClient(async (client) => client.outcomes?.(this.#config.name, [event]));
    const outcome = outcomes?.find((one) => nameOf(one) === nameOf(event))?.outcome;
    if (outcome === 'parked') return outcome;
    return outcome === 'released' || this.#isUnread(event.position) ? 'pending' : null;
  }

  /** The history marks a discarded event before its dead letter is deleted. */
  readonly withoutDiscarded = async (events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> => {
    const { history, name } = this.#config;
    const marked = new Set(events.length === 0 ? [] : await history?.store.discarded(name, events));
    return events.filter((event) => !marked.has(event) && !isAmong(this.#discarded, event));
  };

  async #withClient<T>(work: (client: DeadLetterStoreClient) => Promise<T>): Promise<T | undefined> {
    const client = this.#config.deadLetters?.desk();
    try {
      return client && (await work(client));
    } finally {
      await client?.close();
    }
  }
}

/** The row of a dead letter without a key may have been corrected. */
function isAmong(letters: ReadonlySet<string>, event: OutboxEvent): boolean {
  return (
    letters.size > 0 &&
    (letters.has(nameOf(event)) || letters.has(nameOf({ key: UNKNOWN_KEY, id: event.id })))
  );
}
