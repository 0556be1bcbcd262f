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
  resetting,
  StrandlineError,
  type GapKind,
  type GapWays,
  type Offset,
  type Remedy,
} from '@strandline/core';
import {
  decodeProgress,
  loadProgress,
  recordsOf,
  type PipelineConfig,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { setRemedy } from '../support/add-to-problem.js';
import { loadBaseline, loadOffset, PLACE_AND_REPAIR } from './context.js';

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
  const repair = await repairSteps(config, progress);
  const hasTable = databaseOf(config.source)?.settings().tables.length !== 0;
  const reread = (offset === null && behind === null ? ways.firstRead : undefined) ?? ways.reread;
  const steps = repair ?? (hasTable ? reread : (ways.withoutTable ?? reread));
  // The offset is of another database, so this one may be a copy, in which a repair would deliver production's events.
  if (isForeign(error) && config.environment !== undefined) {
    // A replica that logs nothing of its primary looks like another database too, and no answer would correct that.
    const cause = error.code.endsWith('_NOT_LOGGED') ? ways.around?.(advise`answer this.`) : undefined;
    const asked = movedOrCopied(config.name, steps, ways.orElse);
    setRemedy(error, cause === undefined ? asked : joined([cause, asked], '\n'));
  } else if (repair !== REPAIR_STEPS) {
    // In these two cases the table must be read again. Any other remedy would skip the events that the SQL store has
    // lost, or the rest of a start snapshot.
    const mustReread = isStoreBehind || (offset !== null && decodeProgress(offset).at.kind === 'snapshot');
    const better = repair === null && !mustReread ? ways.withoutHistory : undefined;
    setRemedy(error, better ?? (ways.around ?? asSentence)(steps));
  }
}

function isForeign({ code }: StrandlineError): boolean {
  return code.endsWith('_OFFSET_FOREIGN');
}

/**
 * Asks which server this is, if the offset was last saved from another address. A former primary and an outdated copy
 * lack the later commits, just as a replica that was promoted too early does. A repair in either would take the pipeline
 * away from its primary.
 */
function askWhichServer(config: PipelineConfig, error: StrandlineError, progress: SavedProgress): void {
  const address = otherAddress(config, progress.saved);
  if (address === null || isForeign(error)) return;
  setRemedy(
    error,
    question(
      `The offset was last saved from ${address}. Which server is this?`,
      ['this is the former primary, or a replica that lags', "give the process the present primary's URL."],
      ['this server has replaced that one, as in a failover', asAnswer(error)],
      [COPY, config.environment?.separating ?? resetting(config.name)],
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
