import type { Strand, StrandState } from '@strandline/core';
import type { SessionView } from '../session/view.js';
import { PipelineError } from '../support/errors.js';
import { yieldToEventLoop } from '../support/promises.js';
import { shortKey } from '../support/short-key.js';
import { snapshotOf, viewOf, type StrandView } from './strand-view.js';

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
  /** The number of live keys. */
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
  readonly strand: Strand;
  readonly session: SessionView;
}

/**
 * Scans all live strands in chunks, so the result is not a snapshot of one instant. Throws `PIPELINE_CONTROL` for an
 * invalid query.
 */
export async function listStrands(sessions: readonly SessionView[], query: StrandQuery): Promise<StrandList> {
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
  for (const session of sessions) {
    const weigh = weightFunction(session, sort);
    const strands = sort === 'slowest' ? runningOf(session) : session.executor.strands.values();
    live += session.executor.counts().strands;
    for (const strand of strands) {
      // New strands appear during the scan, which might otherwise never end.
      if (looked >= live) break;
      looked += 1;
      if (
        (state === undefined || strand.state === state) &&
        (search === undefined || strand.key.includes(search))
      )
        page.offer(session, strand, weigh(strand));
      if (looked % CHUNK === 0) await yieldToEventLoop();
    }
  }
  // Leaves out the strands that were settled during the scan.
  const found = page.candidates.filter(
    ({ strand, session }) => session.executor.strands.get(strand.key) === strand,
  );
  const shown = found.slice(0, limit);
  const last = page.candidates.length > limit ? shown.at(-1) : undefined;
  const viewed = shown.map(({ strand }) => strand);
  const snapshots = new Map(sessions.map((session) => [session, snapshotOf(session, viewed)]));
  return {
    strands: shown.flatMap(({ strand, session }) => {
      const snapshot = snapshots.get(session);
      return snapshot === undefined ? [] : [viewOf(strand, snapshot)];
    }),
    next: last === undefined ? null : JSON.stringify([last.weight, last.key]),
    live,
    looked,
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

  offer(session: SessionView, strand: Strand, weight: number): void {
    if (Number.isNaN(weight)) return;
    const candidates = this.#candidates;
    const last = candidates.at(-1);
    // The key becomes part of a cursor, which must fit in a URL.
    const key = shortKey(strand.key);
    if (candidates.length === this.#limit && last !== undefined && isBefore(last, weight, key)) return;
    if (this.#from !== null && !isBefore(this.#from, weight, key)) return;
    let low = 0;
    for (let high = candidates.length; low < high;) {
      const middle = (low + high) >> 1;
      const other = candidates[middle];
      if (other !== undefined && isBefore(other, weight, key)) low = middle + 1;
      else high = middle;
    }
    candidates.splice(low, 0, { session, strand, weight, key });
    if (candidates.length > this.#limit) candidates.pop();
  }
}

function isBefore(cursor: Cursor, weight: number, key: string): boolean {
  return cursor.weight === weight ? cursor.key < key : cursor.weight > weight;
}

function weightFunction(session: SessionView, sort: StrandSort): Weigh {
  switch (sort) {
    case 'depth':
      return ({ length }) => length;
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
