import { definePipeline, type OutboxEvent, type Pipeline } from 'strandline';
import type { Stage } from '../benchmarks/stage.js';
import { DRIVERS } from '../databases/drivers.js';
import { GENERATED, generatedOptions } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';

/** The generated config, with this handler and retention. */
export function defineRecorder(
  { offsets }: Stage,
  settings: ReaderSettings,
  handle: (event: OutboxEvent) => void = () => undefined,
  retention: number = GENERATED.history.retention,
): Pipeline {
  return definePipeline({
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings),
    offsets: offsetsFor(offsets),
    ...generatedOptions(settings.pipelineUrl),
    history: { ...GENERATED.history, retention },
    log: QUIET,
    handle,
  });
}
