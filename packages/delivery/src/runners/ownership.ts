import {
  isRenumbered,
  OwnershipLostError,
  type Logger,
  type LogRecovery,
  type LogRelation,
  type OffsetSeed,
  type SourceStream,
} from '@strandline/core';
import { firstCheckpoint } from '../checkpoint/first-checkpoint.js';
import { versionOf, type ControlMemory } from '../checkpoint/control-memory.js';
import { deadLetterPages, moveEarlierDeadLetters } from '../checkpoint/earlier-dead-letters.js';
import { HAS_STORE, refuseLostPartition } from '../checkpoint/lost-store.js';
import type { ClaimedProgress } from '../checkpoint/progress.js';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { checkKeyMapping } from '../dead-letters/key-mapping-guard.js';
import { RenumberedDeadLetters } from '../dead-letters/renumbered.js';
import { claimTable, type ClaimedTable } from '../dead-letters/table.js';
import { isDiscarded, isSameLog, relationTo } from '../checkpoint/log-relation.js';
import type { SessionOptions } from '../session/session.js';
import { inLog, isLogPosition, repairOf } from '../support/position.js';
import { decodeProgress, recordsOf } from '../support/progress.js';
import { undoMovesOfRepair } from './moved-by-repair.js';
import type { RunnerRecovery } from './recovery.js';

export type Ownership = Required<
  Pick<SessionOptions, 'stream' | 'claimed' | 'recording' | 'checkpoint' | 'controls'>
> &
  Pick<SessionOptions, 'storeServers' | 'keyTypes'>;

