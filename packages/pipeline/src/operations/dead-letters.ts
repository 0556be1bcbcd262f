import {
  requireDuration,
  type DeadLetter,
  type DeadLetterDesk,
  type DeadLetterStore,
  type Duration,
  type Finding,
  type LetterCounts,
  type LetterFilter,
  type LetterLimits,
  type LetterOverview,
  type MigrationReport,
} from '@strandline/core';
import { pipelineError } from '../support/errors.js';
import { sum, sumFields } from '../support/sums.js';
import type { OperationsContext } from './context.js';
import { overviewOf } from './letter-overview.js';

/** A `LetterFilter` whose `olderThan` may have a unit. */
export interface LetterQuery extends Omit<LetterFilter, 'olderThan'> {
  readonly olderThan?: Duration;
}

const PAGE = 100;
/** Dead letters buffered per partition during a merge. */
const MERGE_CHUNK = 20;
/** The approximate size limit of a merged page, the same as the store's own. */
const PAGE_BYTES = 8 * 1024 * 1024;

export interface LetterPage {
  /** The number of the last letter of the page before; null for the first page. */
  readonly after?: string | null;
  /** Default 100. A page may be shorter; the end is an empty one. */
  readonly limit?: number;
}

/**
 * The dead letters of one pipeline, for an operator: from any process that has the pipeline's definition, whether the
 * pipeline runs there, elsewhere or not at all. A pipeline that runs works off what is released here, without a
 * restart; each change is one transaction. The connection is made at the first use.
 *
 * Errors: those of the dead-letter store, and `PIPELINE_STATE` after the pipeline was stopped here.
 */
export interface PipelineDesk {
  /** Letters in the order in which they were stored. */
  list(filter?: LetterQuery, page?: LetterPage): Promise<readonly DeadLetter[]>;
  /** By its number in the table. */
  show(id: string): Promise<DeadLetter | null>;
  counts(): Promise<LetterCounts>;
  /** The number of keys that wait for an operator or a scheduled retry. Keys that are released or overflowing do not count. */
  parkedKeys(): Promise<number>;
  /**
   * Releases the keys of the letters that fit, all when there is no filter; those that were skipped wait again, behind
   * what their keys have. Tells the keys.
   */
  retry(filter?: LetterQuery): Promise<readonly string[]>;
  /**
   * Leaves the head of a key out, and releases the key. Tells the letter; null when none waits, or another one than
   * `letter` is the head by now.
   */
  skip(key: string, letter?: string): Promise<DeadLetter | null>;
  /** Gives up all letters of a key that wait or were skipped, and releases it. Tells how many. */
  discard(key: string): Promise<number>;
  /**
   * Letters key by key, each key's in its order. What is kept in memory meanwhile is their numbers, not the letters,
   * which are read twice.
   */
  export(filter?: LetterQuery): AsyncIterable<DeadLetter>;
  /** Whether the table can take letters, and has any that somebody should look at. Touches nothing. */
  diagnose(): Promise<readonly Finding[]>;
  /** Reports pending SQL migrations and, with `apply`, runs them, as a start does. Null if the store has no schema. */
  migrate(options?: { readonly apply?: boolean }): Promise<MigrationReport | null>;
}

/** The dead letters of all of a pipeline's logs. Ids are unique across partitions, and a key belongs to one partition. */
export class DeadLetterOperations implements PipelineDesk {
  readonly #context: OperationsContext;
  readonly #store: DeadLetterStore;
  readonly #limits: LetterLimits;
  #client: DeadLetterDesk | null = null;
  #closed = false;

  constructor(context: OperationsContext, store: DeadLetterStore, limits: LetterLimits) {
    this.#context = context;
    this.#store = store;
    this.#limits = limits;
  }

