import { listTables, tableLabel, type TablePattern } from '@strandline/source-kit';
import { backquoteName, mysqlAccount, mysqlErrorKind, quoteTable, type MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { isDropped, type MatchedTables } from './outboxes.js';
import { readOwnGrants, type Grants } from './privileges.js';
import { readLogin, type ServerVersion } from './server.js';
import type { QualifiedName } from './sql-tokens.js';

/** Tables of `outboxes` that may exist although the catalog does not list them. */
export interface HiddenTables {
  /** A matching database is unreadable, or an entry has no visible table. Otherwise the user only cannot rule them out. */
  readonly isLikely: boolean;
  readonly problem: string;
  /** The GRANT statements after which the user can tell. */
  readonly remedy: string;
}

const SYSTEM_DATABASES: ReadonlySet<string> = new Set([
  'information_schema',
  'mysql',
  'performance_schema',
  'sys',
]);

/** Stands for a wildcard, in the name of a table that only a grant on the whole pattern covers. */
const ANY_NAME = 'zq7x';

/**
 * Null if the user can see every table that matches. information_schema omits the tables on which a user has no
 * privilege, but a query tells the cases apart: the server reports a missing table only to a user who may read it.
 */
export async function findHiddenTables(
  sql: MysqlClient,
  server: ServerVersion,
  { set, present }: MatchedTables,
): Promise<HiddenTables | null> {
  const visible = new Set(present.map(({ table }) => table.label));
  const grants = await readOwnGrants(sql, server);
  const databases = await listDatabases(sql, grants);
  const seesAllDatabases = grants.has('SHOW DATABASES');
  const unmatched = set.unmatched(present.map(({ table }) => table));
  const denied: QualifiedName[] = [];
  const open: TablePattern[] = [];
  let isLikely = false;
  for (const { pattern } of set.entries) {
    const { schema, name } = pattern.like;
    const before = denied.length + open.length;
    const known = hasWildcard(schema)
      ? databases.filter((one) => pattern.matchesSchema(one))
      : [exampleOf(schema)];
    for (const database of known) {
      const table = { schema: database, name: exampleOf(name) };
      if (visible.has(tableLabel(table)) || (await mayRead(sql, table))) continue;
      denied.push({ schema: database, name: exampleOf(name, '*') });
      isLikely ||= !hasWildcard(name);
    }
    const anyTable = { schema: exampleOf(schema), name: exampleOf(name) };
    if (hasWildcard(schema) && !seesAllDatabases && !(await mayRead(sql, anyTable))) open.push(pattern);
    isLikely ||= denied.length + open.length > before && unmatched.includes(pattern);
  }
  if (denied.length + open.length === 0) return null;
  const names = listTables([...denied.map(tableLabel), ...open.map(({ text }) => text)]);
  return {
    isLikely,
    problem: `This user's grants do not cover ${names}, and the server hides the tables that a user may not read.`,
    remedy: await grantsFor(sql, grants, denied, open),
  };
}

async function mayRead(sql: MysqlClient, table: QualifiedName): Promise<boolean> {
  try {
    await sql.run(`select 1 from ${quoteTable(table)} limit 0`);
    return true;
  } catch (error) {
    if (isDropped(error)) return true;
    if (mysqlErrorKind(error) === 'privilege') return false;
    throw error;
  }
}

/** The databases that the user can see, and those that a partial revoke takes out of a global grant. */
async function listDatabases(sql: MysqlClient, grants: Grants): Promise<readonly string[]> {
  const listed = await queryRows(sql, 'select schema_name as name from information_schema.schemata');
  const names = new Set([...listed.map(({ name }) => name ?? ''), ...grants.revokedDatabases]);
  return [...names].filter((name) => !SYSTEM_DATABASES.has(name));
}

/** With partial_revokes, the server takes the database name of a grant literally. */
async function grantsFor(
  sql: MysqlClient,
  grants: Grants,
  denied: readonly QualifiedName[],
  open: readonly TablePattern[],
): Promise<string> {
  const { user, host } = await readLogin(sql);
  const account = mysqlAccount(`${user}@${host}`);
  const select = (target: string): string => `grant select on ${target} to ${account};`;
  const statements = [
    ...denied.map(({ schema }) => select(grants.databaseTarget(schema))),
    ...open.map(({ like }) => {
      if (grants.hasLiteralNames) return `grant show databases on *.* to ${account};`;
      const pattern = like.schema.replaceAll(/!(.)/g, (_, next: string) =>
        next === '!' ? next : `\\${next}`,
      );
      return select(`${backquoteName(pattern)}.*`);
    }),
  ];
  return [...new Set(statements)].join(' ');
}

function hasWildcard(like: string): boolean {
  return like.replaceAll(/!./g, '').includes('%');
}

/** A name that matches a LIKE pattern whose escape character is `!`. */
function exampleOf(like: string, wildcard = ANY_NAME): string {
  return like.replaceAll(/!(.)|%/g, (_, escaped: string | undefined) => escaped ?? wildcard);
}
