import type { Logger } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { isGuarded } from '../config/defaults.js';
import { errorWarning } from '../support/warnings.js';

/**
 * A first start creates its slot before it saves an offset. If that save failed, the slot would hold the log for nobody.
 *
 * Without `defaults: '0.7'`, a pipeline that has an offset only gets a warning, because this process may be a standby, which saves none.
 */
export async function requireWritableOffsets(config: PipelineConfig, log: Logger): Promise<void> {
  const [{ offsets }, name] = [config, storedAs(config)];
  try {
    await offsets.checkWritable?.(name);
  } catch (error) {
    if (isGuarded(config) || (await offsets.load(name)) === null) throw error;
    log.warn(errorWarning(error), 'this process cannot save offsets, so it cannot own the pipeline');
  }
}
