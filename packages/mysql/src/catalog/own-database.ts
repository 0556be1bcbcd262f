import { ownDatabaseOf, type MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { tableType } from './definitions.js';
import { readLogin } from './server.js';
import type { QualifiedName } from './sql-tokens.js';

export const STARTS_TABLE = 'strandline_starts';
/** Of the tables with which pruning exchanges old partitions. */
export const PRUNED_PREFIX = 'strandline_pruned_';

/** False also if this user has no privilege in it. */
export async function hasDatabase(sql: MysqlClient, name: string): Promise<boolean> {
  const query = 'select 1 from information_schema.schemata where schema_name = ?';
  return (await queryRows(sql, query, [name])).length > 0;
}

export interface StartTables {
  /** Every table that may have a pipeline's start record. */
  readonly existing: readonly QualifiedName[];
  /** The table for a new record, which may not exist yet. */
  readonly target: QualifiedName;
}

/**
 * Start records are in our own database if this user sees one. Set-ups without it, and those that are older than it, have
 * them beside the outbox.
 */
export async function findStartTables(sql: MysqlClient, outboxSchema: string): Promise<StartTables> {
  const { database } = await readLogin(sql);
  const beside = { schema: outboxSchema, name: STARTS_TABLE };
  const own = { schema: ownDatabaseOf(database === '' ? outboxSchema : database), name: STARTS_TABLE };
  const existing: QualifiedName[] = [];
  for (const table of [own, beside]) if ((await tableType(sql, table)) !== null) existing.push(table);
  return { existing, target: existing[0] ?? ((await hasDatabase(sql, own.schema)) ? own : beside) };
}
