import {
  databaseOf,
  schemaOf,
  type DeadLetterStore,
  type SourceDatabase,
  SOURCE_DEFAULTS,
  type IdentifiedDatabase,
  type OffsetStore,
  type OperationCheckpoints,
  type Source,
  type SourceDefaults,
} from '@strandline/core';
import type { PipelineConfig, SavedElsewhere } from '../config/config.js';
import { overlay } from '../support/overlay.js';
import { withRequestFields } from '../support/request-fields.js';
import { SILENT_LOG } from '../telemetry/logger.js';
import { formerPlace } from './former-place.js';
import { readEvidence, type Witness } from './evidence.js';
import { findFormerOffsets } from './former-offsets.js';
import { listOffsets, type Listing } from './listing.js';
import { OffsetNames } from './offset-names.js';
import { isFromElsewhere } from './same-image.js';
import { ScopeRecord } from './scope-record.js';
import { hasRandomPart, joinName, PLAIN, SEPARATOR } from './scope.js';
import { recordingScope, scopedOffsets } from './scoped-stores.js';

interface Parts extends Pick<PipelineConfig, 'environment'> {
  readonly offsets: OffsetStore;
  readonly source: Source;
  readonly deadLetters: DeadLetterStore | undefined;
}

/**
 * Binds the source and the stores of a pipeline to the database that its URL names. All other code then works as
 * if that were the only environment.
 *
 * @param isStoreImplied the config has no `deadLetters`
 */
export function inEnvironment(pipeline: string, parts: Parts, isStoreImplied: boolean): Parts {
  const { source, deadLetters } = parts;
  const database = databaseOf(source);
  if (database === undefined || deadLetters === undefined) return parts;
  const closed = new AbortController();
  const request = { pipeline, signal: closed.signal, log: SILENT_LOG };
  let identified: Promise<IdentifiedDatabase> | undefined;
  const identify = (): Promise<IdentifiedDatabase> =>
    (identified ??= database.identify(request).catch((error: unknown) => {
      identified = undefined;
      throw error;
    }));
  const checkpoints: OperationCheckpoints | undefined = deadLetters.checkpoints;
  const runningServer = async (): Promise<string | undefined> => database.runningServer?.(request);
  const witness: Witness = { address: database.address, identify, runningServer };
  const record = new ScopeRecord(deadLetters.idLists?.());
  const names = new OffsetNames(pipeline, { offsets: parts.offsets, checkpoints, record, witness });
  const list = (): Promise<Listing> => listOffsets(pipeline, parts.offsets, names, witness);
  const offsets = overlay(scopedOffsets(parts.offsets, names, pipeline, database.address), {
    list: async () => (await list()).here,
    close(): Promise<void> {
      closed.abort();
      return parts.offsets.close();
    },
  });
  const savedElsewhere = async (): Promise<SavedElsewhere | null> => {
    const [saved, scope] = [await offsets.load(pipeline), await names.scope(pipeline)];
    const evidence = saved && (await readEvidence(witness, saved));
    if (evidence === null || !isFromElsewhere(evidence)) return null;
    return {
      name: joinName(pipeline, scope),
      canLeave: record.isAtomic || hasRandomPart(scope),
    };
  };
  const defaults: SourceDefaults = {
    pipeline,
    isStoreImplied,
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
      sharedOffsets: parts.offsets,
      formerOffsets: async () => findFormerOffsets(pipeline, await list(), deadLetters.checkpoints, witness),
      settleName: () => names.settle(),
      hasPlainName: async () => (await names.scope(pipeline)) === PLAIN,
      awaitsSetup: () => names.awaitsSetup(),
      keepPlainName: () => names.keepPlain(),
      pinnedName: async (name) =>
        name.includes(SEPARATOR) ? name : name + SEPARATOR + (await names.scope(name)),
      forgetName: () => {
        names.forget();
      },
      savedElsewhere,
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
