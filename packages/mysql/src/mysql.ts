import {
  SOURCE_DATABASE,
  type KeyCollation,
  type Source,
  type SourceDatabase,
  type SourceDefaults,
  type StrandlineError,
} from '@strandline/core';
import {
  anyKeyMapping,
  commonSettings,
  sourceOnDemand,
  tableKeyMappings,
  tableNameOf,
  TablePattern,
} from '@strandline/source-kit';
import { ownDatabaseOf } from '@strandline/sql';
import { impliedStore } from '@strandline/stores/sql';
import { foldKey } from './catalog/key-collation.js';
import {
  endpointOf,
  parseMysqlOptions,
  withDefaults,
  type MysqlConfig,
  type MysqlSourceOptions,
} from './config/config.js';
import { connectError } from './connection/connect-errors.js';
import type { MysqlSource } from './source.js';

/**
 * The outbox tables of a MySQL or MariaDB server, read from its binlog. Throws `MYSQL_CONFIG` for wrong options.
 */
export function mysql(options: MysqlSourceOptions): Source {
  const config = parseMysqlOptions(options);
  const { url = '', connection } = options;
  return sourceOf(config, connection === undefined ? { url } : { connection });
}

function sourceOf(config: MysqlConfig, address: Pick<MysqlSourceOptions, 'url' | 'connection'>): Source {
  let collation: KeyCollation | null = null;
  const load = async (defaults?: SourceDefaults): Promise<MysqlSource> =>
    new (await import('./source.js')).MysqlSource(
      defaults === undefined ? config : withDefaults(config, defaults),
      (found) => (collation = found),
    );
  const login = config.connection.settings.options;
  const { database: name = '' } = login;
  const application = name === '' ? ((config.outbox && tableNameOf(config.outbox).schema) ?? '') : name;
  const start = config.start ?? config.firstStart ?? null;
  const database: SourceDatabase = {
    kind: 'mysql',
    settings: () => ({
      ...commonSettings(config, login),
      url: address.url ?? null,
      start,
      foreignTable: foreignTableOf(config, name),
      slot: null,
      publication: null,
      demands: { metadata: config.metadata, undecidedXa: config.undecidedXa, start: config.start },
    }),
    storeSchema: ownDatabaseOf,
    store: (place) =>
      place === 'own'
        ? impliedStore({ mysql: address, schema: ownDatabaseOf(application) })
        : impliedStore({ mysql: address, ...(application !== '' && { schema: application }) }),
    identify: async (request) => (await load()).identify(request),
    address: config.connection.canonicalAddress,
    at: (url) => sourceOf({ ...config, connection: endpointOf(url) }, { url }),
    // `firstStart` would leave a record behind.
    throwaway: () => sourceOf({ ...config, start: 'now', firstStart: undefined, serverId: null }, address),
  };
  const fold = (config.outbox ?? config.outboxes[0])?.foldKeys === true ? foldKey : undefined;
  const keyMapping = { ...anyKeyMapping(tableKeyMappings(config, fold)), collation: () => collation };
  const refusedLogin = (): StrandlineError | null => {
    const { refusal } = config.connection.connections;
    return refusal === null ? null : connectError(refusal, config.connection.address);
  };
  return Object.assign(
    { ...sourceOnDemand('mysql', load), keyMapping, refusedLogin },
    { [SOURCE_DATABASE]: database },
  );
}

/** The table of `outbox` decides alone, because the lock and the offset are named after it. */
function foreignTableOf({ outbox, outboxes }: MysqlConfig, database: string): string | undefined {
  const tables = (outbox === null ? outboxes : [outbox]).map(({ table }) => table);
  return tables.some((table) => new TablePattern(table, database).matchesSchema(database))
    ? undefined
    : tables.join(', ');
}
