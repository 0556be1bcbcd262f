import type { Offset, OffsetChange } from '@strandline/core';
import { storedAs } from '../config/config.js';
import { checkpointId, hadCheckpoint, NO_CHECKPOINT, withRecords } from '../support/progress.js';
import { checkpointEpoch, checkpointsOf, loadProgress, type ProgressConfig } from './progress.js';

/*
 * A move of the offset, by an operator or a repair, overrides the checkpoint once. The epochs record that. A move gets a higher epoch
 * than the checkpoint has, and the owner that applies it writes its checkpoints with a higher one still.
 *
 * For example, the checkpoint has the epoch 5, and `offsets set` saves an offset with the epoch 6. The next owner has the epoch 7. If a
 * restore of the offset store brings the move back, the checkpoint is newer, and applies. That holds for any number of moves, depends on
 * no clock, and needs no write to the SQL store that a crash could separate from the move.
 */

/** `OffsetStore.replace` for a pipeline's own offset. `by` is null for a reset. */
export async function saveMove(
  config: ProgressConfig,
  read: Offset | null,
  by: OffsetChange | null,
): Promise<'replaced' | 'changed'> {
  const checkpoints = checkpointsOf(config);
  const owner = (await checkpoints?.load(storedAs(config))) ?? null;
  const current = await withEpochOfCheckpoint(config, read, checkpointEpoch(owner));
  if (current === 'changed') return current;
  const movedFrom = checkpoints && (owner?.checkpoint?.id ?? NO_CHECKPOINT);
  const change = by && { ...by, identity: withRecords(by.identity, { movedFrom }) };
  const replaced = current && by === null && movedFrom !== undefined ? asReset(current) : current;
  return config.offsets.replace(storedAs(config), replaced, change);
}

/** A reset leaves only the offset that it has replaced, so that one shows which release has made it. See `earlier-move.ts`. */
function asReset(offset: Offset): Offset {
  const movedFrom = hadCheckpoint(offset.identity) ? checkpointId(0, 0) : NO_CHECKPOINT;
  return { ...offset, identity: withRecords(offset.identity, { movedFrom }) };
}

/**
 * An offset store that was emptied or restored has lost its epoch too, so a new move would look like an old one. The offset is then
 * claimed as by a start, which does not change where the pipeline resumes. A crash before the move is therefore harmless.
 */
async function withEpochOfCheckpoint(
  config: ProgressConfig,
  read: Offset | null,
  epoch: number,
): Promise<Offset | null | 'changed'> {
  const name = storedAs(config);
  if ((read?.epoch ?? 0) >= epoch) return read;
  const { saved, offset } = await loadProgress(config);
  if (saved?.epoch !== read?.epoch || saved?.revision !== read?.revision) return 'changed';
  const stored = saved ?? offset;
  // A pending reset has a higher epoch already.
  if (stored === null) return null;
  const { identity, watermark } = stored;
  for (;;) {
    const claimed = await config.offsets.claim(name, { identity, watermark }, saved?.revision ?? -1);
    if (claimed.watermark !== watermark || claimed.revision !== (saved?.revision ?? 0)) return 'changed';
    if (claimed.epoch >= epoch) return claimed;
  }
}
