import {
  PAGE_BYTES,
  pagesOf,
  requireDuration,
  shortError,
  withoutCredentials,
  type DeadLetter,
  type DeadLetterCounts,
  type DeadLetterFilter,
  type DeadLetterLimits,
  type DeadLetterOutcome,
  type DeadLetterOverview,
  type DeadLetterStoreClient,
  type Duration,
  type Finding,
  type MigrationReport,
  type OutboxEvent,
  type WaitingKey,
} from '@strandline/core';
import type { GroupsConfig } from '../config/groups.js';
import { LISTED_KEYS } from '../status/notable-keys.js';
import type { CompleteStore } from '../support/complete-ports.js';
import { PipelineError } from '../support/errors.js';
import type { EventName } from '../support/handled-events.js';
import { sum, sumFields } from '../support/sums.js';
import { pages } from '../support/pages.js';
import type { OperationsContext } from './context.js';
import { GroupLetters } from './group-letters.js';
import { listedKeys, listedOutcomes, overviewOf } from './listed-overview.js';

/** A `DeadLetterFilter` whose `olderThan` may have a unit. */
export interface DeadLetterQuery extends Omit<DeadLetterFilter, 'olderThan'> {
  readonly olderThan?: Duration;
  /** The name that `groups.by` gives the event. No index has it, so all dead letters that match otherwise are read. */
  readonly group?: string;
}

const PAGE = 100;
/** Dead letters read at a time during a merge. */
const MERGE_CHUNK = 20;

export interface DeadLetterPageOptions {
  /** The id of the last dead letter on the previous page; null for the first page. */
  readonly after?: string | null;
  /** Default 100. A page may be shorter; an empty page is the end. */
  readonly limit?: number;
  /** With `false`, the events may lack their payloads, headers and columns, which saves loading them. */
  readonly content?: boolean;
}

/**
 * Manages a pipeline's dead letters from any process that has its definition. A running pipeline picks up
 * released keys without a restart. Each change is one transaction, and the connection is opened on first use.
 *
 * Throws the dead-letter store's errors, and `PIPELINE_STATE` after the pipeline was stopped in this process.
 */
export interface DeadLetterClient {
  /** Lists dead letters in the order in which they were stored. */
  list(filter?: DeadLetterQuery, page?: DeadLetterPageOptions): Promise<readonly DeadLetter[]>;
  /** Returns the dead letter with this id, or null. */
  show(id: string): Promise<DeadLetter | null>;
  counts(): Promise<DeadLetterCounts>;
  /** The number of keys that wait for an operator or a scheduled retry. Keys that are released or overflowing do not count. */
  parkedKeys(): Promise<number>;
  /**
   * Why and until when these keys have waiting dead letters. Without `keys`, ten keys of each partition, those that wait for
   * an operator first.
   */
  waitingKeys(keys?: readonly string[]): Promise<readonly WaitingKey[]>;
  /**
   * Releases the keys of the matching dead letters, or all keys without a filter, and returns the keys.
   * Skipped dead letters wait again, after the other dead letters of their key. With `group`, a key is released only if its
   * first waiting dead letter matches.
   */
  retry(filter?: DeadLetterQuery): Promise<readonly string[]>;
  /**
   * Skips the first waiting dead letter of a key, releases the key, and returns the dead letter. Returns null
   * if none waits, or if `letter` is given and is not the id of the first one.
   */
  skip(key: string, letter?: string): Promise<DeadLetter | null>;
  /** Discards all waiting and skipped dead letters of a key, releases the key, and returns their number. */
  discard(key: string): Promise<number>;
  /**
   * Present with the option `groups`. Discards the waiting and skipped dead letters of a group, in all keys or in one, and
   * returns their number. Those of other groups stay, and a key that is parked at one of them stays parked.
   */
  readonly discardGroup?: ((group: string, key?: string) => Promise<number>) | undefined;
  /** Present with the option `groups`. Empty for an event that names no group. */
  readonly groupOf?: ((event: OutboxEvent) => string) | undefined;
  /** Yields dead letters grouped by key, in order. It reads the table twice, and keeps only ids in memory. */
  export(filter?: DeadLetterQuery): AsyncIterable<DeadLetter>;
  /** Checks that the table accepts dead letters, and whether any need attention. Changes nothing. */
  diagnose(): Promise<readonly Finding[]>;
  /** Reports pending SQL migrations and, with `apply`, runs them, as a start does. Null if the store has no schema. */
  migrate(options?: { readonly apply?: boolean }): Promise<MigrationReport | null>;
}

