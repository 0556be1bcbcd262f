// Compiles against 0.6.0, and so must compile against every later release. It is never run.
import { definePipeline, setup } from 'strandline';
import type { LoadHandlers, Pipeline, PipelineOptions } from 'strandline';
import { testPipeline } from 'strandline/testing';

declare const untyped: any;
declare const pipeline: Pipeline;
declare const url: string | undefined;
type Options = Parameters<typeof definePipeline>[0];
declare const base: Pick<Options, 'name' | 'source' | 'offsets' | 'defaults'>;
declare const load: LoadHandlers;

setup(pipeline, { url, reset: undefined });
testPipeline(pipeline, { url });
definePipeline({ ...base, handle: ({ id }) => id, onReplayStart: ({ key }) => key });
definePipeline({ ...base, load, handle: undefined });
definePipeline({ ...base, load, handlers: undefined });
definePipeline({ ...base, load, onReplayStart: undefined });
definePipeline({
  ...base,
  load: () => ({ handle: ({ id }) => id }),
  handlers: undefined,
  onReplayStart: undefined,
});
(options: PipelineOptions) => definePipeline({ ...options, handle: undefined, load });
(options: Options) => options.onReplayStart?.(untyped);
(options: Options): Function | URL => options.handle;
