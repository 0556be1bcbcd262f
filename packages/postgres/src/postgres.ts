import {
  SOURCE_DATABASE,
  type KeyMapping,
  type Source,
  type SourceDatabase,
  type SourceDefaults,
  type StrandlineError,
} from '@strandline/core';
import { anyKeyMapping, commonSettings, sourceOnDemand, tableKeyMappings } from '@strandline/source-kit';
import { OWN_SCHEMA } from '@strandline/sql';
import { impliedStore } from '@strandline/stores/sql';
import {
  endpointOf,
  parsePostgresOptions,
  type OutboxMessages,
  type PostgresConfig,
  type PostgresOptions,
} from './config/config.js';
import { connectError } from './connection/connect-errors.js';
import type { PostgresSource } from './source.js';

/**
 * Creates a source that reads an outbox table, or logical messages, from Postgres logical replication. Throws
 * `PG_CONFIG` for invalid options.
 */
export function postgres(options: PostgresOptions): Source {
  const config = parsePostgresOptions(options);
  const { url = '', connection } = options;
  return sourceOf(config, connection === undefined ? { url } : { connection });
}

function sourceOf(config: PostgresConfig, address: Pick<PostgresOptions, 'url' | 'connection'>): Source {
  const { slot, publication, connection } = config;
  const load = async (defaults?: SourceDefaults): Promise<PostgresSource> =>
    new (await import('./source.js')).PostgresSource({ ...config, defaults });
  const database: SourceDatabase = {
    kind: 'postgres',
    settings: () => ({
      ...commonSettings(config, connection.options),
      url: address.url ?? null,
      hasMessages: config.messages !== null,
      // The table also has the rows that a publication's filter leaves to other pipelines.
      start: config.filtered ? 'now' : config.start,
      slot,
      publication,
      demands: { create: config.create },
    }),
    storeSchema: () => OWN_SCHEMA,
    store: (place) => impliedStore({ postgres: address, ...(place === 'own' && { schema: OWN_SCHEMA }) }),
    identify: async (request) => (await load()).identify(request),
    address: connection.canonicalAddress,
    at: (url) => sourceOf({ ...config, connection: endpointOf(url) }, { url }),
    throwaway: (shared) =>
      sourceOf(
        { ...config, slot: null, publication: shared, start: 'now', create: true, retention: null },
        address,
      ),
  };
  const refusedLogin = (): StrandlineError | null => {
    const { refusal } = connection.connections;
    return refusal === null ? null : connectError(refusal, connection.address);
  };
  const source = { ...sourceOnDemand('postgres', load), keyMapping: keyMappingOf(config), refusedLogin };
  return Object.assign(source, { [SOURCE_DATABASE]: database });
}

/** A source may read tables, logical messages, or both. */
function keyMappingOf(config: PostgresConfig): KeyMapping {
  const { messages } = config;
  return anyKeyMapping([
    ...tableKeyMappings(config),
    ...(messages === null ? [] : [messageKeyMapping(messages)]),
  ]);
}

function messageKeyMapping({ key, prefix }: OutboxMessages): KeyMapping {
  return {
    description: `field ${key} of messages ${prefix}`,
    isComputed: false,
  };
}
