import type { Source, UrlDatabase } from '@strandline/core';
import { anyKeyMapping, sourceOnDemand, tableKeyMappings, TablePattern } from '@strandline/source-kit';
import { foldKey } from './catalog/key-collation.js';
import { parseMysqlOptions, type MysqlConfig, type MysqlSourceOptions } from './config/config.js';
import type { MysqlSource } from './source.js';

/**
 * The outbox tables of a MySQL or MariaDB server, read from its binlog. Throws `MYSQL_CONFIG` for wrong options.
 */
export function mysql(options: MysqlSourceOptions): Source {
  const config = parseMysqlOptions(options);
  const load = async (): Promise<MysqlSource> => new (await import('./source.js')).MysqlSource(config);
  const source = sourceOnDemand('mysql', load);
  const { database: name = '' } = config.connection.settings.options;
  const urlDatabase: UrlDatabase = {
    name,
    foreignTable: foreignTableOf(config, name),
    inspect: async (request) => (await load()).inspectUrlDatabase(request),
    seesOutboxOf: async (saved, signal) => (await load()).seesOutboxOf(saved, signal),
  };
  const fold = options.foldKeys === true ? foldKey : undefined;
  return { ...source, urlDatabase, keyMapping: anyKeyMapping(tableKeyMappings(config, fold)) };
}

/** The table of `outbox` decides alone, because the lock and the offset are named after it. */
function foreignTableOf({ outbox, outboxes }: MysqlConfig, database: string): string | null {
  const tables = (outbox === null ? outboxes : [outbox]).map(({ table }) => table);
  return tables.some((table) => new TablePattern(table, database).matchesSchema(database))
    ? null
    : tables.join(', ');
}
