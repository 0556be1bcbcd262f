import type { AnyPipelineOptions } from '../../src/config/options.js';
import { configure } from '../../src/configure.js';
import { LivePipeline } from '../../src/live-pipeline.js';

/** A pipeline without recovery. */
export function livePipeline(options: AnyPipelineOptions): LivePipeline {
  return new LivePipeline(configure(options));
}
