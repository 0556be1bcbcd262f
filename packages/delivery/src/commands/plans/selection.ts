import {
  requireDuration,
  type DeadLetter,
  type DeadLetterFilter,
  type DeadLetterStoreClient,
} from '@strandline/core';
import type { GroupsConfig } from '../../config/groups.js';
import { chunksOf, pages } from '../../support/pages.js';
import { GroupLetters } from '../group-letters.js';
import { listedOutcomes } from '../listed-overview.js';
import type { DeadLetterRequest } from './plan.js';

const PAGE = 1_000;
/** For more keys than this, one pass over the table costs less than a query for each. */
const FEW_KEYS = 50;

/** A dead letter without its content. An action may cover a million of them. */
export interface Selected extends Pick<DeadLetter, 'id' | 'place' | 'state'> {
  readonly key: string;
  readonly eventId: string;
  readonly type: string | null;
}

/** The dead letters that an action would change in one of the pipeline's logs. */
export interface Selection {
  /** The stored name of the log. */
  readonly name: string;
  readonly letters: readonly Selected[];
  /** For a skip or discard, the keys whose waiting dead letters the owner may be delivering. */
  readonly released: ReadonlyMap<string, Release>;
}

/** `scheduled`: the time for the retry of a parked key has come. */
type Release = 'at once' | 'scheduled';

/** Limits a selection to what the table had when a plan was made. */
export interface Horizon {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** The highest id. Null while the plan is being made. */
  readonly through: bigint | null;
}

/** Reads the dead letters that a request means. */
export class Selector {
  readonly #client: DeadLetterStoreClient;
  readonly #name: string;
  readonly #groups: GroupsConfig | undefined;
  readonly #horizon: Horizon;

  constructor(
    client: DeadLetterStoreClient,
    name: string,
    groups: GroupsConfig | undefined,
    horizon: Horizon,
  ) {
    this.#client = client;
    this.#name = name;
    this.#groups = groups;
    this.#horizon = horizon;
  }

  async select(request: DeadLetterRequest): Promise<Selection> {
    const letters = await this.#lettersOf(request);
    const released = request.action === 'retry' ? new Map<string, Release>() : await this.released(letters);
    return { name: this.#name, letters, released };
  }

  /** Those keys of the waiting ones among the dead letters that are released now. */
  async released(letters: readonly Selected[]): Promise<Map<string, Release>> {
    const [client, name] = [this.#client, this.#name];
    const released = new Map<string, Release>();
    for (const heads of chunksOf([...headsOf(letters).values()], PAGE)) {
      const keys = heads.map(({ key }) => key);
      const waiting = await client.overview?.waitingKeys?.(name, keys, keys.length);
      for (const { key, releaseAt } of waiting ?? []) {
        const at = releaseAt === null ? Infinity : Date.parse(releaseAt);
        // The key in the dead letter's own row may be damaged.
        if (at <= Date.now())
          released.set(keys.length === 1 ? (keys[0] ?? key) : key, at <= 0 ? 'at once' : 'scheduled');
      }
      if (waiting !== undefined) continue;
      const events = heads.map(({ key, eventId }) => ({ key, id: eventId }));
      const wanted = new Set(keys);
      for (const { key, outcome } of await (client.outcomes?.(name, events) ??
        listedOutcomes(client, name, events)))
        if (outcome === 'released' && wanted.has(key)) released.set(key, 'at once');
    }
    return released;
  }

  async #lettersOf(request: DeadLetterRequest): Promise<Selected[]> {
    const { action, state, letter } = request;
    if (state === 'handled' || state === 'discarded') return [];
    if (action === 'retry') return this.#retried(request);
    if (action === 'skip') {
      const first = await this.#first(request.key ?? '');
      return first === undefined || (letter ?? first.id) !== first.id ? [] : [first];
    }
    const waiting = state === 'skipped' ? [] : await this.#matching(request, 'waiting');
    const skipped = state === 'waiting' ? [] : await this.#matching(request, 'skipped');
    // One that is skipped between the two passes is found by both.
    return [...new Map([...waiting, ...skipped].map((one) => [one.id, one])).values()];
  }

  /**
   * A retry releases whole keys, so it covers all their waiting dead letters, whichever of them matched. A retry for a group leaves
   * a key parked if another group's event is first.
   */
  async #retried(request: DeadLetterRequest): Promise<Selected[]> {
    const matching = await this.#matching(request, request.state === 'skipped' ? 'skipped' : 'waiting');
    const skipped = matching.filter(({ state }) => state === 'skipped');
    const keys = [...new Set(matching.map(({ key }) => key))];
    const waiting = await this.#matching({ keys }, 'waiting');
    if (request.group === undefined) return [...waiting, ...skipped];
    const [heads, ids] = [headsOf(waiting), new Set(matching.map(({ id }) => id))];
    return [...waiting.filter(({ key }) => ids.has(heads.get(key)?.id ?? '')), ...skipped];
  }

  async #first(key: string): Promise<Selected | undefined> {
    const [waiting] = (await this.#client.overview?.waitingKeys?.(this.#name, [key], 1)) ?? [];
    if (waiting?.first === undefined) return headsOf(await this.#matching({ key }, 'waiting')).get(key);
    const { letter, id, type } = waiting.first;
    return { id: letter, place: 0, state: 'waiting', key, eventId: id, type };
  }

  async #matching(
    { key, keys, group, type, error, olderThan }: Omit<DeadLetterRequest, 'action'>,
    state: 'waiting' | 'skipped',
  ): Promise<Selected[]> {
    const { at, through } = this.#horizon;
    const storedBy = olderThan === undefined ? Infinity : at - requireDuration(olderThan, 'olderThan');
    const filter = { state, ...(type !== undefined && { type }), ...(error !== undefined && { error }) };
    const only = key === undefined ? keys && new Set(keys) : new Set([key]);
    const isByKey = only !== undefined && only.size <= FEW_KEYS;
    const found: Selected[] = [];
    for (const one of isByKey ? only : [undefined])
      for await (const page of this.#scan(one === undefined ? filter : { ...filter, key: one }, group))
        for (const { id, place, event, parkedAt } of page) {
          const isLater = (through !== null && BigInt(id) > through) || Date.parse(parkedAt) > storedBy;
          if (isLater || (!isByKey && only?.has(event.key) === false)) continue;
          // The row's own key may be damaged.
          found.push({ id, place, state, key: one ?? event.key, eventId: event.id, type: event.type });
        }
    return found;
  }

  async *#scan(filter: DeadLetterFilter, group: string | undefined): AsyncGenerator<readonly DeadLetter[]> {
    const all =
      group === undefined
        ? pages((after) => this.#client.list(this.#name, filter, { after, limit: PAGE, content: false }))
        : new GroupLetters(this.#client, this.#name, this.#groups, group).scan(filter, null);
    // A store may read a page's rows after it has found them, when their state has changed.
    for await (const page of all) yield page.filter(({ state }) => state === filter.state);
  }
}

/** The first of each key's waiting dead letters among these. */
export function headsOf(letters: readonly Selected[]): Map<string, Selected> {
  const heads = new Map<string, Selected>();
  for (const letter of letters)
    if (letter.state === 'waiting' && letter.place < (heads.get(letter.key)?.place ?? Infinity))
      heads.set(letter.key, letter);
  return heads;
}
