import type { OffsetSeed, Position } from '@strandline/core';
import { isLogPosition, relationTo } from '@strandline/delivery';
import { ErasedKeys } from '../history/erased-keys.js';
import { erasedRecords } from '../history/erasure-marks.js';
import { listsOf } from '../history/notes.js';
import { entriesOfKeys } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import type { ErasedKey } from '../ledger/records.js';

/** Those of the keys that have had events erased. Such a key is not mistyped, although it may have no event left. */
export async function erasedAmong(timeline: Timeline, keys: readonly string[]): Promise<ReadonlySet<string>> {
  const { history, name } = timeline.request;
  const found = new Set((await recordsOf(timeline, keys)).keys());
  // An erasure of 0.7.0 has left no record, but its entries still have the key.
  const others = history.store.markErased === undefined ? [] : keys.filter((key) => !found.has(key));
  for await (const page of entriesOfKeys(history.store, name, others))
    for (const { key } of await erasedRecords(history.store, name, page)) found.add(key);
  return found;
}

/**
 * Those of the keys that were erased at or after a position. They need no event from before it, so it does not matter
 * whether the rows of those were pruned.
 */
export async function erasedSince(
  timeline: Timeline,
  after: Position,
  keys: Iterable<string>,
): Promise<ReadonlySet<string>> {
  const { request, state, compare } = timeline;
  const verdicts = new Map<string, boolean>();
  const follows = async (through: OffsetSeed): Promise<boolean> => {
    const relation = await relationTo(request.source, request.opening, through, state.identity);
    if (relation.kind === 'unrelated') return false;
    const ends = relation.kind === 'forked' ? [through.watermark, relation.at] : [through.watermark];
    return isLogPosition(after) && ends.every((end) => compare(after, end) <= 0);
  };
  const found = new Set<string>();
  for (const [key, { through }] of await recordsOf(timeline, keys)) {
    if (through === null) continue;
    // The keys of one erasure share their offset, and the comparison can cost a query.
    const text = JSON.stringify(through);
    if (!verdicts.has(text)) verdicts.set(text, await follows(through));
    if (verdicts.get(text) === true) found.add(key);
  }
  return found;
}

async function recordsOf(
  { request, notes }: Timeline,
  keys: Iterable<string>,
): Promise<Map<string, ErasedKey>> {
  const lists = request.history.store.markErased === undefined ? undefined : listsOf(request);
  return lists === undefined
    ? new Map()
    : new ErasedKeys(lists, request.name, notes.keysChangedAt).read(keys);
}