interface ClaimRequest {
  readonly config: PipelineConfig;
  readonly stream: SourceStream;
  readonly server: Pick<LogRecovery, 'relate'> | undefined;
  readonly progress: ClaimedProgress;
  readonly controls: ControlMemory;
  readonly recovery: RunnerRecovery;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * Claims the SQL store for a stream that has claimed the offset, and brings it in line with the log. Throws
 * `OwnershipLostError` if another process has taken over in between.
 */
export async function claimStore(request: ClaimRequest): Promise<Ownership> {
  const { config, stream, progress, recovery, signal, log } = request;
  if (progress.behind !== null && (progress.owner?.checkpoint ?? null) !== null)
    log.warn(
      { position: stream.offset.watermark },
      `The ${progress.behind} lacks recent writes; resuming at the SQL store's checkpoint.`,
    );
  let claimed = await withRenumbered(request, await claimDeadLetters(request));
  if (
    claimed !== null &&
    (await checkKeyMapping(config, claimed, { log, signal }, () => recovery.keysChanged()))
  ) {
    const { keys } = unlessFenced(await claimed.store.claim(claimed.fence, stream.offset.watermark));
    claimed = { ...claimed, keys };
  }
  const marks = [progress.offset && inLog(progress.offset), progress.owner?.checkpoint].flatMap(
    (offset) => offset ?? [],
  );
  const recording = await recovery.record(stream, {
    marks,
    relationTo: (saved) => relationOf(request, saved),
  });
  await config.sqlControls?.takeOver();
  // Read before the first dispatch: a held key must not run just because a process has died.
  const controls = await request.controls.load(progress.offset ?? stream.offset);
  // After the controls, because a rebuild stores its list before it releases its keys.
  await recording?.rebuilt?.load();
  const { keyTypes } = recordsOf(progress.owner?.checkpoint?.identity ?? {});
  const records = {
    keyTypes,
    historyMark: recording?.historyMark,
    ...claimed?.renumbered?.recordsAt(stream.offset.watermark),
    controls: versionOf(controls),
  };
  return {
    stream,
    claimed,
    recording,
    controls,
    keyTypes,
    checkpoint: unlessFenced(await firstCheckpoint(config, stream, progress, records)),
  };
}

async function claimDeadLetters(request: ClaimRequest): Promise<ClaimedTable | null> {
  const { config, stream, progress, signal, log } = request;
  await refuseLostPartition(config, stream.offset);
  const claimed = unlessFenced(await claimTable(config, stream.offset));
  if (claimed === null) return null;
  if (config.partition !== undefined)
    await config.offsets.bookmarks.create(storedAs(config), {
      name: HAS_STORE,
      position: stream.offset.watermark,
      identity: {},
      committedAt: null,
      createdAt: new Date().toISOString(),
    });
  const change = {
    pipeline: claimed.fence.pipeline,
    relation: await relationOfDeadLetters(request, claimed),
    compare: (a: string, b: string): number => stream.compare(a, b),
    signal,
    plan: repairOf(stream.offset.watermark)?.plan,
  };
  const hasMoved = await moveEarlierDeadLetters(claimed.store, change);
  // `progress.behind` cannot tell whether the offset was lost, because an earlier start may have restored it and then failed.
  const hasMovedBack =
    progress.offset !== null &&
    decodeProgress(progress.offset).isCommitted &&
    (await undoMovesOfRepair(
      claimed,
      { source: config.source, stream },
      { pipeline: config.name, signal, log },
    ));
  if (!hasMoved && !hasMovedBack) return claimed;
  return unlessFenced(await claimTable(config, stream.offset));
}

async function withRenumbered(
  request: ClaimRequest,
  claimed: ClaimedTable | null,
): Promise<ClaimedTable | null> {
  if (claimed === null) return null;
  const { config, stream, recovery, signal } = request;
  const { offset } = request.progress;
  const saved = offset?.identity ?? stream.identity;
  // Only an owner that continues in the log meets the dead letters in the order in which they were stored. The offset of a
  // partition keeps no records, and can also be moved with Kafka's own tools.
  const continues =
    config.partition === undefined &&
    offset !== null &&
    decodeProgress(offset).isCommitted &&
    isLogPosition(offset.watermark);
  const hasChanged = recordsOf(saved).isRenumbered === true || isRenumbered(saved, stream.identity);
  if (!hasChanged && (continues || claimed.keys.length === 0)) return claimed;
  const pages = deadLetterPages(claimed.store, claimed.fence.pipeline, signal);
  const { watermark } = stream.offset;
  const plan = repairOf(watermark)?.plan;
  const repair = plan === undefined || (await recovery.isStartPlan(plan)) ? undefined : plan;
  const renumbered = await RenumberedDeadLetters.load(pages, stream, watermark, repair);
  if (!hasChanged && renumbered.isAheadOf(watermark) && (await isMereConfirmation(request))) return claimed;
  return { ...claimed, renumbered };
}

/**
 * Whether the offset is at a repair without rows that continues at the checkpoint, as after a database was renamed. The dead letters
 * are then met in their order. If they counted as renumbered, each start would drop the settled ranges until the watermark is past them.
 */
async function isMereConfirmation({ stream, progress, recovery }: ClaimRequest): Promise<boolean> {
  const [at, checkpoint] = [repairOf(stream.offset.watermark), progress.owner?.checkpoint];
  if (at === null || !checkpoint || recordsOf(checkpoint.identity).isRenumbered === true) return false;
  return at.log === (repairOf(checkpoint.watermark)?.log ?? checkpoint.watermark) && recovery.isEmptyPlan(at);
}

/** How the log relates to the one that the dead letters came from. */
async function relationOfDeadLetters(request: ClaimRequest, { keys }: ClaimedTable): Promise<LogRelation> {
  const { config, stream, progress, signal, log } = request;
  const checkpoint = progress.owner?.checkpoint ?? null;
  if (keys.length > 0 && (await startsOver(request))) return { kind: 'unrelated' };
  if (checkpoint !== null) {
    const relation = await relationOf(request, checkpoint);
    // Keys may have been parked since the checkpoint, in a part of the log that a failover has discarded.
    const [furthest] = keys
      .map(({ position }) => position)
      .filter((position) => relation.kind === 'same' && isLogPosition(position))
      .sort((a, b) => stream.compare(b, a));
    const isAhead = furthest !== undefined && stream.compare(furthest, checkpoint.watermark) > 0;
    return isAhead ? relationOf(request, { ...checkpoint, watermark: furthest }) : relation;
  }
  // A partition has no checkpoint, and an older release wrote none. The source has checked an offset that an owner saved.
  if (keys.length === 0 || (progress.offset !== null && decodeProgress(progress.offset).isCommitted))
    return { kind: 'same' };
  const replaced = (await config.offsets.replaced(storedAs(config)))?.offset ?? null;
  const relation = replaced === null ? null : await relationOf(request, replaced);
  if (relation !== null && relation.kind !== 'same') return relation;
  return { kind: 'forked', at: (await config.source.inspect({ pipeline: config.name, signal, log })).head };
}

/** Whether a start snapshot or `startFrom` begins here. It repeats every event, so it follows the dead letters of any log. */
async function startsOver({ stream, recovery }: ClaimRequest): Promise<boolean> {
  const { at, isCommitted } = decodeProgress(stream.offset);
  if (isCommitted) return false;
  return at.kind === 'repair' ? recovery.isStartPlan(at.plan) : at.kind === 'snapshot';
}

/** Throws `OwnershipLostError` if the address has led to another server since the stream was opened. */
async function relationOf(
  { config, stream, server, signal, log }: ClaimRequest,
  saved: OffsetSeed,
): Promise<LogRelation> {
  const seed = { identity: saved.identity, watermark: repairOf(saved.watermark)?.log ?? saved.watermark };
  if ((await server?.relate?.(seed).catch(() => null))?.kind === 'same') return { kind: 'same' };
  const opening = { pipeline: config.name, signal, log };
  const relation = await relationTo(config.source, opening, saved, stream.identity);
  if (relation.kind === 'same' || config.partition !== undefined) return relation;
  const isCurrent =
    relation.kind === 'unrelated'
      ? isSameLog((await config.source.inspect(opening)).identity, stream.identity, 'any')
      : !(await isDiscarded(config.source, opening, { ...stream.offset, identity: stream.identity }));
  if (isCurrent) return relation;
  throw new OwnershipLostError('The database was replaced while this process was starting.');
}

function unlessFenced<T>(result: T | 'fenced'): T {
  if (result === 'fenced')
    throw new OwnershipLostError('A newer owner has claimed the SQL store of this pipeline.');
  return result;
}
