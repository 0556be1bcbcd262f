import { requireDuration, type Duration, type Logger } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { pruneSchema, type PruneConfig, type PruneOptions } from '../config/prune.js';
import { validated } from '../config/validation.js';
import { pipelineError } from '../support/errors.js';
import type { PruneFigures } from './figures.js';
import { Pruning, type PruneOutcome, type PruneSurvey } from './pruning.js';

/** One round, by hand. What is left out is as in the pipeline's own `prune`. */
export interface PruneRequest extends Partial<PruneOptions> {
  /** Deletes nothing, and counts what it would. */
  readonly dryRun?: boolean;
  /** Milliseconds to wait for who has not settled what is to go, default 10,000. */
  readonly patience?: Duration;
  readonly signal?: AbortSignal;
}

export interface PruneReport {
  /** `elsewhere`: another pruner of this outbox is at work. */
  readonly outcome: PruneOutcome;
  readonly figures: PruneFigures;
  /** Of a dry run: what would go. */
  readonly survey: PruneSurvey | null;
}

/** An idle outbox's pipelines come to the end of the log within some two seconds. */
const PATIENCE = 10_000;

/** Throws `PIPELINE_CONFIG` for wrong options, and what source and offset store throw. */
export async function pruneOnce(
  { dryRun = false, patience = PATIENCE, signal, ...options }: PruneRequest,
  config: PipelineConfig,
  stopping: AbortSignal,
  log: Logger,
): Promise<PruneReport> {
  const { name, source, offsets, deadLetters, history } = config;
  if (config.partitioned !== undefined) {
    const problem = `The source ${source.name} can't delete rows of its outbox.`;
    throw pipelineError('PIPELINE_CONFIG', problem, 'Its own retention does that.');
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
    return { outcome, figures: pruning.figures, survey: null };
  }
  const survey = await pruning.survey(timeout, ended);
  const { figures } = pruning;
  return { outcome: figures.heldBack.length > 0 ? 'heldBack' : 'done', figures, survey };
}

function merged(configured: PruneConfig | undefined, options: Partial<PruneOptions>): PruneConfig {
  const remedy = 'Say for how long rows are kept: prune: { keep } in definePipeline({ … }), or keep here.';
  return validated(pruneSchema, { ...configured, ...options }, 'prune', 'PIPELINE_CONFIG', remedy);
}
