import type { HeldKey } from '@strandline/core';
import { lastProcessOf, replayHoldOf, replayHolds, type ReplayHold } from '@strandline/delivery';
import { noteOf, withNote, withNotes } from '../request/hold-note.js';
import type { ReplayRequest } from '../request/options.js';

/*
 * Two replays must not write the projection of one key at the same time. If replay A has applied events 1 and 2 of a
 * key when replay B clears it, A must not go on with event 3. So B waits while A is running. If A was interrupted, B
 * begins and _spoils_ A, which then has to start over.
 *
 * The pipeline's list of held keys serves as the queue and the lock for this. The functions here are the transitions of
 * a replay's entries in that list. Each is applied in one compare-and-set of the whole list, and returns null for no
 * change.
 *
 * | state   | stored as              | meaning                                                                        |
 * | ------- | ---------------------- | ------------------------------------------------------------------------------ |
 * | placed  | an entry               | Live events wait. An entry of an earlier attempt is still that attempt's.      |
 * | queued  | `queued`, and its `by` | The attempt has the lock on its name, and follows earlier replays of its keys. |
 * | begun   | `spoiledBy` in others  | It may clear its keys, so the other replays of those must start over.          |
 * | spoiled | `spoiledBy`            | Its saved progress is void. It can be so in any state.                         |
 * | ended   | `by` is `ENDED_REPLAY` | It is unfinished and has no process. With `automatic`, the owner finishes it.  |
 *
 * `keys release` ends the entries of a process that is still running, so their `by` also names that: see `takenFromProcess`.
 */

/** One attempt at a replay, or at a group of its keys. */
export interface Holder {
  /** Identifies the attempt's process. Its entries have the same `by`. */
  readonly by: string;
  readonly request: Pick<ReplayRequest, 'name' | 'mode' | 'keys' | 'isLive' | 'handlerName'>;
  /** By key, which is undefined for all keys. */
  readonly entries: ReadonlyMap<string | undefined, HeldKey>;
}

/**
 * Puts the holder's entries at the end of the queue, in place of those of earlier attempts at the same replay.
 *
 * @returns the new list, and the processes that the holder must wait for; or `lost` if one of its entries was released or taken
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
  if (held.some((entry) => entry.by !== holder.by && lastProcessOf(entry) === holder.by)) return 'lost';
  // Wait only for holds that are queued. If placed holds counted too, two replays that start together would wait for
  // each other.
  const queue = replayHolds({ held }).filter(({ entry }) => noteOf(entry)?.queued === true);
  // The holder is queued already, because an earlier try of this compare-and-set was stored.
  if (queue.some(({ entry }) => entry.by === holder.by)) return null;
  const earlier = queue.filter((hold) => isSameReplay(hold.entry) || overlaps(hold, holder));
  return {
    held: [...held.filter((entry) => !isSameReplay(entry)), ...own],
    earlier: earlier.map(({ entry }) => lastProcessOf(entry)),
  };
}

/**
 * Begins the holder's turn, and spoils the other replays of its keys. An unfinished replay would otherwise apply its
 * remaining events twice, and a waiting replay has fixed an end that is now too early.
 *
 * If the holder is spoiled itself, nothing changes, and the result is the `by` of the process that spoiled it.
 *
 * @param known a spoiler that no longer counts, because the holder has opened its range again since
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
    // A replay that resumes after a crash repeats its last events. A rebuild therefore marks itself as spoiled
    // now, and only a clean stop removes the mark.
    if (entry.by === by)
      return resumes ? withNote(entry, { spoiledBy: request.mode === 'rebuild' ? by : undefined }) : entry;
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

/** Whether the hold's replay and the holder write the projection of the same key. Each named handler has its own projection. */
function overlaps({ key, entry }: ReplayHold, { request, entries }: Holder): boolean {
  if (!request.isLive && noteOf(entry)?.handler !== request.handlerName) return false;
  return key === undefined || entries.has(key) || entries.has(undefined);
}

function spoilerOf(entries: readonly HeldKey[]): string | undefined {
  return entries.map((entry) => noteOf(entry)?.spoiledBy).find((by) => by !== undefined);
}
