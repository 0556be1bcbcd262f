import { mismatchOf, type IdentityMismatch, type OffsetSeed, type SourceIdentity } from '@strandline/core';
import {
  nameTaken,
  otherPipelineTables,
  readsTable,
  savedPatterns,
  tableLabel,
  tableMismatch,
  tableNameOf,
  TablePattern,
} from '@strandline/source-kit';
import { backquoteTable, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { readGtidVariable } from '../catalog/binlog.js';
import { listMatching } from '../catalog/definitions.js';
import { isDropped } from '../catalog/outboxes.js';
import { readFacts, type ServerFacts } from '../catalog/server.js';
import { databaseAnchor } from '../catalog/source-tables.js';
import { findTable } from '../catalog/table.js';
import type { MysqlConfig } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { queryRows, withSession, type Connector } from '../connection/connection.js';
import { parseDomains } from '../position/gtids.js';
import { parseLogPosition } from '../position/position.js';
import { isOtherCluster } from './galera.js';
import { uuidsIn } from './shared-gtids.js';

/* The questions about a saved identity that only the server can answer. */

/** See `otherPipelineTables`. Another pipeline's tables are usually hidden from this user, so hidden ones count as still there. */
export function findOtherPipeline(
  sql: MysqlClient,
  saved: SourceIdentity,
  now: SourceIdentity,
): Promise<string | null> {
  const former = withoutAnchor(saved);
  return otherPipelineTables(former, withoutAnchor(now), async () => {
    const { table = '' } = former;
    const patterns = [...savedPatterns(former), ...(table === '' ? [] : [new TablePattern(table, '')])];
    if (patterns.length === 0) return [];
    const listed = await listMatching(
      sql,
      patterns.map(({ like }) => like),
    );
    const labels = listed.map(tableLabel).filter(readsTable(former));
    if (labels.length > 0) return labels;
    for (const pattern of patterns) if (await isHidden(sql, pattern)) labels.push(pattern.text);
    return labels;
  });
}

/**
 * For a config with only `outboxes`; `checkIdentity` compares the table of `outbox`. The code is not that of a gap, because a
 * repair would take the offset from the other pipeline.
 */
export async function refuseOtherPipeline(
  connector: Connector,
  saved: OffsetSeed | null,
  now: SourceIdentity,
): Promise<void> {
  if (
    saved === null ||
    saved.identity['table'] !== now['table'] ||
    saved.identity['outboxes'] === now['outboxes']
  )
    return;
  const tables = await withSession(connector, (sql) => findOtherPipeline(sql, saved.identity, now));
  if (tables !== null) throw new MysqlSourceError('MYSQL_CONFIG', ...nameTaken(tables, saved.watermark));
}

/** Without `outbox`, the field `table` names the connection's database. */
function withoutAnchor(identity: SourceIdentity): SourceIdentity {
  return identity['table']?.endsWith('.*') === true ? { ...identity, table: '' } : identity;
}

/** The server says that a table is missing only to a user who could read it. */
export async function isHidden(sql: MysqlClient, { table, text }: TablePattern): Promise<boolean> {
  const example = table ?? new TablePattern(text.replaceAll('*', 'x'), '').table;
  try {
    if (example !== null) await queryRows(sql, `select 1 from ${backquoteTable(example)} limit 0`);
    return false;
  } catch (error) {
    if (isDropped(error)) return false;
    if (mysqlErrorKind(error) === 'privilege') return true;
    throw error;
  }
}

/**
 * `Source.compareIdentity`.
 *
 * @param sql null to compare the configured names only
 */
export async function compareIdentity(
  sql: MysqlClient | null,
  config: MysqlConfig,
  saved: OffsetSeed,
): Promise<IdentityMismatch | null> {
  const here = sql === null ? configured(config, saved) : await observed(sql, config, saved);
  const mismatch = mismatchOf(saved.identity, { source: 'mysql', ...here });
  return mismatch ?? (sql === null ? null : compareOutboxes(sql, config, saved));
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
  // The record of an environment has no position, and has the GTIDs instead.
  const position = watermark === '' ? null : parseLogPosition(watermark);
  if (facts.server === identity['server'] || facts.server === position?.server) return true;
  const gtids = [position?.gtid ?? '', position?.executed ?? '', identity['gtids'] ?? '']
    .filter((text) => text !== '')
    .join(',');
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
