import type { PartitionedSource } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';

/** Of a pipeline whose log has partitions. */
export interface PartitionedConfig extends PipelineConfig {
  readonly partitioned: PartitionedSource;
}
