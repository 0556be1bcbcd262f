import { definePipeline, type OutboxEvent, type Pipeline } from 'strandline';
import type { Stage } from '../benchmarks/stage.js';
import { DRIVERS } from '../databases/drivers.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';
import { HISTORY } from './with-history.js';

/** The generated config, with this handler and retention. */
export function defineRecorder(
  { offsets }: Stage,
  settings: ReaderSettings,
  handle: (event: OutboxEvent) => void = () => undefined,
  retention: number = HISTORY.retention,
): Pipeline {
  return definePipeline({
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings),
    offsets: offsetsFor(offsets),
    ...GENERATED,
    history: { retention },
    log: QUIET,
    handle,
  });
}
