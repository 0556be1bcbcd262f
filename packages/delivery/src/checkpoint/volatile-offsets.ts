import type { OpenRequest } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { saveMove } from './move.js';
import { checkpointsOf } from './progress.js';

/**
 * Offsets in memory and `start: 'snapshot'` are how a process fills a cache of its own: each start needs all rows. The SQL store's
 * checkpoint is then that of an earlier process, and not a copy of a lost offset, so the pipeline is reset as by an operator.
 * With any other `start` the checkpoint applies, because starting anew would skip events.
 */
export async function resetForSnapshot(
  config: PipelineConfig,
  request: Pick<OpenRequest, 'pipeline' | 'signal' | 'log'>,
): Promise<void> {
  const { offsets, source } = config;
  const name = storedAs(config);
  if (offsets.isVolatile !== true || source.repeatsSnapshot === undefined) return;
  if ((await offsets.load(name)) !== null || (await offsets.replaced(name)) !== null) return;
  if (((await checkpointsOf(config)?.load(name)) ?? null) === null) return;
  if (await source.repeatsSnapshot(request)) await saveMove(config, null, null);
}
