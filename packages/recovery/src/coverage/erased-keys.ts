import type { OffsetSeed, Position } from '@strandline/core';
import { isLogPosition, relationTo } from '@strandline/delivery';
import { ErasedKeys, sinceErasure } from '../history/erased-keys.js';
import { erasedRecords, withoutErased } from '../history/erasure-marks.js';
import { expiredAmong } from '../history/expired-keys.js';
import { notedSince } from '../history/late-keys.js';
import { listsOf } from '../history/notes.js';
import { entriesOfKeys } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import type { ErasedKey } from '../ledger/records.js';
import { entriesUpTo } from './deleted-rows.js';

/** Those of the keys that have had events erased. Such a key is not mistyped, although it may have no event left. */
export async function erasedAmong(timeline: Timeline, keys: readonly string[]): Promise<ReadonlySet<string>> {
  const { history, name } = timeline.request;
  const found = new Set((await erasedKeysOf(timeline).read(keys)).keys());
  // An erasure of 0.7.0 has left no record, but its entries still have the key.
  const others = history.store.markErased === undefined ? [] : keys.filter((key) => !found.has(key));
  for await (const page of entriesOfKeys(history.store, name, others))
    for (const { key } of await erasedRecords(history.store, name, page)) found.add(key);
  return found;
}

/**
 * Those of the keys whose events before a position are all erased. They need none of those, so it does not matter
 * whether their rows were pruned.
 *
 * @param isRecorded whether the history has recorded every event before the position. Only then does the lack of an
 * entry show that a key has had no event between its erasure and the position.
 */
export async function erasedSince(
  timeline: Timeline,
  after: Position,
  keys: Iterable<string>,
  isRecorded: boolean,
): Promise<ReadonlySet<string>> {
  const { request, state, compare } = timeline;
  const verdicts = new Map<string, boolean>();
  const follows = async (through: OffsetSeed): Promise<boolean> => {
    const relation = await relationTo(request.source, request.opening, through, state.identity);
    if (relation.kind === 'unrelated') return false;
    const ends = relation.kind === 'forked' ? [through.watermark, relation.at] : [through.watermark];
    return isLogPosition(after) && ends.every((end) => compare(after, end) <= 0);
  };
  const [found, earlier] = [new Set<string>(), new Map<string, ErasedKey>()];
  for (const [key, record] of await erasedKeysOf(timeline).read(keys)) {
    const { through } = record;
    if (through === null) continue;
    // The keys of one erasure share their offset, and the comparison can cost a query.
    const text = JSON.stringify(through);
    if (!verdicts.has(text)) verdicts.set(text, await follows(through));
    if (verdicts.get(text) === true) found.add(key);
    else if (isRecorded) earlier.set(key, record);
  }
  return earlier.size === 0
    ? found
    : new Set([...found, ...(await withoutLaterEvents(timeline, after, earlier))]);
}

/** Those of the erased keys that have had no event between their erasure and a position. */
async function withoutLaterEvents(
  timeline: Timeline,
  after: Position,
  records: ReadonlyMap<string, ErasedKey>,
): Promise<string[]> {
  const [
    {
      name: pipeline,
      history: { store },
    },
    lists,
  ] = [timeline.request, listsOf(timeline.request)];
  // As in `older-events.ts`, the entries are read before the list to which expiry moves their keys.
  const later = new Set<string>();
  for await (const entries of entriesUpTo(timeline, after, new Set(records.keys())))
    for (const { key } of await withoutErased(store, pipeline, entries)) later.add(key);
  const names = new Set([...records].map(([key, record]) => sinceErasure(key, record)));
  const expired = lists && (await expiredAmong({ lists, store, pipeline }, names));
  // An owner of 0.7.0 lists no such names. It notes no late events either, which shows whether one has run since.
  const listedSince = notedSince(timeline.notes.all, (await store.state(pipeline))?.epoch ?? 0) ?? Infinity;
  return [...records].flatMap(([key, record]) =>
    listedSince <= record.at && !later.has(key) && expired?.has(sinceErasure(key, record)) === false
      ? key
      : [],
  );
}

export function erasedKeysOf({ request, notes }: Timeline): ErasedKeys {
  return new ErasedKeys(listsOf(request), request.name, notes);
}
