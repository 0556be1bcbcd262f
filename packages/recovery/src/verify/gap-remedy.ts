import {
  advise,
  asSentence,
  databaseOf,
  gapWaysOf,
  movedOrCopied,
  REPAIR_STEPS,
  strandline,
  StrandlineError,
  type Remedy,
} from '@strandline/core';
import { decodeProgress, loadProgress, type PipelineConfig, type SavedProgress } from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { setRemedy } from '../support/add-to-problem.js';
import { loadBaseline, loadOffset, PLACE_AND_REPAIR } from './context.js';

const UNDO_PLACING = advise`Run ${strandline('offsets', 'reset')}, because the pipeline has never run in this database. Then start it, which checks whether the database has moved.`;

/**
 * Leaves the error of a gap with the one remedy that works for this pipeline. It makes the checks of `verify`, so that it never advises
 * a repair which would be refused.
 */
export async function chooseGapRemedy(config: PipelineConfig, error: StrandlineError): Promise<void> {
  const isStoreBehind = error.code === 'PIPELINE_STORE_BEHIND';
  const ways = gapWaysOf(isStoreBehind ? error.cause : error);
  if (ways === undefined) return;
  const progress = await loadProgress(config);
  const { offset, former, behind } = progress;
  if (await isPlacedAfterMove(config, progress)) {
    setRemedy(error, UNDO_PLACING);
    return;
  }
  const repair = await repairSteps(config, progress);
  const hasTable = databaseOf(config.source)?.settings().tables.length !== 0;
  const reread = (offset === null && behind === null ? ways.firstRead : undefined) ?? ways.reread;
  const steps = repair ?? (hasTable ? reread : (ways.withoutTable ?? reread));
  // A repair in a copy would deliver production's events. Only under `defaults` does a reset leave the original's offset alone.
  const isForeign = former?.isUnconfirmed === true || error.code.endsWith('_OFFSET_FOREIGN');
  if (isForeign && config.environment !== undefined) setRemedy(error, movedOrCopied(config.name, steps));
  else if (repair !== REPAIR_STEPS) {
    // Any other way would skip the rest of a start snapshot, or the events that the SQL store has lost.
    const mustReread = isStoreBehind || (offset !== null && decodeProgress(offset).at.kind === 'snapshot');
    const better = repair === null && !mustReread ? ways.withoutHistory : undefined;
    setRemedy(error, better ?? (ways.around ?? asSentence)(steps));
  }
}

/** A database has moved without its SQL store, and `offsets set` has hidden that from the checks of a first start. */
async function isPlacedAfterMove(
  { environment }: PipelineConfig,
  { offset, owner }: SavedProgress,
): Promise<boolean> {
  if (environment === undefined || owner !== null || offset === null || decodeProgress(offset).isCommitted)
    return false;
  return (await environment.formerOffsets()).length > 0;
}

/** Null if the history cannot tell which rows are missing. */
async function repairSteps(config: PipelineConfig, { offset }: SavedProgress): Promise<Remedy | null> {
  const [{ history, name: pipeline, source }, lists] = [config, listsOf(config)];
  if (history === undefined || lists === undefined || databaseOf(source)?.settings().tables.length === 0)
    return null;
  try {
    await loadBaseline({ history: history.store, lists, pipeline });
    if (offset === null) return PLACE_AND_REPAIR;
    await loadOffset({ config: { ...config, history } });
    return REPAIR_STEPS;
  } catch (error) {
    if (error instanceof StrandlineError && error.code === 'VERIFY_UNAVAILABLE') return null;
    throw error;
  }
}
