import {
  compareIdentities,
  parseIdentity,
  type Offset,
  type OffsetChange,
  type SourceIdentity,
  type StoredCheckpoint,
  type StoredOwner,
} from '@strandline/core';
import type { FormerPlace, PipelineConfig } from '../config/config.js';
import { recordsOf, withRecords } from '../support/progress.js';
import { isSameLog } from './log-relation.js';

/*
 * A database that has moved has another name in the offset store, and no offset there. Its checkpoint has come along,
 * but is only a watermark. If event 2 is held and 3 to 900 have settled, the checkpoint is at 1, and only the former offset has the range
 * 3–900. The checkpoint therefore takes the former offset's ranges, if that offset names it.
 *
 * If the offset names a later checkpoint, this SQL store is a dump that was taken while the owner ran, or an older backup. It lacks the
 * dead letters and effects of some events in those ranges, so they are dropped.
 *
 * The result keeps the identity of the former log. The source refuses it until the move is confirmed, and a repair compares the ranges
 * with the history of that log, and begins a new log without any. Nothing is written before the confirmation, because a copy for staging
 * looks the same. The former offset is never written at all.
 */

/** What a pipeline has under the name that its checkpoint records. */
export interface FormerProgress {
  readonly place: FormerPlace;
  /** This database has neither a copy of the former offset, nor an offset that a repair or an operator has placed or reset. */
  readonly isUnconfirmed: boolean;
  /** The offset as it is saved there. */
  readonly saved: Offset | null;
  /** The part of it that holds in this database, as an offset. Null if only the checkpoint does, or the offset here is newer. */
  readonly carried: Offset | null;
}

/** The former offset, and what this database can keep of it. */
export async function readFormer(
  place: FormerPlace,
  { checkpoint }: StoredOwner,
): Promise<Pick<FormerProgress, 'saved' | 'carried'>> {
  const saved = await place.load();
  // A plain name may have been another database's all along, and the ids of checkpoints are only unique in one SQL store.
  if (saved === null || checkpoint === null || !isSameLog(saved.identity, checkpoint.identity, 'any'))
    return { saved, carried: null };
  if (recordsOf(saved.identity).checkpoint === undefined)
    return { saved, carried: placed(saved, await place.replaced(), checkpoint) };
  if (!reliesOn(saved, checkpoint)) return { saved, carried: null };
  // In an idle log the watermark passes its checkpoint, perhaps beyond the end of the log that this database has.
  const { id, watermark } = checkpoint;
  const identity = withRecords(checkpoint.identity, {
    checkpoint: id,
    ahead: recordsOf(saved.identity).ahead,
  });
  return { saved, carried: { ...saved, identity, watermark } };
}

/** An offset that an operator or a repair has placed names no checkpoint, so the offset that it has replaced answers for it. */
function placed(saved: Offset, replaced: OffsetChange | null, checkpoint: StoredCheckpoint): Offset | null {
  if (replaced !== null && recordsOf(replaced.identity).checkpoint !== undefined)
    return reliesOn(replaced, checkpoint) ? saved : null;
  return { ...saved, completed: [] };
}

/** After a crash between the two writes of a commit, the offset names the checkpoint before the stored one. */
function reliesOn({ identity }: OffsetChange, { id, follows }: StoredCheckpoint): boolean {
  const named = recordsOf(identity).checkpoint;
  return named === id || named === follows;
}

/**
 * Copies the bookmarks, the unfinished replays and the offset to this database's names. A claim calls it, which confirms the move: either a
 * repair has placed the offset, or the source has found that its log continues, as in a new container on the same volume. The checkpoint
 * records the former name until that claim has succeeded, so after a crash the next one copies what is missing.
 *
 * @param here the identity of the source's log
 */
export async function carryOver(
  { name, offsets }: Pick<PipelineConfig, 'name' | 'offsets'>,
  { place, carried }: FormerProgress,
  { saved, owner }: { readonly saved: Offset | null; readonly owner: StoredOwner | null },
  here: SourceIdentity,
): Promise<void> {
  for (const bookmark of await place.bookmarks()) await offsets.bookmarks.create(name, bookmark);
  const before = owner?.checkpoint?.identity ?? {};
  for (const { pipeline: replay, offset } of mayBeCopyOnServer(before, here) ? [] : await place.list()) {
    // Several databases can have plain names.
    const isOwn = place.name !== name || isSameLog(offset.identity, before, 'any');
    if (!isOwn || offset.identity['replay'] === undefined) continue;
    // The store fences the commit if the replay has finished here, after another pipeline's claim had copied it.
    if ((await offsets.load(replay)) === null) await offsets.commit(replay, offset);
  }
  // A database that moves back finds its own offset from before it left. Any later claim or change fences this commit.
  const epoch = Math.max(owner?.epoch ?? 1, (saved?.epoch ?? 0) + 1);
  if (carried !== null) await offsets.commit(name, { ...carried, epoch });
}

/**
 * A replay starts over by itself on another server, which may lack its effects. It could not tell that from a dump on the same server.
 * Only a slot that was kept shows that the database was merely renamed.
 */
function mayBeCopyOnServer(before: SourceIdentity, here: SourceIdentity): boolean {
  const keepsSlot =
    parseIdentity(here).slot !== undefined && compareIdentities(before, here, 'slot') === 'same';
  return compareIdentities(before, here, 'cluster', 'server') === 'same' && !keepsSlot;
}
