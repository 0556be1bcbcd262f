import {
  databaseOf,
  schemaOf,
  SOURCE_DEFAULTS,
  type DeadLetterStore,
  type OffsetStore,
  type OperationCheckpoints,
  type Source,
  type SourceDatabase,
  type SourceDefaults,
} from '@strandline/core';
import { overlay } from '../support/overlay.js';
import { withRequestFields } from '../support/request-fields.js';
import { SILENT_LOG } from '../telemetry/logger.js';
import { RecordedEnvironment } from './environment.js';
import { EnvironmentRecords } from './record.js';
import { recordingScope, scopedOffsets } from './scoped-stores.js';
import type { Surroundings } from './surroundings.js';

interface Parts {
  readonly offsets: OffsetStore;
  readonly source: Source;
  readonly deadLetters: DeadLetterStore | undefined;
  readonly environment?: RecordedEnvironment;
}

/**
 * Binds the source and the stores of a pipeline to the database that its URL names. All other code then works as
 * if that were the only environment.
 *
 * @param isStoreImplied the config has no `deadLetters`
 */
export function inEnvironment(
  name: string,
  parts: Parts,
  { isStoreImplied, hasStartFrom }: Readonly<Record<'isStoreImplied' | 'hasStartFrom', boolean>>,
): Parts {
  const { source, deadLetters } = parts;
  const database = databaseOf(source);
  if (database === undefined || deadLetters === undefined) return parts;
  const closed = new AbortController();
  const around: Surroundings = {
    name,
    source,
    database,
    offsets: parts.offsets,
    deadLetters,
    records: new EnvironmentRecords(deadLetters),
    isStoreImplied,
    hasOwnStore: isStoreImplied || followsUrl(deadLetters, database),
    startsEarlier: hasStartFrom || database.settings().start === 'snapshot',
    request: { pipeline: name, signal: closed.signal, log: SILENT_LOG },
  };
  const environment = new RecordedEnvironment(around);
  const offsets = overlay(scopedOffsets(around, environment), {
    close(): Promise<void> {
      closed.abort();
      return parts.offsets.close();
    },
  });
  const checkpoints: OperationCheckpoints | undefined = deadLetters.checkpoints;
  const defaults: SourceDefaults = {
    pipeline: name,
    isStoreImplied,
    savedIdentity: async (pipeline) =>
      ((await offsets.load(pipeline)) ?? (await checkpoints?.load(pipeline, 'any server'))?.checkpoint)
        ?.identity ?? null,
  };
  return {
    offsets,
    deadLetters: recordingScope(deadLetters, environment),
    environment,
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
