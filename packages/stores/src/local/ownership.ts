import path from 'node:path';
import type { CommitResult, Offset, OffsetSeed } from '@strandline/core';
import { claimedOffset } from './claimed-offset.js';
import type { EpochFiles } from './epoch-files.js';
import { directoryName } from './pipeline-name.js';
import { decode, encode, misplaced, pipelineOf } from './record.js';

/** `fileOffsets` describes the guarantees of `claim` and `commit`. */
export async function claim(
  files: EpochFiles,
  pipeline: string,
  seed: OffsetSeed,
  revision?: number,
): Promise<Offset> {
  // Refuse an unreadable offset before taking an epoch, which would fence the newer release that owns it.
  await newestOffset(files, pipeline);
  const epoch = await takeEpoch(files);
  const offset = claimedOffset(await newestOffset(files, pipeline, epoch), epoch, seed, revision);
  await files.write(epoch, encode(pipeline, offset));
  await files.removeBelow(epoch);
  return offset;
}

/**
 * Between the listing and the claim, a second process may have taken this epoch and a third deleted its files. A newer
 * epoch then exists, because the newest is never deleted. So the claim counts only if its epoch is still the newest.
 */
async function takeEpoch(files: EpochFiles): Promise<number> {
  for (;;) {
    const epoch = (await files.list()).newest + 1;
    const isTaken = await files.take(epoch);
    if (isTaken && (await files.list()).newest === epoch) return epoch;
  }
}

export async function commit(files: EpochFiles, pipeline: string, offset: Offset): Promise<CommitResult> {
  const { newest, saved } = await files.list();
  if (newest > offset.epoch) return 'fenced';
  const [top = 0] = saved;
  const text = await files.read(top);
  const stored = text === undefined ? null : decode(text, pipeline, files.file(top));
  if (stored?.vacant === true) {
    // Takes the fenced writer's epoch, so that no later claim reuses it.
    await files.take(offset.epoch);
    return 'fenced';
  }
  const current = top === offset.epoch ? (stored?.offset ?? null) : null;
  if (current !== null && current.revision >= offset.revision) return 'stale';
  await files.write(offset.epoch, encode(pipeline, offset));
  // A concurrent claim either appears in this second listing, or reads the file that was just written.
  if ((await files.list()).newest > offset.epoch) return 'fenced';
  return current === null ? 'restored' : 'saved';
}

export interface Registered {
  readonly pipeline: string;
  /** Null after a reset. */
  readonly offset: Offset | null;
}

/**
 * Returns the directory's pipeline and offset, or null if nothing is saved. The name comes from the file, because a
 * directory's name may be truncated.
 */
export async function registeredIn(files: EpochFiles): Promise<Registered | null> {
  for (;;) {
    const [newest] = (await files.list()).saved;
    if (newest === undefined) return null;
    const text = await files.read(newest);
    if (text === undefined) continue;
    const file = files.file(newest);
    const pipeline = pipelineOf(text, file);
    if (directoryName(pipeline) !== path.basename(files.directory)) throw misplaced(pipeline, file);
    const { offset } = decode(text, pipeline, file);
    return { pipeline, offset };
  }
}

/**
 * Returns the last offset saved in an epoch lower than `below`, or null if there is no offset. Epochs can lack one,
 * because an owner may die right after its claim.
 *
 * If a later owner has deleted all lower epochs, this returns that owner's offset. The caller's first commit will be
 * fenced, but until then it must not conclude that the pipeline has never run.
 */
export async function newestOffset(
  files: EpochFiles,
  pipeline: string,
  below = Infinity,
): Promise<Offset | null> {
  for (;;) {
    const { saved } = await files.list();
    const newest = saved.find((epoch) => epoch < below) ?? saved[0];
    if (newest === undefined) return null;
    const text = await files.read(newest);
    // If the file was deleted after the listing, a newer one exists.
    if (text !== undefined) return decode(text, pipeline, files.file(newest)).offset;
  }
}
