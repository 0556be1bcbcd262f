import {
  databaseOf,
  StrandlineError,
  variableWith,
  type Logger,
  type OffsetSeed,
  type OperationCheckpoints,
} from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
import { checkpointsOf, type ProgressConfig } from '../checkpoint/progress.js';
import type { Stored } from '../checkpoint/url-database.js';
import type { ConfigFacts } from './facts.js';
import type { Readers } from './judge.js';

export interface ReadContext {
  readonly signal: AbortSignal;
  readonly log: Logger;
}

export function configFacts(config: ProgressConfig): ConfigFacts {
  const { name, offsets, source, environment } = config;
  return {
    pipeline: name,
    offsetStore: offsets.name,
    offsetsVariable: variableWith((value) => isUrlOf(offsets.name, value)),
    isVolatile: offsets.isVolatile === true,
    hasOwnStore: environment?.hasOwnStore === true,
    isStoreImplied: environment?.isStoreImplied === true,
    database: databaseOf(source)?.kind,
  };
}

function isUrlOf(offsetStore: string, value: string): boolean {
  return /^rediss?:/.test(value) && URL.canParse(value) && offsetStore.includes(new URL(value).host);
}

/** The facts about both stores and the URL's database. Commands on one store keep working while the other is down. */
export function storeReaders(config: ProgressConfig, { signal, log }: ReadContext): Readers {
  const { name: pipeline, source, offsets } = config;
  const { urlDatabase } = source;
  const checkpoints: OperationCheckpoints | undefined = checkpointsOf(config);
  const loadOwner = async (): Promise<Stored['owner']> =>
    (await checkpoints?.load(pipeline, 'any server').catch(unknown)) ?? null;
  const elsewhere = async (saved: OffsetSeed | null | undefined): Promise<string | null> => {
    const mismatch =
      saved && (await source.compareIdentity?.({ pipeline, saved, connect: false, signal, log }));
    return mismatch?.mayHaveMoved === false ? mismatch.differences.join('; ') : null;
  };
  return {
    config: () => configFacts(config),
    urlDatabase: () => urlDatabase,
    inUrlDatabase: () =>
      urlDatabase?.inspect({ pipeline, signal }).catch(unavailable) ?? { hasOwnTable: null },
    seemsShared: async () => (await elsewhere((await loadOwner())?.checkpoint)) !== null,
    async stored() {
      const both = Promise.all([offsets.load(pipeline).catch(unknown), loadOwner()]);
      const [saved, owner] = await unlessAborted(both, signal);
      return { saved, owner };
    },
    checkpointElsewhere: async (read) => elsewhere((await read('stored')).owner?.checkpoint),
    offsetElsewhere: async (read) => elsewhere((await read('stored')).saved),
    async replaced() {
      const replaced = await offsets.replaced(pipeline).catch(unknown);
      return replaced === null ? 'never' : (await elsewhere(replaced.offset)) === null ? 'own' : 'elsewhere';
    },
    async seesFormerOutbox(read) {
      const checkpoint = (await read('stored')).owner?.checkpoint;
      return (
        (checkpoint && (await urlDatabase?.seesOutboxOf(checkpoint, signal).catch(unavailable))) ?? false
      );
    },
  };
}

/** Gives the failure of a server as the fact. */
export function unavailable(error: unknown): StrandlineError {
  if (error instanceof StrandlineError) return error as StrandlineError;
  throw error;
}

function unknown(error: unknown): null {
  unavailable(error);
  return null;
}
