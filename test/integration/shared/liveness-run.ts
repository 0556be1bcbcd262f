import { MemoryHistory, ScriptedHandler, TestLog, type HandlerBehaviour } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, type Pipeline, type PipelineOptions, type Source } from 'strandline';

export const FAST_RECONNECT = { reconnect: { initialDelay: 20, maxDelay: 200 } };

interface Setup extends Partial<Pick<PipelineOptions, 'offsets' | 'deadLetters' | 'window'>> {
  readonly behaviour?: HandlerBehaviour;
}

interface Run extends AsyncDisposable {
  readonly pipeline: Pipeline;
  readonly handler: ScriptedHandler;
  readonly history: MemoryHistory;
  readonly log: TestLog;
}

/** Starts a pipeline named `alive` with a scripted handler. */
export async function startRun(source: Source, { behaviour = {}, ...options }: Setup = {}): Promise<Run> {
  const history = new MemoryHistory();
  const handler = new ScriptedHandler(history.record, behaviour);
  const log = new TestLog();
  const pipeline = definePipeline({
    name: 'alive',
    source,
    offsets: memoryOffsets(),
    drainTimeout: 2_000,
    log,
    ...options,
    handle: handler.handle,
  });
  await pipeline.start();
  return { history, handler, pipeline, log, [Symbol.asyncDispose]: () => pipeline.stop() };
}

export const reconnects = (pipeline: Pipeline): number => pipeline.status().source?.reconnects ?? 0;
