import {
  compareIdentities,
  StrandlineError,
  type CheckpointStore,
  type LogReaderRequest,
  type Offset,
  type OffsetChange,
  type OperationCheckpoints,
  type ReplacedOffset,
  type StoredCheckpoint,
  type StoredOwner,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { SILENT_LOG } from '../telemetry/logger.js';
import { isLogPosition } from '../support/position.js';
import {
  asCommitted,
  checkpointId,
  hadCheckpoint,
  parseCheckpointId,
  recordsOf,
  withRecords,
} from '../support/progress.js';
import { isDiscarded } from './log-relation.js';
import { rangesOn } from './ahead.js';
import { refuseEarlierMove } from './earlier-move.js';
import { lostStoreError } from './lost-store.js';

export type ProgressConfig = Pick<
  PipelineConfig,
  'name' | 'partition' | 'offsets' | 'deadLetters' | 'source'
> &
  Partial<Pick<PipelineConfig, 'partitioned' | 'environment'>>;

/** A pipeline's progress according to both of its stores. */
export interface SavedProgress {
  /** The offset as it is saved in the offset store. */
  readonly saved: Offset | null;
  /** Null without a SQL store, and before the first start. */
  readonly owner: StoredOwner | null;
  /** Where a start resumes. */
  readonly offset: Offset | null;
  /** The store that has lost something. `offset` is then the checkpoint, if there is one. */
  readonly behind: 'offset store' | 'SQL store' | null;
}

/** The progress from which a session begins. `offset` includes what has settled since the checkpoint, if that still holds. */
export interface ClaimedProgress extends SavedProgress {
  /** The server of the SQL store; null if it is unknown. */
  readonly server: string | null;
}

/** A partitioned source keeps its offsets itself, so they cannot name a checkpoint. */
export function checkpointsOf(config: ProgressConfig): CheckpointStore | undefined {
  const isPartitioned = config.partition !== undefined || config.partitioned !== undefined;
  return isPartitioned ? undefined : config.deadLetters?.checkpoints;
}

/**
 * Reads both stores, and decides as `progressOf` does. A reset that has yet to be applied does not count as a lost offset. Five functions add
 * facts that those two records lack, and each changes one part: `withReserved` and `withMoveBack` the checkpoint's position,
 * `unlessForked` the identity, and `resumingOn` and `unlessUndone` the settled ranges.
 */
export async function loadProgress(config: ProgressConfig): Promise<ClaimedProgress> {
  const name = storedAs(config);
  // Load the offset first, so that a running owner can only make the checkpoint seem newer, never older.
  const saved = await config.offsets.load(name);
  const checkpoints = checkpointsOf(config);
  if (checkpoints === undefined) return { saved, owner: null, offset: saved, behind: null, server: null };
  const owner = await withMoveBack(
    config,
    saved,
    await withReserved(config, saved, await checkpoints.load(name)),
  );
  const isGone = saved === null && (owner !== null || (await config.environment?.hasPlainName()) === true);
  const nowhere = { saved, owner, offset: null, server: null };
  if (isGone && isPendingReset(await config.offsets.replaced(name), owner))
    return { ...nowhere, behind: null };
  if (isGone && owner === null) return { ...nowhere, behind: 'offset store' };
  const progress = await unlessForked(config, progressOf(saved, owner));
  const resumed = resumingOn(saved && (await serverFor(config, saved)), progress);
  return unlessUndone(config, resumed);
}

function isPendingReset(replaced: ReplacedOffset | null, owner: StoredOwner | null): boolean {
  return replaced !== null && (replaced.resetEpoch ?? Infinity) > checkpointEpoch(owner);
}

/** The epoch of the owner that wrote the checkpoint; 0 if there is none. */
export function checkpointEpoch(owner: StoredOwner | null): number {
  return owner?.checkpoint ? parseCheckpointId(owner.checkpoint.id).epoch : 0;
}

/**
 * A checkpoint that a restore has brought back is given the saved offset's identity, which knows of later events. That is wrong
 * if the log has forked before the checkpoint since: on the new timeline its position lies behind events that were never read.
 * It then keeps its own identity, from which the source learns of the fork.
 */
async function unlessForked(config: ProgressConfig, progress: SavedProgress): Promise<SavedProgress> {
  const { offset, owner, behind } = progress;
  const checkpoint = owner?.checkpoint ?? null;
  if (behind !== 'SQL store' || checkpoint === null || offset === null) return progress;
  if ((await askSource(config, (opening) => isDiscarded(config.source, opening, checkpoint))) !== true)
    return progress;
  return { ...progress, offset: { ...offset, identity: atCheckpoint(checkpoint, offset.epoch).identity } };
}

/**
 * An offset that an operator has moved names no checkpoint, but its ranges were settled under the offset that it replaced. They are
 * dropped if the SQL store has gone back from that one since, and so may lack their dead letters and effects.
 */
async function unlessUndone(config: ProgressConfig, progress: ClaimedProgress): Promise<ClaimedProgress> {
  const { offset, owner } = progress;
  if (offset === null || offset.completed.length === 0 || !isLogPosition(offset.watermark)) return progress;
  if (recordsOf(offset.identity).checkpoint !== undefined) return progress;
  const replaced = (await config.offsets.replaced(storedAs(config)))?.offset ?? null;
  if (replaced === null) return progress;
  const holds =
    progressOf({ ...offset, ...replaced }, owner).behind !== 'SQL store' &&
    (recordsOf(replaced.identity).ahead?.server ?? null) === (await serverFor(config, replaced));
  return holds ? progress : { ...progress, offset: { ...offset, completed: [] } };
}

/** An offset that an operator restores or moves, with what has settled since its checkpoint among its ranges. */
export async function withSettledAhead<T extends OffsetChange>(
  config: ProgressConfig,
  offset: T,
): Promise<T> {
  return { ...offset, completed: rangesOn(await serverFor(config, offset), offset) };
}

/** The server of the SQL store, if the offset's progress depends on it. */
async function serverFor(config: ProgressConfig, { identity }: OffsetChange): Promise<string | null> {
  return recordsOf(identity).ahead === undefined ? null : ((await checkpointsOf(config)?.server?.()) ?? null);
}

/** Whether the offset shows that there was a checkpoint, and the SQL store has none at all. */
export function hasLostStore({ behind, owner }: SavedProgress): boolean {
  return behind === 'SQL store' && (owner?.checkpoint ?? null) === null;
}

/**
 * Like `loadProgress`. Throws `PIPELINE_STORE_BEHIND` if the SQL store has lost its checkpoint altogether, and as
 * `refuseEarlierMove` does.
 */
export async function requireProgress(config: ProgressConfig): Promise<ClaimedProgress> {
  const progress = await loadProgress(config);
  const { saved, owner, behind } = progress;
  if (behind === 'offset store' && owner?.checkpoint)
    refuseEarlierMove(saved, await config.offsets.replaced(storedAs(config)), owner.checkpoint.watermark);
  if (saved === null || !hasLostStore(progress)) return progress;
  // Lost grants must not lead to a remedy that gives up the store.
  const checkpoints: OperationCheckpoints | undefined = checkpointsOf(config);
  await checkpoints?.refuseHidden?.();
  throw lostStoreError({ ...config, isStoreImplied: config.environment?.isStoreImplied === true }, saved);
}

/**
 * Decides where a start resumes. A commit writes the checkpoint first, and then an offset that names it. If the two do not fit, a
 * store has gone back in time, and the checkpoint applies: only the events before it are sure to have their dead letters, history
 * and effects.
 *
 * | The offset names | The SQL store has               | Cause                                  | Resumes at | Ranges  | `behind`     |
 * | ---------------- | ------------------------------- | -------------------------------------- | ---------- | ------- | ------------ |
 * | (no offset)      | no owner                        | the first start                        | nowhere    |         |              |
 * | (no offset)      | an owner                        | the offset is lost                     | checkpoint | none    | offset store |
 * | no checkpoint    | a later owner's                 | a restore has brought back an old move | checkpoint | none    | offset store |
 * | no checkpoint    | no owner, but had one at a move | it was lost since that move            | offset     | kept    | SQL store    |
 * | no checkpoint    | anything else                   | an operator, a repair or 0.2.0 set it  | offset     | kept    |              |
 * | checkpoint A     | A                               | the normal case                        | offset     | kept    |              |
 * | checkpoint A     | B, written directly after A     | a crash between the two writes         | checkpoint | kept    |              |
 * | checkpoint A     | another newer one               | the offset store was restored          | checkpoint | none    | offset store |
 * | checkpoint A     | an older one                    | the SQL store failed over, or restored | checkpoint | none    | SQL store    |
 * | checkpoint A     | none, and a later owner than A's | 0.2.0 has claimed, which removes it   | offset     | kept    |              |
 * | checkpoint A     | none, and no such owner         | it is empty, or another database       | offset     | kept    | SQL store    |
 *
 * `requireProgress` refuses the fourth row and the last. In the second, an owner that has no checkpoint gives no position. The third row is why a
 * move applies once: see `move.ts`. It also fits an offset from before the pipeline had a SQL store.
 */
export function progressOf(saved: Offset | null, owner: StoredOwner | null): SavedProgress {
  const { checkpoint: named } = recordsOf(saved?.identity ?? {});
  const checkpoint = owner?.checkpoint ?? null;
  const found = { saved, owner, offset: saved };
  if (saved === null) {
    if (owner === null) return { ...found, behind: null };
    return { ...found, offset: checkpoint && atCheckpoint(checkpoint, owner.epoch), behind: 'offset store' };
  }
  if (named === undefined) {
    if (owner === null && hadCheckpoint(saved.identity)) return { ...found, behind: 'SQL store' };
    if (!isSuperseded(saved, owner)) return { ...found, behind: null };
    // A claim raises the epoch. It stores an id that is older than any, so that the offset still shows its age afterwards.
    const identity = withRecords(saved.identity, { checkpoint: checkpointId(0, 0) });
    return progressOf({ ...saved, identity }, owner);
  }
  // Only an owner names a checkpoint, even if a claim has had to create the offset again.
  const offset = asCommitted(saved);
  if (named === checkpoint?.id) return { ...found, offset, behind: null };
  if (checkpoint === null) {
    return { ...found, behind: (owner?.epoch ?? 0) > parseCheckpointId(named).epoch ? null : 'SQL store' };
  }
  const { identity, watermark, completed } = atCheckpoint(checkpoint, saved.epoch);
  // The settled ranges were not written to the SQL store, and still hold.
  if (checkpoint.follows === named)
    return { ...found, offset: { ...offset, identity, watermark }, behind: null };
  if (isNewer(checkpoint.id, named))
    return { ...found, offset: { ...offset, identity, watermark, completed }, behind: 'offset store' };
  // The source must still learn which events were handled, to detect whether its log has lost any of them.
  const isComparable = compareIdentities(identity, saved.identity, 'log', 'outboxes') === 'same';
  // The history has gone back with the checkpoint, perhaps to a time when it was off.
  const { historyMark } = recordsOf(identity);
  const newest = withRecords(
    { ...identity, ...(isComparable && saved.identity) },
    { checkpoint: checkpoint.id, historyMark },
  );
  return { ...found, offset: { ...offset, identity: newest, watermark, completed }, behind: 'SQL store' };
}

/**
 * Whether the checkpoint is newer than an offset that names none. The owner that claims a move first copies it into a checkpoint. If it
 * crashes then, both have one epoch, and the move still applies with its ranges. Any later checkpoint may cover events. An old move
 * that a restore brings back under a running owner gets that owner's epoch too, but its position is not the one that was copied.
 */
function isSuperseded({ epoch, revision, watermark }: Offset, owner: StoredOwner | null): boolean {
  if (!owner?.checkpoint) return false;
  const later = checkpointEpoch(owner) - epoch;
  const isCopy = owner.checkpoint.id === checkpointId(epoch, 0) && owner.checkpoint.watermark === watermark;
  return later > 0 || (later === 0 && revision === 0 && !isCopy);
}

export function resumingOn(server: string | null, progress: SavedProgress): ClaimedProgress {
  const { saved, owner, offset, behind } = progress;
  if (offset === null) return { ...progress, server };
  const hasCheckpoint = saved !== null && behind === null && (owner?.checkpoint ?? null) !== null;
  const completed = hasCheckpoint ? rangesOn(server, saved) : offset.completed;
  const identity = withRecords(offset.identity, { ahead: undefined });
  return { ...progress, server, offset: { ...offset, identity, completed } };
}

function atCheckpoint({ id, identity, watermark }: StoredCheckpoint, epoch: number): Offset {
  const savedAt = new Date(0).toISOString();
  return {
    identity: withRecords(identity, { checkpoint: id }),
    watermark,
    completed: [],
    epoch,
    revision: 1,
    savedAt,
  };
}

function isNewer(id: string, than: string): boolean {
  const [a, b] = [parseCheckpointId(id), parseCheckpointId(than)];
  return (a.epoch - b.epoch || a.revision - b.revision) > 0;
}

/** The owner, with its checkpoint at the position that a final release has reserved, if that release took place. */
async function withReserved(
  config: ProgressConfig,
  saved: Offset | null,
  owner: StoredOwner | null,
): Promise<StoredOwner | null> {
  if (owner?.checkpoint?.reserved === undefined) return owner;
  const { reserved, identity, ...checkpoint } = owner.checkpoint;
  const { watermark, fields } = reserved;
  const isSaved = saved?.watermark === watermark && recordsOf(saved.identity).checkpoint === checkpoint.id;
  if (
    !isSaved &&
    (await askSource(config, (opening) => config.source.inspect(opening)))?.earliest !== watermark
  )
    return owner;
  return { ...owner, checkpoint: { ...checkpoint, watermark, identity: { ...identity, ...fields } } };
}

/**
 * The owner, with its checkpoint at the saved offset if the SQL store has gone back to before a move back of that offset. For example,
 * an operator moves it from 20 to 10, and it reaches 15. Resuming at 20 would leave each key on the last event that was repeated.
 */
async function withMoveBack(
  config: ProgressConfig,
  saved: Offset | null,
  owner: StoredOwner | null,
): Promise<StoredOwner | null> {
  if (saved === null || !owner?.checkpoint || progressOf(saved, owner).behind !== 'SQL store') return owner;
  const [older, { identity, watermark }] = [owner.checkpoint, saved];
  const isComparable =
    // An offset is moved only between two owners.
    parseCheckpointId(older.id).epoch < saved.epoch &&
    [watermark, older.watermark].every(isLogPosition) &&
    compareIdentities(older.identity, identity, 'log', 'outboxes') === 'same';
  const wasMoved = async (opening: Omit<LogReaderRequest, 'from'>): Promise<boolean> =>
    (await config.source.inspect(opening)).compare(watermark, older.watermark) < 0 &&
    !(await isDiscarded(config.source, opening, older));
  if (!isComparable || (await askSource(config, wasMoved)) !== true) return owner;
  return { ...owner, checkpoint: { ...older, watermark } };
}

/** Null after a permanent error, which is reported when the log is opened. */
export async function askSource<T>(
  { name: pipeline }: ProgressConfig,
  ask: (opening: Omit<LogReaderRequest, 'from'>) => Promise<T>,
): Promise<T | null> {
  try {
    return await ask({ pipeline, signal: new AbortController().signal, log: SILENT_LOG });
  } catch (error) {
    if (error instanceof StrandlineError && !error.transient) return null;
    throw error;
  }
}