/** The dead letters of all of a pipeline's logs. Ids are unique across partitions, and a key belongs to one partition. */
export class DeadLetterOperations implements DeadLetterClient {
  readonly groupOf: DeadLetterClient['groupOf'];
  readonly discardGroup: DeadLetterClient['discardGroup'];
  readonly #groups: GroupsConfig | undefined;
  readonly #context: OperationsContext;
  readonly #store: CompleteStore;
  readonly #limits: DeadLetterLimits;
  #client: DeadLetterStoreClient | null = null;
  #closed = false;

  constructor(
    context: OperationsContext,
    store: CompleteStore,
    limits: DeadLetterLimits,
    groups?: GroupsConfig,
  ) {
    this.groupOf = groups?.nameOf;
    this.discardGroup = groups && this.#discardGroup.bind(this);
    this.#groups = groups;
    this.#context = context;
    this.#store = store;
    this.#limits = limits;
  }

  async list(
    filter: DeadLetterQuery = {},
    { after = null, limit = PAGE, content = true }: DeadLetterPageOptions = {},
  ): Promise<readonly DeadLetter[]> {
    const readers = await this.#each(
      (client, name): ReadPage =>
        (page) =>
          filter.group === undefined
            ? // `groupOf` reads the content.
              client.list(name, filterOf(filter), { ...page, content: content || this.#groups !== undefined })
            : new GroupLetters(client, name, this.#groups, filter.group).list(
                filterOf(filter),
                page.after,
                page.limit,
              ),
    );
    const [first] = readers;
    return first && readers.length === 1 ? first({ after, limit }) : mergePages(readers, after, limit);
  }

  async show(id: string): Promise<DeadLetter | null> {
    return (await this.#each((client, name) => client.show(name, id))).find(Boolean) ?? null;
  }

  async counts(): Promise<DeadLetterCounts> {
    return sumFields(await this.#each((client, name) => client.counts(name)), ['keys', 'waiting', 'skipped']);
  }

  async parkedKeys(): Promise<number> {
    return sum(await this.query((overview, name) => overview.parkedKeys(name)));
  }

  async waitingKeys(keys?: readonly string[]): Promise<readonly WaitingKey[]> {
    if (keys?.length === 0) return [];
    const found = await this.#each(
      (client, name) =>
        client.overview?.waitingKeys?.(name, keys ?? null, keys?.length ?? LISTED_KEYS) ??
        listedKeys(client, name, keys),
    );
    return found.flat().map((one) => ({ ...one, error: shownError(one) }));
  }

  /** Returns one result for each partition. */
  query<T>(run: (overview: DeadLetterOverview, name: string) => Promise<T>): Promise<T[]> {
    return this.#each((client, name) => run(overviewOf(client), name));
  }

  /** @param name the stored name of one of the pipeline's logs */
  outcomes(name: string, events: readonly EventName[]): Promise<readonly DeadLetterOutcome[]> {
    const client = this.#open();
    return client.outcomes?.(name, events) ?? listedOutcomes(client, name, events);
  }

  async retry(filter: DeadLetterQuery = {}): Promise<readonly string[]> {
    const { group } = filter;
    const released = await this.#change(async (client, name) =>
      group === undefined
        ? client.retry(name, filterOf(filter))
        : (await new GroupLetters(client, name, this.#groups, group).resolve(filterOf(filter), 'retry'))
            .released,
    );
    return released.flat();
  }

  async skip(key: string, letter?: string): Promise<DeadLetter | null> {
    return (await this.#change((client, name) => client.skipHead(name, key, letter))).find(Boolean) ?? null;
  }

  async discard(key: string): Promise<number> {
    return sum(await this.#change((client, name) => client.discard(name, key)));
  }

  async *export(filter: DeadLetterQuery = {}): AsyncGenerator<DeadLetter> {
    for (const letters of (await idsByKey(this, filter)).values()) {
      // A head can be stored after its followers, so ids are not in key order.
      for (const { id } of letters.sort((a, b) => a.place - b.place)) {
        const letter = await this.show(id);
        if (letter !== null) yield letter;
      }
    }
  }

  async diagnose(): Promise<readonly Finding[]> {
    return this.#store.diagnose(await this.#context.runner.storedNames(), this.#limits);
  }

  async migrate({ apply = false }: { readonly apply?: boolean } = {}): Promise<MigrationReport | null> {
    if (apply) await this.#context.identity.checkEnvironment('start');
    return (await this.#store.migrate?.({ apply })) ?? null;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#client?.close();
  }

  async #discardGroup(group: string, key?: string): Promise<number> {
    const filter = key === undefined ? {} : { key };
    const results = await this.#change((client, name) =>
      new GroupLetters(client, name, this.#groups, group).resolve(filter, 'discard'),
    );
    return sum(results.map(({ letters }) => letters));
  }

  async #change<T>(change: (client: DeadLetterStoreClient, name: string) => Promise<T>): Promise<T[]> {
    if (!this.#closed) await this.#context.identity.check();
    const results = await this.#each(change);
    for (const { interventions } of this.#context.runner.sessions()) interventions.tableChanged();
    return results;
  }

  /** Sequential, because the client has one connection. */
  async #each<T>(query: (client: DeadLetterStoreClient, name: string) => T | Promise<T>): Promise<T[]> {
    const client = this.#open();
    const results: T[] = [];
    for (const name of await this.#context.runner.storedNames()) results.push(await query(client, name));
    return results;
  }

  #open(): DeadLetterStoreClient {
    if (this.#closed) {
      throw new PipelineError(
        'PIPELINE_STATE',
        `The pipeline ${this.#context.name} was stopped in this process, and its dead-letter store is closed.`,
        'Call definePipeline() again to access its dead letters.',
      );
    }
    return (this.#client ??= this.#store.desk());
  }
}

type ReadPage = (page: Required<Omit<DeadLetterPageOptions, 'content'>>) => Promise<readonly DeadLetter[]>;

/** One page of several partitions, in order of id. It merges one partition at a time, so memory does not grow with their number. */
async function mergePages(readers: ReadPage[], after: string | null, limit: number): Promise<DeadLetter[]> {
  const chunk = Math.min(limit, MERGE_CHUNK);
  let page: DeadLetter[] = [];
  /** The first one that did not fit. A later, smaller one must not take its place, or the next page would begin behind it. */
  let end: bigint | undefined;
  for (const read of readers)
    for await (const letters of pages((last) => read({ after: last, limit: chunk }), after)) {
      const earlier = letters.filter(({ id }) => end === undefined || BigInt(id) < end);
      const all = [...page, ...earlier].sort((a, b) => Number(BigInt(a.id) - BigInt(b.id)));
      [page = []] = pagesOf(all, ({ event }) => event.bytes, PAGE_BYTES, limit);
      const next = all[page.length];
      if (next !== undefined) end = BigInt(next.id);
      if (!page.some((letter) => letter === letters.at(-1))) break;
    }
  return page;
}

async function idsByKey(
  client: DeadLetterClient,
  filter: DeadLetterQuery,
): Promise<Map<string, { id: string; place: number }[]>> {
  const keys = new Map<string, { id: string; place: number }[]>();
  for await (const page of pages((after) =>
    client.list(filter, { after, limit: 10 * PAGE, content: false }),
  )) {
    for (const { id, place, event } of page) {
      const known = keys.get(event.key);
      if (known === undefined) keys.set(event.key, [{ id, place }]);
      else known.push({ id, place });
    }
  }
  return keys;
}

function filterOf({ olderThan, group: _group, ...rest }: DeadLetterQuery): DeadLetterFilter {
  return olderThan === undefined ? rest : { ...rest, olderThan: requireDuration(olderThan, 'olderThan') };
}

/** A handler's message can be long, and may quote a URL with a password. That of an undeliverable row is ours, and ends with its remedy. */
function shownError({ reason, error }: WaitingKey): WaitingKey['error'] {
  if (error === null) return null;
  const short = shortError(Object.assign(new Error(), error));
  return reason === 'undeliverable'
    ? { ...short, message: withoutCredentials(error.message.split('\n')[0] ?? '') }
    : short;
}
