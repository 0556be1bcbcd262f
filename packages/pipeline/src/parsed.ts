/** For the simulation, which composes so many pipelines that validating their options would take a tenth of its time. */
export { configure as parsePipelineOptions, type PipelineConfig } from '@strandline/delivery';
export { pipelineOf } from './api/define-pipeline.js';
export type { Pipeline } from './api/pipeline.js';
