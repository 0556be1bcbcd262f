import {
  advise,
  movedOrCopied,
  pasteable,
  remedyOf,
  strandline,
  StrandlineError,
  type Hazard,
  type Offset,
  type Remedy,
} from '@strandline/core';
import { IdentityGuard, loadProgress, SILENT_LOG, type PipelineConfig } from '@strandline/delivery';
import { checkFirstStart } from '@strandline/recovery';

/** The pipeline's progress in a database that this one has replaced, or was copied from. The remedy is that of a start. */
export interface FormerOffsetView extends Remedy {
  /** Its name in the offset store, such as `orders/shop.3f9a1c0e`. */
  readonly name: string;
  /** The SQL store has come along. Otherwise only the databases' names suggest a move. */
  readonly hasCheckpoint: boolean;
  /** Null without that checkpoint, and if the offset store lacks it. */
  readonly offset: Offset | null;
}

/** Null unless a move has yet to be confirmed, or a copy to be reset. */
export async function findFormerOffset(config: PipelineConfig): Promise<FormerOffsetView | null> {
  const found = await formerOffsetOf(config);
  return found && pasteable(found, config.name);
}

async function formerOffsetOf(config: PipelineConfig): Promise<FormerOffsetView | null> {
  const { environment } = config;
  if (environment === undefined) return null;
  const { former, owner, saved } = await loadProgress(config);
  if (former?.isUnconfirmed === true)
    return {
      name: former.place.name,
      hasCheckpoint: true,
      offset: former.saved,
      ...movedOrCopied(config.name, advise`run ${strandline('verify', '--repair')}, and start the pipeline.`),
    };
  const refusal = owner === null && saved === null ? await refusalOfFirstStart(config) : null;
  const [replaced] = refusal === null ? [] : await environment.formerOffsets();
  if (refusal === null || replaced === undefined) return null;
  return { name: replaced.pipeline.replace(/\/$/, ''), hasCheckpoint: false, offset: null, ...refusal };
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

async function refusalOfFirstStart(config: PipelineConfig): Promise<Remedy | null> {
  try {
    await checkFirstStart(config, SILENT_LOG);
    return null;
  } catch (error) {
    if (error instanceof StrandlineError && !error.transient) return remedyOf(error);
    throw error;
  }
}
