import { requireDuration, type Duration, type Logger } from '@strandline/core';
import {
  PipelineError,
  pruneSchema,
  validated,
  type PipelineConfig,
  type PruneConfig,
  type PruneOptions,
  type PruneStatus,
} from '@strandline/delivery';
import { Pruning, type PruneOutcome, type PruneSurvey } from './pruning.js';

/** Options for one manual round. Omitted ones come from the pipeline's `prune`. */
export interface PruneRequest extends Partial<PruneOptions> {
  /** Counts the rows without deleting them. */
  readonly dryRun?: boolean;
  /** How long to wait for other readers to settle the old rows. Default 10 s. */
  readonly patience?: Duration;
  /** Ends the pruning when it aborts. */
  readonly signal?: AbortSignal;
}

export interface PruneReport {
  /** `elsewhere` means that another process is pruning this outbox. */
  readonly outcome: PruneOutcome;
  readonly figures: PruneStatus;
  /** The rows and partitions that a dry run would delete; otherwise null. */
  readonly survey: PruneSurvey | null;
}

/** The pipelines of an idle outbox reach the end of the log within about two seconds. */
const DEFAULT_WAIT = 10_000;

/** Throws `PIPELINE_CONFIG` for invalid options, and the errors of the source and offset store. */
export async function pruneOnce(
  { dryRun = false, patience = DEFAULT_WAIT, signal, ...options }: PruneRequest,
  config: PipelineConfig,
  stopping: AbortSignal,
  log: Logger,
): Promise<PruneReport> {
  const { name, source, offsets, deadLetters, history } = config;
  if (config.partitioned !== undefined) {
    const problem = `The source ${source.name} does not support pruning.`;
    throw new PipelineError('PIPELINE_CONFIG', problem, "Use the source's own retention settings instead.");
  }
  const pruning = new Pruning({
    pipeline: name,
    source,
    offsets,
    deadLetters,
    history,
    log,
    thorough: true,
    config: merged(config.prune, options),
  });
  const ended = AbortSignal.any([stopping, ...(signal === undefined ? [] : [signal])]);
  const timeout = requireDuration(patience, 'patience');
  if (!dryRun) {
    const outcome = await pruning.round(timeout, ended);
    return { outcome, figures: pruning.status, survey: null };
  }
  const survey = await pruning.survey(timeout, ended);
  const { status } = pruning;
  return { outcome: status.heldBack.length > 0 ? 'heldBack' : 'done', figures: status, survey };
}

function merged(configured: PruneConfig | undefined, options: Partial<PruneOptions>): PruneConfig {
  const remedy =
    'Set how long rows are kept, with prune: { keep } in the config or with keep (--keep) in this request.';
  return validated(pruneSchema, { ...configured, ...options }, 'prune', 'PIPELINE_CONFIG', remedy);
}
