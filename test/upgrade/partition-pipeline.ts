// The generator runs these with a release, and the tests with the working tree.
import type { PipelineOptions } from 'strandline';
import type { KafkaPart } from '../kit/src/kafka-part.js';
import type { GoldenDatabase } from './database.js';
import { ConfiguredPipeline } from './configured-pipeline.js';
import type { RawStore } from './raw-stores.js';

/** The pipeline with `deadLetters`, on a topic. */
export class PartitionPipeline extends ConfiguredPipeline {
  readonly #options: { readonly brokers: readonly string[]; readonly topic: string; readonly group: string };

  constructor(db: GoldenDatabase, raw: RawStore, kafka: KafkaPart, topic: string) {
    super(db, 'deadLetters', raw);
    this.#options = { brokers: kafka.brokers, topic, group: kafka.group() };
  }

  protected override stateOptions(): Partial<PipelineOptions> {
    return {
      ...super.stateOptions(),
      source: this.db.library.kafka({ ...this.#options, start: 'earliest' }),
    };
  }
}
