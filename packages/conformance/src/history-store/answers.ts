import assert from 'node:assert/strict';
import type { HistoryEntry, HistorySegment } from '@strandline/core';
import { all, type Owner } from './fixtures.js';

/** Compares item by item, because the difference of two long lists takes minutes to print. */
export function assertList<T>(actual: readonly T[], expected: readonly T[]): void {
  for (const [index, item] of expected.entries())
    if (actual[index] !== item) assert.deepEqual(actual[index], item);
  assert.equal(actual.length, expected.length);
}

export function bare(entry: HistoryEntry): HistoryEntry {
  return { ...entry, content: null };
}

/** Checks every way to read against the owner's array. Keys and ids are sampled if there are many. */
export async function assertAnswers(owner: Owner): Promise<void> {
  const { store, pipeline, log } = owner;
  const sample = (count: number): HistoryEntry[] =>
    log.filter((_, index) => index % Math.ceil(log.length / count) === 0).map(({ entry }) => entry);
  const keys = new Set(['absent', ...sample(log.length > 100 ? 10 : 100).map(({ key }) => key)]);
  for (const span of new Set(log.map((one) => one.span))) {
    const written = owner.written(span);
    assertList(await owner.read(span), written);
    for (const key of keys) {
      const ofKey = written.filter((entry) => entry.key === key);
      assertList(await owner.read(span, { key }), ofKey);
    }
    const many = new Set(sample((store.maxReadKeys ?? 1_000) - 1).map(({ key }) => key));
    const isWanted = ({ key }: HistoryEntry): boolean => many.has(key);
    const found = await owner.read(span, { keys: [...many], content: false });
    assertList(found.filter(isWanted), written.filter(isWanted).map(bare));
  }
  await assertIds(owner, new Set(sample(2_500).map(({ id }) => id)));
  const settled = new Set(await all(store.settledIds(pipeline)));
  assertList([...settled].sort(), [...new Set(log.map(({ entry }) => entry.id))].sort());
}

export async function assertNewest({ store, pipeline, log }: Owner, keys: readonly string[]): Promise<void> {
  for (const key of keys) {
    const expected = log.flatMap(({ entry }) => (entry.key === key ? bare(entry) : [])).reverse();
    for (const limit of [2, 5_000])
      assertList(await store.newest(pipeline, key, limit), expected.slice(0, limit));
  }
}

/** The port promises no order of an id's spans and entries. */
async function assertIds({ store, pipeline, log }: Owner, ids: ReadonlySet<string>): Promise<void> {
  const wanted = new Map([...ids].map((id): [string, Owner['log']] => [id, []]));
  for (const one of log) wanted.get(one.entry.id)?.push(one);
  for (const options of [undefined, { entries: true }]) {
    const found = await store.lookUp(pipeline, [...ids, 'absent'], options);
    assertList([...found.keys()].sort(), [...ids].sort());
    for (const [id, { pending, needsRow, spans, entries }] of found) {
      const own = wanted.get(id) ?? [];
      assert.deepEqual([pending, needsRow], [false, own.some(({ entry }) => entry.content === null)]);
      assert.deepEqual(new Set(spans), new Set(own.map(({ span }) => span)));
      // A store may leave out the table.
      const hasTable = entries?.some(({ table }) => table !== undefined) === true;
      const recorded = own.map(({ span, entry: { id: _id, table, content: _content, ...rest } }) => ({
        span,
        ...(hasTable && { table }),
        ...rest,
      }));
      assert.deepEqual(entries && new Set(entries), options && new Set(recorded));
    }
  }
}

/** Skips the segments that end before the entry at `index`, and checks each segment that the store shows on the way. */
export async function assertSkip(owner: Owner, span: number, index: number, key?: string): Promise<void> {
  const written = owner.written(span);
  const ends = new Map([['start', 0], ...written.map(({ position }, n) => [position, n + 1] as const)]);
  const endOf = (position: string): number => ends.get(position) ?? assert.fail(`${position} is unknown`);
  const shown: HistorySegment[] = [];
  const skip = (segment: HistorySegment): boolean => shown.push(segment) > 0 && endOf(segment.last) <= index;
  const found = await owner.read(span, { skip, key });
  // To know where to begin, a store must have asked about the first segment that it does not skip.
  const first = shown.find(({ after, last }) => endOf(after) <= index && index < endOf(last));
  const rest = written.slice(first === undefined ? index : endOf(first.after));
  assertList(
    found,
    rest.filter((entry) => (key ?? entry.key) === entry.key),
  );
  for (const segment of shown) {
    const times = written.slice(0, endOf(segment.last)).map(({ transaction }) => transaction.commitTime);
    assert.deepEqual([segment.span, segment.latest], [span, times.reduce((a, b) => (a > b ? a : b), '')]);
  }
}