  async list(
    filter: LetterQuery = {},
    { after = null, limit = PAGE }: LetterPage = {},
  ): Promise<readonly DeadLetter[]> {
    const readers = await this.#each(
      (client, name): ReadPage =>
        (page) =>
          client.list(name, filterOf(filter), page),
    );
    const [first] = readers;
    return first && readers.length === 1 ? first({ after, limit }) : mergePages(readers, after, limit);
  }

  async show(id: string): Promise<DeadLetter | null> {
    return (await this.#each((client, name) => client.show(name, id))).find(Boolean) ?? null;
  }

  async counts(): Promise<LetterCounts> {
    return sumFields(await this.#each((client, name) => client.counts(name)), ['keys', 'waiting', 'skipped']);
  }

  async parkedKeys(): Promise<number> {
    return sum(await this.query((overview, name) => overview.parkedKeys(name)));
  }

  /** One answer for each partition. */
  query<T>(ask: (overview: LetterOverview, name: string) => Promise<T>): Promise<T[]> {
    return this.#each((client, name) => ask(overviewOf(client), name));
  }

  async retry(filter: LetterQuery = {}): Promise<readonly string[]> {
    return (await this.#change((client, name) => client.retry(name, filterOf(filter)))).flat();
  }

  async skip(key: string, letter?: string): Promise<DeadLetter | null> {
    return (await this.#change((client, name) => client.skipHead(name, key, letter))).find(Boolean) ?? null;
  }

  async discard(key: string): Promise<number> {
    return sum(await this.#change((client, name) => client.discard(name, key)));
  }

  async *export(filter: LetterQuery = {}): AsyncGenerator<DeadLetter> {
    for (const letters of (await numbersByKey(this, filter)).values()) {
      // A head can be stored after its followers, so ids are not in key order.
      for (const { id } of letters.sort((a, b) => a.place - b.place)) {
        const letter = await this.show(id);
        if (letter !== null) yield letter;
      }
    }
  }

  async diagnose(): Promise<readonly Finding[]> {
    return (await this.#store.diagnose?.(await this.#context.runner.storedNames(), this.#limits)) ?? [];
  }

  async migrate({ apply = false }: { readonly apply?: boolean } = {}): Promise<MigrationReport | null> {
    return (await this.#store.migrate?.({ apply })) ?? null;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#client?.close();
  }

  async #change<T>(change: (client: DeadLetterDesk, name: string) => Promise<T>): Promise<T[]> {
    if (!this.#closed) await this.#context.identity.check();
    return this.#each(change);
  }

  /** Sequential, because the client has one connection. */
  async #each<T>(query: (client: DeadLetterDesk, name: string) => T | Promise<T>): Promise<T[]> {
    if (this.#closed) {
      throw pipelineError(
        'PIPELINE_STATE',
        `The pipeline ${this.#context.name} was stopped here, and its dead letters were closed with it.`,
        'Define the pipeline again to ask for them.',
      );
    }
    this.#client ??= this.#store.desk();
    const answers: T[] = [];
    for (const name of await this.#context.runner.storedNames())
      answers.push(await query(this.#client, name));
    return answers;
  }
}

type ReadPage = (page: Required<LetterPage>) => Promise<readonly DeadLetter[]>;

/** One page of several partitions, in order of id. */
async function mergePages(readers: ReadPage[], after: string | null, limit: number): Promise<DeadLetter[]> {
  const chunk = Math.min(limit, MERGE_CHUNK);
  const buffers: { read: ReadPage; letters: DeadLetter[] }[] = [];
  for (const read of readers) buffers.push({ read, letters: [...(await read({ after, limit: chunk }))] });
  const page: DeadLetter[] = [];
  for (let bytes = 0; page.length < limit && bytes < PAGE_BYTES;) {
    const [next] = buffers
      .filter(({ letters }) => letters.length > 0)
      .sort((a, b) => Number(BigInt(a.letters[0]?.id ?? 0) - BigInt(b.letters[0]?.id ?? 0)));
    const letter = next?.letters.shift();
    if (next === undefined || letter === undefined) break;
    page.push(letter);
    bytes += letter.event.bytes;
    if (next.letters.length === 0)
      next.letters.push(...(await next.read({ after: letter.id, limit: chunk })));
  }
  return page;
}

async function numbersByKey(
  desk: PipelineDesk,
  filter: LetterQuery,
): Promise<Map<string, { id: string; place: number }[]>> {
  const keys = new Map<string, { id: string; place: number }[]>();
  for (let after: string | null = null; ;) {
    const page = await desk.list(filter, { after });
    for (const { id, place, event } of page) {
      const known = keys.get(event.key);
      if (known === undefined) keys.set(event.key, [{ id, place }]);
      else known.push({ id, place });
      after = id;
    }
    if (page.length === 0) return keys;
  }
}

function filterOf({ olderThan, ...rest }: LetterQuery): LetterFilter {
  return olderThan === undefined ? rest : { ...rest, olderThan: requireDuration(olderThan, 'olderThan') };
}
