import type { Strand, StrandState, WaitingKey } from '@strandline/core';
import type { StoredKey } from '../dead-letters/stored-keys.js';
import type { SessionView } from '../session/view.js';
import { PipelineError } from '../support/errors.js';
import { yieldToEventLoop } from '../support/promises.js';
import { shortKey } from '../support/short-key.js';
import { pendingViewOf, storedKeyOf, storedStateOf } from './stored-view.js';
import { snapshotOf, storedEventsOf, type StrandView } from './strand-view.js';

/** Strands scanned between yields to the event loop. That takes less than a millisecond. */
const CHUNK = 2_048;
const DEFAULT_LIMIT = 50;
const MAX_LIMIT = 1_000;

const SORTS = ['age', 'depth', 'slowest', 'failing'] as const;

/**
 * The sort order. `age`: oldest pending event first. `depth`: most events first. `slowest`: longest-running
 * call first (running keys only). `failing`: longest-failing first (failed keys only).
 */
export type StrandSort = (typeof SORTS)[number];

export interface StrandQuery {
  readonly state?: StrandState;
  /** Default `age`. */
  readonly sort?: StrandSort;
  /** A substring of the key. */
  readonly search?: string;
  /** Default 50, at most 1,000. */
  readonly limit?: number;
  /** The `next` value of the previous page. Keys change between pages, so one may be repeated or missed. */
  readonly after?: string;
}

export interface StrandList {
  readonly strands: readonly StrandView[];
  /** The `after` value for the next page; null on the last page. */
  readonly next: string | null;
  /** The number of keys with pending events, in memory or in the dead-letter table. A parked key counts only while it is held. */
  readonly live: number;
  readonly looked: number;
}

/** A strand's sort weight. Higher weights come first, and ties are sorted by key. NaN excludes the strand. */
type Weigh = (strand: Strand) => number;

interface Cursor {
  readonly weight: number;
  readonly key: string;
}

interface Candidate extends Cursor {
  /** `key` may be an abbreviation. */
  readonly fullKey: string;
  readonly session: SessionView;
}

/** What the dead-letter table has of these keys; null if it does not answer. */
export type ReadTable = (keys: readonly string[]) => Promise<ReadonlyMap<string, WaitingKey> | null>;

/**
 * Scans all strands, and the keys whose events have overflowed, in chunks, so the result is not a snapshot of one instant. Throws `PIPELINE_CONTROL` for an
 * invalid query.
 */
export async function listStrands(
  sessions: readonly SessionView[],
  query: StrandQuery,
  readTable: ReadTable,
): Promise<StrandList> {
  const { sort = 'age', limit = DEFAULT_LIMIT, state, search, after } = query;
  checkField('sort', sort, SORTS.includes(sort), SORTS.join(', '));
  checkField(
    'limit',
    limit,
    Number.isInteger(limit) && limit >= 1 && limit <= MAX_LIMIT,
    `1 to ${String(MAX_LIMIT)}`,
  );
  const from = after === undefined ? null : cursorOf(after);
  const page = new Page(limit + 1, from);
  let live = 0;
  let looked = 0;
  let stored = 0;
  const matches = (key: string, found: StrandState): boolean =>
    (state === undefined || found === state) && (search === undefined || key.includes(search));
  for (const session of sessions) {
    const weigh = weightFunction(session, sort);
    const strands = sort === 'slowest' ? runningOf(session) : session.executor.strands.values();
    live += session.executor.counts().strands;
    for (const strand of strands) {
      // New strands appear during the scan, which might otherwise never end.
      if (looked >= live) break;
      looked += 1;
      if (matches(strand.key, strand.state)) page.offer(session, strand.key, weigh(strand));
      if (looked % CHUNK === 0) await yieldToEventLoop();
    }
    for (const [index, key] of [...(session.deadLetters?.storedKeys() ?? [])].entries()) {
      if (index % CHUNK === CHUNK - 1) await yieldToEventLoop();
      const record = storedKeyOf(session, key);
      if (record === undefined) continue;
      stored += 1;
      if (matches(key, storedStateOf(session, record))) page.offer(session, key, storedWeight(record, sort));
    }
  }
  const shown = page.candidates.slice(0, limit);
  const last = page.candidates.length > limit ? shown.at(-1) : undefined;
  // A key that overflows during the scan is found twice.
  const owners = new Map(shown.map(({ fullKey, session }) => [fullKey, session]));
  const table = await readTable(
    [...owners].flatMap(([key, { deadLetters }]) => (deadLetters?.stored(key) === undefined ? [] : key)),
  );
  const snapshots = new Map(
    sessions.map((session) => {
      const strands = [...owners.keys()].flatMap((key) => session.executor.strands.get(key) ?? []);
      return [session, snapshotOf(session, strands)];
    }),
  );
  return {
    strands: [...owners].flatMap(([key, session]) => {
      const snapshot = snapshots.get(session);
      const view = snapshot && pendingViewOf(snapshot, key, table);
      // Leaves out the keys whose events were settled or skipped during the scan.
      return !view || (sort === 'failing' && view.lastError === null) ? [] : view;
    }),
    next: last === undefined ? null : JSON.stringify([last.weight, last.key]),
    live: live + stored,
    looked: looked + stored,
  };
}

