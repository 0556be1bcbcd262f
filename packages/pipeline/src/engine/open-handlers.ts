import type { Logger } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';

/** Opens what handlers can't be called without. Throws what they throw; idempotent. */
export async function openHandlers(
  { name: pipeline, handlerParts }: Pick<PipelineConfig, 'name' | 'handlerParts'>,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  await Promise.all(handlerParts.map(async (part) => part.open?.({ pipeline, log, signal })));
}
