import assert from 'node:assert/strict';
import type {
  ExpiredSegment,
  HistoryEntry,
  HistoryFence,
  HistoryRead,
  HistorySpan,
  HistoryStore,
  HistoryWrite,
} from '@strandline/core';
import { waitUntil } from '../wait.js';

/** An empty backend of a history, for one case. Disposing of it closes the stores that it has opened. */
export interface HistoryBackend extends AsyncDisposable {
  /** Opens another store over the same data, as another process would. */
  open(): HistoryStore;
}

/** Declares a case that gets a new, claimed history. */
export type Each = (name: string, test: (owner: Owner, backend: HistoryBackend) => Promise<void>) => void;

export const HOUR = 3_600_000;

/** Writes to a history as a pipeline does, and keeps what it has written in a plain array. */
export class Owner {
  readonly store: HistoryStore;
  readonly pipeline: string;
  readonly fence: HistoryFence;
  /** The entries that have not expired, in the order of their writes. */
  log: { readonly span: number; readonly entry: HistoryEntry }[] = [];
  revision = 0;

  constructor(store: HistoryStore, pipeline = 'shop', epoch = 1) {
    this.store = store;
    this.pipeline = pipeline;
    this.fence = { pipeline, epoch };
  }

  async claim(retention = HOUR): Promise<this> {
    const state = await this.store.claim(this.fence, { retention, payloads: true });
    assert.ok(state !== 'fenced');
    this.revision = state.revision;
    return this;
  }

  /** A pipeline counts the revisions itself: each write adds one, and nothing else does. */
  async write(change: Partial<HistoryWrite>): Promise<void> {
    assert.equal(await this.store.write(this.fence, writeOf(this.revision, change)), 'stored');
    this.revision += 1;
  }

  async append(span: number, entries: readonly HistoryEntry[], more?: Partial<HistoryWrite>): Promise<void> {
    const after = this.log.findLast((one) => one.span === span)?.entry.position ?? 'start';
    const spans = [spanOf(span, { through: entries.at(-1)?.position ?? after })];
    const lazy = this.revision % 2 === 1 && { lazyEntries: { [Symbol.iterator]: () => entries.values() } };
    await this.write({ spans, append: { span, after, entries, ...lazy }, ...more });
    for (const entry of entries) this.log.push({ span, entry });
  }

  written(span: number): HistoryEntry[] {
    return this.log.filter((one) => one.span === span).map(({ entry }) => entry);
  }

  read(span: number, more?: Partial<HistoryRead>): Promise<HistoryEntry[]> {
    return all(this.store.read(this.pipeline, { span, content: true, ...more }));
  }

  /** Puts everything that was written past the retention. */
  async age(): Promise<void> {
    await this.claim(1);
    await tick();
  }

  /** Expires the oldest segment, which must hold the first entries of its span. Null if there is none. */
  async expire(keeps: (id: string) => boolean = () => true, open?: number): Promise<ExpiredSegment | null> {
    const segment = await this.store.expired(this.pipeline);
    if (segment === null) return null;
    const gone = this.log.filter(({ span }) => span === segment.span).slice(0, segment.ids.length);
    assert.deepEqual(segment.ids.toSorted(), gone.map(({ entry }) => entry.id).sort());
    assert.equal(segment.last, gone.at(-1)?.entry.position);
    assert.equal(await this.store.expire(this.fence, segment, segment.ids.filter(keeps), open), 'stored');
    const expired = new Set(gone);
    this.log = this.log.filter((one) => !expired.has(one));
    return segment;
  }

  async expireAll(keeps?: (id: string) => boolean, open?: number): Promise<void> {
    await this.age();
    while ((await this.expire(keeps, open)) !== null);
  }
}

export function spanOf(id: number, more?: Partial<HistorySpan>): HistorySpan {
  return { id, identity: {}, after: 'start', through: 'start', since: null, obsolete: false, ...more };
}

export function writeOf(revision: number, change?: Partial<HistoryWrite>): HistoryWrite {
  return { revision, spans: [], append: null, pending: [], settled: [], ...change };
}

export async function all<T>(pages: AsyncIterable<readonly T[]>): Promise<T[]> {
  const found: (readonly T[])[] = [];
  for await (const page of pages) found.push(page);
  assert.ok(Math.max(...found.map(({ length }) => length)) <= 50_000, 'A page has no bounded size.');
  return found.flat();
}

/** Waits until all earlier writes are more than a millisecond old, and returns the time. */
export async function tick(): Promise<number> {
  const until = Date.now() + 2;
  await waitUntil('the clock has advanced', () => Date.now() >= until, { everyMs: 1 });
  return Date.now();
}
