import { differingFields, type IdentityMismatch, type OffsetSeed } from '@strandline/core';
import { tableLabel, tableMismatch, tableNameOf, TablePattern } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { readGtidVariable } from '../catalog/binlog.js';
import { readFacts, type ServerFacts } from '../catalog/server.js';
import { databaseAnchor } from '../catalog/source-tables.js';
import { findTable } from '../catalog/table.js';
import type { MysqlConfig } from '../config/config.js';
import { parseDomains } from '../position/gtids.js';
import { parseLogPosition } from '../position/position.js';
import { isOtherCluster } from './galera.js';
import { findOtherPipeline } from './other-pipeline.js';
import { uuidsIn } from './shared-gtids.js';

/** @param sql null to compare the configured names only */
export async function compareIdentity(
  sql: MysqlClient | null,
  config: MysqlConfig,
  saved: OffsetSeed,
): Promise<IdentityMismatch | null> {
  const here = sql === null ? configured(config, saved) : await observed(sql, config, saved);
  const fields = differingFields(saved.identity, { source: 'mysql', ...here });
  if (fields.size === 0) return sql === null ? null : compareOutboxes(sql, config, saved);
  const [before, now] = [saved.identity['table'], here['table']].map((label) => label?.split('.')[0]);
  return { differences: [...fields.values()], mayHaveMoved: before === now || !fields.has('table') };
}

async function compareOutboxes(
  sql: MysqlClient,
  config: MysqlConfig,
  saved: OffsetSeed,
): Promise<IdentityMismatch | null> {
  if (config.outbox !== null) return null;
  const { database = '' } = config.connection.settings.options;
  const outboxes = JSON.stringify(config.outboxes.map(({ table }) => new TablePattern(table, database).text));
  return tableMismatch(await findOtherPipeline(sql, saved.identity, { source: 'mysql', outboxes }));
}

function configured({ outbox, connection }: MysqlConfig, saved: OffsetSeed): Record<string, string> {
  const { database = '' } = connection.settings.options;
  const { schema, name } = outbox === null ? databaseAnchor(database) : tableNameOf(outbox);
  const table = tableLabel({ schema: schema ?? database, name });
  // The server may fold the case of names.
  return table.toLowerCase() === saved.identity['table']?.toLowerCase() ? {} : { table };
}

async function observed(
  sql: MysqlClient,
  config: MysqlConfig,
  saved: OffsetSeed,
): Promise<Record<string, string>> {
  const facts = await readFacts(sql);
  const { database = '' } = config.connection.settings.options;
  const { label: table } =
    config.outbox === null ? databaseAnchor(database) : await findTable(sql, config.outbox);
  const server = (await sharesHistory(sql, facts, saved)) ? {} : { server: facts.server };
  return { flavour: facts.flavour, table, ...server };
}

/** Whether this is the offset's server, a node of its cluster, or one that has replicated from it, as a promoted replica has. */
export async function sharesHistory(
  sql: MysqlClient,
  facts: ServerFacts,
  { identity, watermark }: OffsetSeed,
): Promise<boolean> {
  if (identity['source'] !== 'mysql') return false;
  const position = parseLogPosition(watermark);
  if (facts.server === identity['server'] || facts.server === position?.server) return true;
  const gtids = [position?.gtid ?? '', position?.executed ?? ''].filter((text) => text !== '').join(',');
  if (facts.flavour !== identity['flavour']) return false;
  if (facts.galera !== null && 'galera' in identity) return !isOtherCluster(facts.galera, identity);
  if (facts.flavour === 'mysql') {
    const origins = new Set(uuidsIn(await readGtidVariable(sql, 'gtid_executed')));
    return uuidsIn(`${identity['server'] ?? ''},${gtids}`).some((uuid) => origins.has(uuid));
  }
  // Unrelated servers share the default server id, so only transactions from another id show a shared history.
  const replicated = parseDomains(await readGtidVariable(sql, 'gtid_binlog_state')).filter(
    ({ origin }) => origin !== facts.serverId,
  );
  return parseDomains(gtids).some(({ domain, origin }) =>
    replicated.some((gtid) => gtid.domain === domain && gtid.origin === origin),
  );
}
