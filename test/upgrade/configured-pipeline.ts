// The generator runs these with a release, and the tests with the working tree.
import type { Offset } from '@strandline/core';
import type { DeadLetterStore, Pipeline, PipelineOptions } from 'strandline';
import type { GoldenDatabase } from './database.js';
import { EnvironmentPipeline } from './environment-pipeline.js';
import type { Config } from './fixtures.js';
import type { RawStore } from './raw-stores.js';
import { RecoveryPipeline } from './recovery-pipeline.js';

/** A key and a payload that neither a JavaScript number nor Latin-1 can hold, in the form in which MySQL returns it. */
export const DELICATE = { key: 'Łódź', payload: '{"city": "Łódź 😀", "account": 9007199254740993}' } as const;

export function hasDefaults(config: Config): config is '0.6' | '0.7' {
  return config === '0.6' || config === '0.7';
}

/** The same pipeline with any config, and with its offsets in Redis or files. Those in memory are exempt from the checks for copies. */
export class ConfiguredPipeline extends RecoveryPipeline {
  readonly #base: RecoveryPipeline;

  constructor(
    db: GoldenDatabase,
    readonly config: Config,
    readonly raw: RawStore,
  ) {
    super(db);
    this.#base = new (hasDefaults(config) ? EnvironmentPipeline : RecoveryPipeline)(db);
  }

  protected override stateOptions(): Partial<PipelineOptions> {
    const { config } = this;
    return {
      offsets: this.raw.open(),
      // The upgrade removes '0.6'.
      ...(config === '0.7' && { defaults: config }),
      ...(config === 'deadLetters' && { deadLetters: this.store() }),
    };
  }

  override store(): DeadLetterStore {
    return this.#base.store();
  }

  override source(key?: string): Pipeline['source'] {
    return this.#base.source(key);
  }

  /** By their stored names. */
  async offsets(): Promise<Record<string, Offset>> {
    const store = this.raw.open();
    try {
      return Object.fromEntries((await store.list()).map(({ pipeline, offset }) => [pipeline, offset]));
    } finally {
      await store.close();
    }
  }
}
