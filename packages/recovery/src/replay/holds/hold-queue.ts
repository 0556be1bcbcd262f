import type { HeldKey } from '@strandline/core';
import { replayHoldOf, replayHolds, type ReplayHold } from '@strandline/delivery';
import { noteOf, withNote, withNotes } from './hold-store.js';
import { isStrict } from '../request/mode.js';
import type { ReplayRequest } from '../request/options.js';

/*
 * The held keys of a pipeline are also a queue and a lock between the processes that replay it. The functions here are their
 * transitions. Each is applied in one compare-and-set of the whole list, and returns null for no change.
 *
 * | state   | stored as              | meaning                                                                        |
 * | ------- | ---------------------- | ------------------------------------------------------------------------------ |
 * | placed  | an entry               | Live events wait. An entry of an earlier attempt is still that attempt's.      |
 * | queued  | `queued`, and its `by` | The attempt has the lock on its name, and follows earlier replays of its keys. |
 * | begun   | `spoiledBy` in others  | It may clear its keys, so the other replays of those must start over.          |
 * | spoiled | `spoiledBy`            | Its saved progress is void. It can be so in any state.                         |
 * | ended   | `by` is `ENDED_REPLAY` | It is unfinished and has no process. With `automatic`, the owner finishes it.  |
 */

/** One attempt at a replay, or at a group of its keys. */
export interface Holder {
  /** Names its process in its entries. */
  readonly by: string;
  readonly request: Pick<ReplayRequest, 'name' | 'mode' | 'keys' | 'isLive' | 'handlerName'>;
  /** By key, which is undefined for all keys. */
  readonly entries: ReadonlyMap<string | undefined, HeldKey>;
}

/**
 * Replaces the entries of earlier attempts with the holder's, at the end of the queue. `lost` if one of its entries was released.
 *
 * @returns also the processes that come first
 */
export function joinQueue(
  held: readonly HeldKey[],
  holder: Holder,
): { readonly held: readonly HeldKey[]; readonly earlier: readonly string[] } | 'lost' | null {
  const isSameReplay = (entry: HeldKey): boolean => replayHoldOf(entry)?.replay === holder.request.name;
  const placedAt = new Map(held.map(({ key, at }) => [key, at]));
  const spoiledBy = spoilerOf(held.filter(isSameReplay));
  const own = withNotes(holder.entries.values(), { queued: true, spoiledBy });
  if (own.some(({ key, at }) => placedAt.get(key) !== at)) return 'lost';
  // Holds that are only placed come later. Waiting for those too, replays that start together would wait for each other.
  const queue = replayHolds({ held }).filter(({ entry }) => noteOf(entry)?.queued === true);
  // An earlier run of this edit was stored.
  if (queue.some(({ entry }) => entry.by === holder.by)) return null;
  const earlier = queue.filter((hold) => isSameReplay(hold.entry) || overlaps(hold, holder));
  return {
    held: [...held.filter((entry) => !isSameReplay(entry)), ...own],
    earlier: earlier.map(({ entry }) => entry.by),
  };
}

/**
 * Spoils the other replays of the holder's keys: one that is unfinished would apply its remaining events twice, and one that waits
 * has fixed an end that is too early. If the holder is spoiled itself, it changes nothing and returns who has done that.
 *
 * @param known a spoiler after whom the holder has opened its range again
 */
export function beginTurn(
  held: readonly HeldKey[],
  holder: Holder,
  known?: string,
): readonly HeldKey[] | string | null {
  const { by, request } = holder;
  // A group of keys never resumes, and fixes its end only when its turn has come.
  const resumes = request.keys === undefined;
  const spoiler = resumes ? spoilerOf(held.filter((entry) => entry.by === by)) : undefined;
  if (spoiler !== undefined && spoiler !== known && spoiler !== by) return spoiler;
  const next = held.map((entry) => {
    // After a crash, the last events would be repeated. A strict replay therefore resumes only after a clean stop.
    if (entry.by === by)
      return resumes ? withNote(entry, { spoiledBy: isStrict(request.mode) ? by : undefined }) : entry;
    const hold = replayHoldOf(entry);
    return hold !== null && overlaps(hold, holder) ? withNote(entry, { spoiledBy: by }) : entry;
  });
  return next.every(({ note }, index) => note === held[index]?.note) ? null : next;
}

/** Whether an earlier attempt holds one of the holder's keys, also under another entry, such as that of all keys. */
export function inheritsKeys(held: readonly HeldKey[], holder: Holder): boolean {
  return replayHolds({ held }).some(
    (hold) => hold.replay === holder.request.name && hold.entry.by !== holder.by && overlaps(hold, holder),
  );
}

/** Whether both write the projection of a key. Each named handler has its own. */
function overlaps({ key, entry }: ReplayHold, { request, entries }: Holder): boolean {
  if (!request.isLive && noteOf(entry)?.handler !== request.handlerName) return false;
  return key === undefined || entries.has(key) || entries.has(undefined);
}

function spoilerOf(entries: readonly HeldKey[]): string | undefined {
  return entries.map((entry) => noteOf(entry)?.spoiledBy).find((by) => by !== undefined);
}
