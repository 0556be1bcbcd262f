import {
  parsePipelineOptions,
  type BatchPipelineOptions,
  type PipelineConfig,
  type PipelineOptions,
  type ThreadedPipelineOptions,
} from '../config/config.js';
import { PartitionedPipeline } from '../runners/partitioned-runner.js';
import { RunningPipeline, type Pipeline } from './pipeline.js';

/** Composes a pipeline; throws `PIPELINE_CONFIG` for wrong options. */
export function definePipeline(
  options: PipelineOptions | BatchPipelineOptions | ThreadedPipelineOptions,
): Pipeline {
  return pipelineOf(parsePipelineOptions(options));
}

/** A pipeline of options that were validated before. */
export function pipelineOf(config: PipelineConfig): Pipeline {
  const { partitioned } = config;
  return partitioned === undefined
    ? new RunningPipeline(config)
    : new PartitionedPipeline({ ...config, partitioned });
}
