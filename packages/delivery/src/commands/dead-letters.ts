import {
  PAGE_BYTES,
  pagesOf,
  requireDuration,
  wholeError,
  withoutCredentials,
  type DeadLetter,
  type DeadLetterCounts,
  type DeadLetterFilter,
  type DeadLetterLimits,
  type DeadLetterOutcome,
  type DeadLetterOverview,
  type DeadLetterStoreClient,
  type Finding,
  type HeldKey,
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
import { NOTED_EVENTS, noteAction } from './action-notes.js';
import type { OperationsContext } from './context.js';
import { checkGroupName, GroupLetters } from './group-letters.js';
import { listedKeys, listedOutcomes, overviewOf } from './listed-overview.js';
import {
  checkedRequest,
  checkPlan,
  planChanged,
  type DeadLetterPlan,
  type DeadLetterQuery,
  type DeadLetterReport,
  type DeadLetterRequest,
} from './plans/plan.js';
import { PlannedActions } from './plans/planned-actions.js';
import { resolveKey } from './resolve-key.js';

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
   * Why and until when these keys have waiting dead letters. Without `keys`, up to `limit` keys of each partition, by
   * default ten, those that wait for an operator first.
   */
  waitingKeys(keys?: readonly string[], limit?: number): Promise<readonly WaitingKey[]>;
  /** Says which keys and how many events an action would change, and changes nothing. Throws `PIPELINE_CONTROL`. */
  plan(request: DeadLetterRequest): Promise<DeadLetterPlan>;
  /**
   * Carries out exactly this plan, and touches no event that was stored later. It throws `PLAN_CHANGED`, and changes nothing, if
   * some of the plan's events were retried, delivered, skipped or discarded meanwhile. Given a request, it plans and acts in one
   * call, as `retry`, `skip` and `discard` do. Only its report says whether a handler call went on meanwhile.
   */
  carryOut(plan: DeadLetterPlan | DeadLetterRequest): Promise<DeadLetterReport>;
  /**
   * Releases the keys of the matching waiting dead letters, or all keys without a filter, and returns the keys. With `group`, a
   * key is released only if its first waiting dead letter matches. Only `state: 'skipped'` delivers skipped events. They come
   * out of order, after the other dead letters of their key.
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

  async waitingKeys(keys?: readonly string[], limit = LISTED_KEYS): Promise<readonly WaitingKey[]> {
    if (keys?.length === 0) return [];
    const found = await this.#each(
      (client, name) =>
        client.overview?.waitingKeys?.(name, keys ?? null, keys?.length ?? limit) ??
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

  async plan(request: DeadLetterRequest): Promise<DeadLetterPlan> {
    return new PlannedActions(this.#context, this.#open(), this.#groups).plan(checkedRequest(request));
  }

  async carryOut(given: DeadLetterPlan | DeadLetterRequest): Promise<DeadLetterReport> {
    const shown = 'request' in given ? given : null;
    const request = checkedRequest('request' in given ? given.request : given);
    if (shown !== null) checkPlan(shown);
    return this.#change(async () =>
      new PlannedActions(this.#context, this.#open(), this.#groups).carryOut(
        shown === null ? request : await this.#withFullKeys(request),
        shown,
      ),
    );
  }

  async retry(filter: DeadLetterQuery = {}): Promise<readonly string[]> {
    const { group, state = 'waiting' } = filter;
    if (group !== undefined || state !== 'waiting')
      return (await this.carryOut({ ...filter, action: 'retry' })).released;
    // This gives nothing up and keeps the order, so the dead letters need not be read for a plan.
    const waiting = { ...filterOf(filter), state };
    return (
      await this.#change(() => this.#each((client, name) => this.#release(client, name, waiting)))
    ).flat();
  }

  async skip(key: string, letter?: string): Promise<DeadLetter | null> {
    return (await this.carryOut({ action: 'skip', key, ...(letter !== undefined && { letter }) })).skipped;
  }

  async discard(key: string): Promise<number> {
    return (await this.carryOut({ action: 'discard', key })).events;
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
    if (apply) await this.#context.identity.checkEnvironment('migrate');
    return (await this.#store.migrate?.({ apply })) ?? null;
  }

  /**
   * Runs the release of a hold, and notes that hold for the key's first dead letter. The owner does so for an event in its memory, but a key
   * that is held for long overflows.
   */
  async aroundRelease<Result extends { readonly was: HeldKey | null }>(
    key: string,
    release: () => Promise<Result>,
  ): Promise<Result> {
    const firsts =
      this.#context.history?.addStories &&
      this.#each(async (client, name) => {
        const [waiting] = (await client.overview?.waitingKeys?.(name, [key], 1)) ?? [];
        return waiting?.first === undefined ? [] : [{ name, id: waiting.first.id }];
      });
    // The release works without the dead-letter table.
    const heads = (await firsts?.catch(() => []))?.flat() ?? [];
    const at = Date.now();
    const result = await release();
    const { was } = result;
    for (const { name, id } of heads)
      if (was !== null)
        await noteAction(
          this.#context,
          name,
          [id],
          { at: Date.parse(was.at), action: 'hold' },
          { at, action: 'release' },
        );
    return result;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#client?.close();
  }

  async #release(
    client: DeadLetterStoreClient,
    name: string,
    filter: DeadLetterFilter,
  ): Promise<readonly string[]> {
    // Read first, because the owner delivers a key as soon as it is released.
    const keys = filter.key === undefined ? null : [filter.key];
    const heads = this.#context.history && (await client.overview?.waitingKeys?.(name, keys, NOTED_EVENTS));
    const at = Date.now();
    const released = await client.retry(name, filter);
    const isReleased = new Set(released);
    // A key that has only overflowed was on its way already.
    const ids = (heads ?? []).flatMap(({ key, first, releaseAt }) =>
      first && isReleased.has(key) && !(Date.parse(releaseAt ?? '') <= at) ? first.id : [],
    );
    await noteAction(this.#context, name, ids, { at, action: 'retry' });
    return released;
  }

  async #discardGroup(group: string, key?: string): Promise<number> {
    checkGroupName(group);
    return (await this.carryOut({ action: 'discard', group, ...(key !== undefined && { key }) })).events;
  }

  /** A plan that has passed through the API has its long keys abbreviated. */
  async #withFullKeys(request: DeadLetterRequest): Promise<DeadLetterRequest> {
    const full = (text: string): Promise<string> =>
      resolveKey(this.#context, this, text).catch((error: unknown) => {
        const isGone = error instanceof PipelineError && error.code === 'PIPELINE_KEY_UNKNOWN';
        throw isGone ? planChanged(request.action) : error;
      });
    const { key, keys } = request;
    return {
      ...request,
      ...(key !== undefined && { key: await full(key) }),
      ...(keys !== undefined && { keys: await Promise.all(keys.map(full)) }),
    };
  }

  async #change<T>(change: () => Promise<T>): Promise<T> {
    if (!this.#closed) await this.#context.identity.check();
    const result = await change();
    for (const { interventions } of this.#context.runner.sessions()) interventions.tableChanged();
    return result;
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
  const shown = wholeError(Object.assign(new Error(), error));
  return reason === 'undeliverable'
    ? { ...shown, message: withoutCredentials(error.message.split('\n')[0] ?? '') }
    : shown;
}
