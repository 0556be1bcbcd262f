/** For the simulation, which composes so many pipelines that validating their options would take a tenth of its time. */
export { configure as parsePipelineOptions } from './api/configure.js';
export { pipelineOf } from './api/define-pipeline.js';
export type { Pipeline } from './api/pipeline.js';
export type { PipelineConfig } from './config/config.js';
