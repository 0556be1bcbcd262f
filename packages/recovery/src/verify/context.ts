import {
  KEEP_HISTORY,
  advise,
  asSentence,
  strandline,
  type DeadLetterStore,
  type IdListStore,
  type Logger,
  type Offset,
  type OffsetStore,
  type RemedyLike,
} from '@strandline/core';
import {
  decodeProgress,
  inLog,
  loadProgress,
  PipelineError,
  recordsOf,
  requireProgress,
  type CompleteHistory,
  type CompleteOutbox,
  type CompleteRecovery,
  type CompleteSource,
  type HistoryConfig,
  type PipelineConfig,
  type Progress,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { awaitsFirstSession, readIfPresent } from '../ledger/starting-line.js';
import { baselineLists, type BaselineList } from '../repair/baseline.js';
import type { LogGap } from './report.js';

/** Everything that a comparison reads. It is also the request for the source's readers. */
export interface VerifyContext {
  readonly config: PipelineConfig & { readonly history: HistoryConfig };
  readonly pipeline: string;
  readonly signal: AbortSignal;
  readonly log: Logger;
  readonly source: CompleteSource;
  readonly offsets: OffsetStore;
  readonly history: CompleteHistory;
  readonly deadLetters: DeadLetterStore;
  readonly lists: IdListStore;
  readonly recovery: CompleteRecovery;
  /** The caller closes it. */
  readonly outbox: CompleteOutbox;
  /** Called with the number of rows and history entries that a comparison has read so far. */
  readonly onRead?: (count: number) => void;
  /** Delivery is waiting for the comparison, which may therefore skip the rows that a horizon covers. See `horizon.ts`. */
  readonly isUrgent?: boolean;
  /** The repair of a lost SQL store, which needs no history, checkpoint or baseline. See `first-start/lost-store.ts`. */
  readonly isStoreLost?: boolean;
  /** Set if the table has shown that the log does not continue the offset, although the source accepts it. */
  readonly refuted?: LogGap | null;
}

/** The steps for a pipeline that has a history, and no offset. The repair finds the rows that the new offset has passed over. */
export const PLACE_AND_REPAIR = advise`run ${strandline('offsets', 'set', 'now')} and then ${strandline('verify', '--repair')}, which delivers the missing rows that the table still has, and start the pipeline.`;

/** Throws `VERIFY_UNAVAILABLE` for a pipeline without history or without an outbox table. */
export async function openContext(
  config: PipelineConfig,
  signal: AbortSignal,
  log: Logger,
): Promise<VerifyContext> {
  const { name: pipeline, source, offsets, deadLetters } = config;
  const noTable = (): Error =>
    unavailable(
      'its source has no outbox table',
      'verify needs a Postgres, MySQL or MariaDB source with outbox: { … }.',
    );
  if (source.given.outbox === undefined || source.recovery === undefined) throw noTable();
  const [{ history }, lists] = [config, listsOf(config)];
  if (history === undefined || deadLetters === undefined || lists === undefined)
    throw unavailable('it keeps no history of what was delivered', KEEP_HISTORY);
  const request = { pipeline, signal, log };
  const recovery = await source.recovery(request);
  const outbox = await source.outbox(request);
  if (outbox === null) throw noTable();
  return {
    ...request,
    config: { ...config, history },
    source,
    offsets,
    history: history.store,
    deadLetters,
    lists,
    recovery,
    outbox,
  };
}

export interface LockedContext extends VerifyContext {
  /** Throws a transient error if another process may be repairing by now. */
  readonly confirmLock: () => Promise<void>;
}

/**
 * Runs `work` under the source's repair lock. Two processes that planned a repair at once would replace each other's
 * slot.
 */
export async function withRepairLock<T>(
  context: VerifyContext,
  work: (locked: LockedContext) => Promise<T>,
): Promise<T> {
  const lock = await context.recovery.lock();
  const confirmLock = async (): Promise<void> => {
    if (!(await lock.isHeld()))
      throw new PipelineError(
        'VERIFY_UNAVAILABLE',
        'The connection that held the lock of the repair was closed. Nothing was delivered.',
        'Repair again.',
        { transient: true },
      );
  };
  try {
    return await work({ ...context, confirmLock });
  } finally {
    await lock.release();
  }
}

/**
 * The offset at which a start would resume. That can be the checkpoint, so `saved` has the offset as the offset store
 * has it.
 */
export type CheckedOffset = Offset &
  Pick<SavedProgress, 'saved' | 'behind'> & {
    readonly progress: Progress;
    /** An operator has set it before the database moved here. Until the move is confirmed, none can be set. */
    readonly wasSetBeforeMove?: boolean;
  };

/**
 * Loads the offset at which a start would resume. Throws `VERIFY_UNAVAILABLE` if there is none, or if the history may
 * lack events that the offset has passed.
 */
export async function loadOffset({
  config,
  isStoreLost,
}: Pick<VerifyContext, 'config' | 'isStoreLost'>): Promise<CheckedOffset> {
  const { saved, owner, offset, behind } =
    isStoreLost === true ? await withoutStore(config) : await requireProgress(config);
  if (offset === null)
    throw unavailable(
      'it has no offset',
      (await config.history.store.state(config.name)) === null ? 'Start it.' : asSentence(PLACE_AND_REPAIR),
    );
  const progress = decodeProgress(offset);
  if (progress.at.kind === 'snapshot')
    throw unavailable('its start snapshot is not finished', 'Let it finish.');
  // The checkpoint must have `historyMark` too. A claim puts the mark into the offset before the history is opened, so
  // only the owner's first checkpoint shows that it really was.
  const records = behind === null ? [offset, owner?.checkpoint ?? offset] : [offset];
  if (progress.isCommitted && records.some(({ identity }) => recordsOf(identity).historyMark === undefined))
    throw unavailable(
      'its last owner did not record history',
      'Start the pipeline with this release; rows committed after that can be verified.',
    );
  const wasSetBeforeMove =
    !progress.isCommitted && (await config.environment?.look())?.doubt?.kind === 'moved';
  return { ...offset, progress, saved, behind, ...(wasSetBeforeMove && { wasSetBeforeMove }) };
}

export function isInSnapshot(offset: Offset | null): boolean {
  return offset !== null && decodeProgress(offset).at.kind === 'snapshot';
}

/** The settled ranges may have had dead letters, and the plan of a repair is gone, so only the offset's place in the log counts. */
async function withoutStore(config: PipelineConfig): Promise<SavedProgress> {
  const progress = await loadProgress(config);
  if (progress.offset === null) throw unavailable('it has no offset', asSentence(PLACE_AND_REPAIR));
  return { ...progress, offset: { ...inLog(progress.offset), completed: [], revision: 0 }, behind: null };
}

/** The lists of rows that are not judged. Throws `VERIFY_UNAVAILABLE` unless they are complete. */
export async function loadBaseline({
  history,
  lists,
  pipeline,
  isStoreLost,
}: Pick<VerifyContext, 'history' | 'lists' | 'pipeline' | 'isStoreLost'>): Promise<readonly BaselineList[]> {
  if (isStoreLost === true) return [];
  if ((await history.state(pipeline)) === null && !awaitsFirstSession(await readIfPresent(lists, pipeline)))
    throw unavailable(
      'it has not run with history yet',
      'Start it; rows committed after that can be verified.',
    );
  const baseline = await baselineLists(lists, pipeline);
  if (baseline.length > 0 && baseline.every(({ takenAt }) => takenAt !== null)) return baseline;
  throw unavailable(
    'it has not finished recording the rows that predate its history',
    'Let it run; it logs a warning if it cannot read the table.',
  );
}

export function unavailable(reason: string, remedy: RemedyLike): Error {
  return new PipelineError('VERIFY_UNAVAILABLE', `Cannot verify this pipeline: ${reason}.`, remedy);
}
