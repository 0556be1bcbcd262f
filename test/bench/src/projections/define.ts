import { definePipeline, type Pipeline, type PipelineOptions } from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET, type OffsetsSettings } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';

export interface ProjectionSettings extends ReaderSettings {
  readonly offsets: OffsetsSettings;
}

/** The generated config with a handler that only calls `see`. The owner and the replaying process share it. */
export function defineProjection(
  settings: ProjectionSettings,
  see: (key: number, ordinal: number) => void,
  hooks: Pick<PipelineOptions, 'onReplayStart'> = {},
): Pipeline {
  return definePipeline({
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings),
    offsets: offsetsFor(settings.offsets),
    ...GENERATED,
    ...hooks,
    log: QUIET,
    handle({ key, payloadText }) {
      see(Number(key), ordinalOf(payloadText ?? ''));
    },
  });
}