/** Collects the first `limit` strands after a cursor. */
class Page {
  readonly #limit: number;
  readonly #from: Cursor | null;
  readonly #candidates: Candidate[] = [];

  constructor(limit: number, from: Cursor | null) {
    this.#limit = limit;
    this.#from = from;
  }

  /** In sort order. */
  get candidates(): readonly Candidate[] {
    return this.#candidates;
  }

  offer(session: SessionView, fullKey: string, weight: number): void {
    if (Number.isNaN(weight)) return;
    const candidates = this.#candidates;
    const last = candidates.at(-1);
    // The key becomes part of a cursor, which must fit in a URL.
    const key = shortKey(fullKey);
    if (candidates.length === this.#limit && last !== undefined && isBefore(last, weight, key)) return;
    if (this.#from !== null && !isBefore(this.#from, weight, key)) return;
    let low = 0;
    for (let high = candidates.length; low < high;) {
      const middle = (low + high) >> 1;
      const other = candidates[middle];
      if (other !== undefined && isBefore(other, weight, key)) low = middle + 1;
      else high = middle;
    }
    candidates.splice(low, 0, { session, fullKey, weight, key });
    if (candidates.length > this.#limit) candidates.pop();
  }
}

function isBefore(cursor: Cursor, weight: number, key: string): boolean {
  return cursor.weight === weight ? cursor.key < key : cursor.weight > weight;
}

function weightFunction(session: SessionView, sort: StrandSort): Weigh {
  switch (sort) {
    case 'depth':
      return ({ key, length }) => length + storedEventsOf(session, key);
    case 'failing':
      return ({ firstFailedAt }) => -firstFailedAt;
    case 'age':
      return ({ head }) => -Date.parse(head.event.transaction.commitTime);
    case 'slowest': {
      const startedAt = new Map(
        [...session.dispatcher.inFlight.calls()].map(({ strand, startedAt }) => [strand, startedAt]),
      );
      return (strand) => -(startedAt.get(strand) ?? NaN);
    }
  }
}

function storedWeight({ letters, attempts, head }: Readonly<StoredKey>, sort: StrandSort): number {
  if (sort === 'depth') return letters;
  if (sort === 'failing') return -(attempts?.calls.failures?.firstAt ?? NaN);
  // A key whose first event is not known yet comes from an earlier owner, and so is among the oldest.
  return sort === 'age' ? -(head === null ? 0 : Date.parse(head.commitTime)) : NaN;
}

function* runningOf(session: SessionView): Generator<Strand> {
  for (const { strand } of [...session.dispatcher.inFlight.calls()]) yield strand;
}

function cursorOf(text: string): Cursor {
  try {
    const [weight, key] = JSON.parse(text) as readonly unknown[];
    if (typeof weight === 'number' && typeof key === 'string') return { weight, key };
  } catch {
    // Reported below.
  }
  throw invalidQuery('after', text.slice(0, 100), 'the `next` value of the previous page');
}

function checkField(field: string, found: unknown, holds: boolean, rule: string): void {
  if (!holds) throw invalidQuery(field, found, rule);
}

function invalidQuery(field: string, found: unknown, rule: string): Error {
  return new PipelineError(
    'PIPELINE_CONTROL',
    `strands: \`${field}\` must be ${rule} (got ${JSON.stringify(found)}).`,
    'Correct the query.',
  );
}
