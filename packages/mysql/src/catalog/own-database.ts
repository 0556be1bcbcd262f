import { createHash } from 'node:crypto';
import type { MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { tableType } from './definitions.js';
import { readLogin } from './server.js';
import type { QualifiedName } from './sql-tokens.js';

/** The longest `schema` of the SQL store. */
const NAME_LIMIT = 63;

export const STARTS_TABLE = 'strandline_starts';

/**
 * The database that `init` creates for our tables, where the application's migration tools and dumps do not meet them. A
 * prefix keeps it out of patterns such as `shop_*`.
 */
export function ownDatabaseOf(application: string): string {
  const name = `strandline_${application}`;
  if (name.length <= NAME_LIMIT) return name;
  const hash = createHash('sha256').update(application).digest('hex').slice(0, 8);
  return `${name.slice(0, NAME_LIMIT - hash.length - 1)}_${hash}`;
}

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
