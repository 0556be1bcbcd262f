import {
  databaseOf,
  schemaOf,
  type DeadLetterStore,
  type SourceDatabase,
  SOURCE_DEFAULTS,
  type DatabaseIdentity,
  type OperationCheckpoints,
  type Source,
  type SourceDefaults,
} from '@strandline/core';
import type { FormerOffset, PipelineConfig } from '../config/config.js';
import { overlay } from '../support/overlay.js';
import { withRequestFields } from '../support/request-fields.js';
import { SILENT_LOG } from '../telemetry/logger.js';
import { formerPlace } from './former-place.js';
import { OffsetNames } from './offset-names.js';
import { recordingScope, scopedOffsets } from './scoped-stores.js';

interface Parts extends Pick<PipelineConfig, 'offsets' | 'environment'> {
  readonly source: Source;
  readonly deadLetters: DeadLetterStore | undefined;
}

/**
 * Binds the source and the stores of a pipeline with `defaults` to the database that its URL names. All other code then works as
 * if that were the only environment.
 *
 * @param isStoreImplied `defaults` has supplied the SQL store
 */
export function inEnvironment(
  pipeline: string,
  parts: Parts,
  isStoreImplied: boolean,
  isGuarded: boolean,
): Parts {
  const { source, deadLetters } = parts;
  const database = databaseOf(source);
  if (database === undefined || deadLetters === undefined) return parts;
  const closed = new AbortController();
  let identity: Promise<DatabaseIdentity> | undefined;
  const identify = (): Promise<DatabaseIdentity> =>
    (identity ??= database
      .identify({ pipeline, signal: closed.signal, log: SILENT_LOG })
      .catch((error: unknown) => {
        identity = undefined;
        throw error;
      }));
  const checkpoints: OperationCheckpoints | undefined = deadLetters.checkpoints;
  const names = new OffsetNames(pipeline, { offsets: parts.offsets, checkpoints, identify });
  const offsets = overlay(scopedOffsets(parts.offsets, names), {
    close(): Promise<void> {
      closed.abort();
      return parts.offsets.close();
    },
  });
  const formerOffsets = async (): Promise<FormerOffset[]> => {
    const here = await identify();
    const found: FormerOffset[] = [];
    for (const one of (await names.list()).elsewhere) {
      const relation = await here.relate(one.offset);
      if (relation === 'other') continue;
      const owners = relation === 'same' ? [] : ((await deadLetters.checkpoints?.list()) ?? []);
      const neighbours = [];
      for (const { pipeline: name, checkpoint } of owners) {
        if (checkpoint === null || (await here.relate(checkpoint)) !== 'same') continue;
        const there = await offsets.load(name + one.pipeline.slice(pipeline.length));
        neighbours.push({
          pipeline: name,
          runsInBoth: there !== null && (await here.relate(there)) === 'former',
        });
      }
      found.push({ ...one, neighbours });
    }
    return found;
  };
  const defaults: SourceDefaults = {
    pipeline,
    isGuarded,
    async sharedOffset() {
      const plain = await parts.offsets.load(pipeline);
      return plain && (await (await identify()).relate(plain)) === 'other' ? plain : null;
    },
    savedIdentity: async (name) =>
      ((await offsets.load(name)) ?? (await checkpoints?.load(name, 'any server'))?.checkpoint)?.identity ??
      null,
  };
  return {
    offsets,
    deadLetters: recordingScope(deadLetters, names),
    environment: {
      isStoreImplied,
      hasOwnStore: isStoreImplied || followsUrl(deadLetters, database),
      formerOffsets,
      formerPlace: (name, checkpoint) => formerPlace(parts.offsets, names, name, checkpoint),
    },
    source: withRequestFields(source, () => ({ [SOURCE_DEFAULTS]: defaults })),
  };
}

/** A store connects only when it is used. Its name has the address and the database. */
function followsUrl(store: DeadLetterStore, database: SourceDatabase): boolean {
  const own = database.store('own');
  return (
    store.name === own.name &&
    (database.kind === 'postgres' || [null, schemaOf(own)].includes(schemaOf(store)))
  );
}
