import { databaseOf, StrandlineError } from '@strandline/core';
import { bringStoreAlong } from '../checkpoint/store-along.js';
import type { PipelineConfig } from '../config/config.js';
import { recordsOf } from '../support/progress.js';
import type { FormerDatabase } from './facts.js';
import type { Readers } from './judge.js';
import { configFacts } from './read-stores.js';

/**
 * The signs that a pipeline without progress has run before. The caller adds what it knows of the set-up.
 *
 * @param beganEmpty whether another pipeline of the SQL store found the outbox empty at its first start
 */
export function firstStartReaders(
  config: PipelineConfig,
  beganEmpty: (pipeline: string) => Promise<boolean>,
): Readers {
  const { name, source, history, environment } = config;
  return {
    config: () => configFacts(config),
    async hasOtherStore() {
      const store = databaseOf(source)?.store('application');
      try {
        return ((await store?.checkpoints?.load(name).catch(unlessTransient)) ?? null) !== null;
      } finally {
        await store?.close();
      }
    },
    savedElsewhere: () => environment?.savedElsewhere() ?? null,
    hasHistory: async () => ((await history?.store.state(name))?.spans.length ?? 0) > 0,
    async formerDatabases() {
      const found: FormerDatabase[] = [];
      for (const former of (await environment?.formerOffsets().catch(unlessTransient)) ?? []) {
        const neighbours = [];
        for (const { pipeline, runsInBoth } of former.neighbours)
          neighbours.push({ runsInBoth, beganEmpty: await beganEmpty(pipeline) });
        const offsetName = former.pipeline.replace(/\/$/, '');
        const hadNoStore = offsetName === name && recordsOf(former.offset.identity).checkpoint === undefined;
        found.push({
          offsetName,
          storeAlong: hadNoStore
            ? null
            : bringStoreAlong(
                config,
                former.offset.identity,
                former.neighbours.map(({ pipeline }) => pipeline),
              ),
          neighbours,
        });
      }
      return found;
    },
  };
}

/** This user may be denied a look at what belongs to others. */
function unlessTransient(error: unknown): null {
  if (error instanceof StrandlineError && !error.transient) return null;
  throw error;
}
