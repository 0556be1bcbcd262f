import type { OffsetSeed, SourceIdentity } from '@strandline/core';
import {
  nameTaken,
  otherPipelineTables,
  readsTable,
  savedPatterns,
  tableLabel,
  TablePattern,
} from '@strandline/source-kit';
import { backquoteTable, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { listMatching } from '../catalog/definitions.js';
import { isDropped } from '../catalog/outboxes.js';
import { MysqlSourceError } from '../config/errors.js';
import { queryRows, withSession, type Connector } from '../connection/connection.js';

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
