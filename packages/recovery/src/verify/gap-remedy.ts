import {
  advise,
  asAnswer,
  asSentence,
  COPY,
  databaseOf,
  gapWaysOf,
  joined,
  movedOrCopied,
  question,
  REPAIR_STEPS,
  strandline,
  StrandlineError,
  type GapKind,
  type GapWays,
  type Offset,
  type Remedy,
} from '@strandline/core';
import {
  configFacts,
  decodeProgress,
  loadProgress,
  recordsOf,
  separatingCopy,
  type PipelineConfig,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { setRemedy } from '../support/add-to-problem.js';
import { loadBaseline, loadOffset, PLACE_AND_REPAIR } from './context.js';

const UNDO_PLACING = advise`Run ${strandline('offsets', 'reset')}, because the pipeline has never run in this database. Then start it, which checks whether the database has moved.`;

/**
 * Replaces the remedy in the error of a gap with the one that works for this pipeline. The source cannot choose it,
 * because it does not know whether the history allows a repair. This makes the same checks as `verify`, so that it
 * never advises a repair which would be refused.
 */
export async function chooseGapRemedy(
  config: PipelineConfig,
  error: StrandlineError,
  kind: GapKind | null,
): Promise<void> {
  const ways = gapWaysOf(error.code === 'PIPELINE_STORE_BEHIND' ? error.cause : error);
  if (ways === undefined && kind !== 'unusable') return;
  const progress = await loadProgress(config);
  if (ways !== undefined) await chooseAmong(ways, config, error, progress);
  if (kind === 'unusable') askWhichServer(config, error, progress);
}

async function chooseAmong(
  ways: GapWays,
  config: PipelineConfig,
  error: StrandlineError,
  progress: SavedProgress,
): Promise<void> {
  const isStoreBehind = error.code === 'PIPELINE_STORE_BEHIND';
  const { offset, behind } = progress;
  if (await isPlacedAfterMove(config, progress)) {
    setRemedy(error, UNDO_PLACING);
    return;
  }
  const repair = await repairSteps(config, progress);
  const hasTable = databaseOf(config.source)?.settings().tables.length !== 0;
  const reread = (offset === null && behind === null ? ways.firstRead : undefined) ?? ways.reread;
  const steps = repair ?? (hasTable ? reread : (ways.withoutTable ?? reread));
  // The offset is of another database, so this one may be a copy, in which a repair would deliver production's events.
  if (isForeign(progress, error) && config.environment !== undefined) {
    // A replica that logs nothing of its primary looks like another database too, and no answer would correct that.
    const cause = error.code.endsWith('_NOT_LOGGED') ? ways.around?.(advise`answer this.`) : undefined;
    const asked = movedOrCopied(config.name, steps, undefined, ways.orElse);
    setRemedy(error, cause === undefined ? asked : joined([cause, asked], '\n'));
  } else if (repair !== REPAIR_STEPS) {
    // In these two cases the table must be read again. Any other remedy would skip the events that the SQL store has
    // lost, or the rest of a start snapshot.
    const mustReread = isStoreBehind || (offset !== null && decodeProgress(offset).at.kind === 'snapshot');
    const better = repair === null && !mustReread ? ways.withoutHistory : undefined;
    setRemedy(error, better ?? (ways.around ?? asSentence)(steps));
  }
}

function isForeign({ former }: SavedProgress, { code }: StrandlineError): boolean {
  return former?.isUnconfirmed === true || code.endsWith('_OFFSET_FOREIGN');
}

/**
 * Asks which server this is, if the offset was last saved from another address. A former primary and an outdated copy
 * lack the later commits, just as a replica that was promoted too early does. A repair in either would take the pipeline
 * away from its primary.
 */
function askWhichServer(config: PipelineConfig, error: StrandlineError, progress: SavedProgress): void {
  const address = otherAddress(config, progress.saved);
  if (address === null || isForeign(progress, error)) return;
  setRemedy(
    error,
    question(
      `The offset was last saved from ${address}. Which server is this?`,
      ['this is the former primary, or a replica that lags', "give the process the present primary's URL."],
      ['this server has replaced that one, as in a failover', asAnswer(error)],
      [COPY, separatingCopy(configFacts(config))],
    ),
  );
}

/** Null if the offset was saved from the config's address, or from an unknown one. */
export function otherAddress(
  { source }: Pick<PipelineConfig, 'source'>,
  saved: Offset | null,
): string | null {
  const [own, { ownerAddress }] = [databaseOf(source)?.address, recordsOf(saved?.identity ?? {})];
  return own === undefined || ownerAddress === undefined || ownerAddress === own ? null : ownerAddress;
}

/**
 * Whether the database seems to have moved without its SQL store, after which an operator has run `offsets set`. That
 * offset hides the move, because the checks of a first start do not run for a pipeline that has one.
 */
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
