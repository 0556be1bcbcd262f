import type { SourceTuning, TestOutbox } from '@strandline/test-kit';
import { definePipeline, type Handler, type Pipeline, type PipelineOptions } from 'strandline';
import { DatabaseStage } from './stage.js';

export type Settings = Partial<Omit<PipelineOptions, 'name' | 'source' | 'batch' | 'handle'>> & {
  readonly source?: SourceTuning;
};

/** Pipelines of one name on an outbox in any database. Each continues where the last one stopped. */
export class Pipelines extends DatabaseStage<[handle?: Handler, settings?: Settings]> {
  constructor(
    readonly outbox: TestOutbox,
    readonly name = 'app',
  ) {
    super(outbox.url);
  }

  /** By default its handler records each event. */
  define(handle: Handler = this.record, { source = {}, ...settings }: Settings = {}): Pipeline {
    return this.keep(
      definePipeline({
        name: this.name,
        source: this.outbox.source(source),
        ...this.shared,
        ...settings,
        batch: undefined,
        handle,
      }),
    );
  }
}
