import { StrandlineError, type Hazard, type Offset } from '@strandline/core';
import { IdentityGuard, loadProgress, SILENT_LOG, type PipelineConfig } from '@strandline/delivery';
import { checkFirstStart } from '@strandline/recovery';

/** The pipeline's progress in a database that this one has replaced, or was copied from. */
export interface FormerOffsetView {
  /** Its name in the offset store, such as `orders/shop.3f9a1c0e`. */
  readonly name: string;
  /** The SQL store has come along. Otherwise only the databases' names suggest a move. */
  readonly hasCheckpoint: boolean;
  /** Null without that checkpoint, and if the offset store lacks it. */
  readonly offset: Offset | null;
}

/** Null unless the pipeline has `defaults`, and a move has yet to be confirmed, or a copy to be reset. */
export async function findFormerOffset(config: PipelineConfig): Promise<FormerOffsetView | null> {
  const { environment } = config;
  if (environment === undefined) return null;
  const { former, owner, saved } = await loadProgress(config);
  if (former?.isUnconfirmed === true)
    return { name: former.place.name, hasCheckpoint: true, offset: former.saved };
  if (owner !== null || saved !== null || !(await isRefused(config))) return null;
  const [replaced] = await environment.formerOffsets();
  return replaced ? { name: replaced.pipeline.replace(/\/$/, ''), hasCheckpoint: false, offset: null } : null;
}

/** Set if this may be a physical copy, whose status would show production's offset as its own. It does not wait for the next save. */
export async function findOtherServer(config: PipelineConfig, signal: AbortSignal): Promise<Hazard | null> {
  const [objection = null] = await new IdentityGuard(config, { signal, log: SILENT_LOG }).objections(
    'take over',
    {
      nextOwner: () => null,
      async mayWatch(read) {
        const owner = await read('lastOwner');
        return owner instanceof StrandlineError || owner?.isRecent !== true;
      },
    },
  );
  return objection;
}

async function isRefused(config: PipelineConfig): Promise<boolean> {
  try {
    await checkFirstStart(config, SILENT_LOG);
    return false;
  } catch (error) {
    if (error instanceof StrandlineError && !error.transient) return true;
    throw error;
  }
}
