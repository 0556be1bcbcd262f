/** `strandline/testing`: events, contexts and whole pipelines for tests, in memory or on a test database. */
import './bundle-require.js';

export { testContext, type TestContext, type TestContextOptions } from './testing/context.js';
export { testEvent, type TestEventOptions } from './testing/event.js';
export { memorySource, type MemorySource } from './testing/memory-source.js';
export { runPipeline, type RunOptions, type RunResult } from './testing/run-pipeline.js';
export { testPipeline, type TestPipeline, type TestPipelineOptions } from './testing/test-pipeline.js';
