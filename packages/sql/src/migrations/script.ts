import { backquoteName, backquoteTable, printableSql, quoteName, quoteTable } from '../quote.js';
import type { MigrationPlan } from './plan.js';
import type { MigrationSession, VersionedSchema } from './schema.js';

/** The session that a script is written for, as SQL. */
interface RoleAndNamespace {
  readonly role: string;
  /** Makes another session resolve unqualified names in the same way. */
  readonly selectNamespace: string | null;
}

/**
 * A plan as a script for a privileged user; empty if nothing is pending. It grants the session's role the use of the
 * tables that it creates.
 */
export async function migrationScript(
  session: MigrationSession,
  { dialect, namespace }: VersionedSchema,
  { pending, missingTables }: MigrationPlan,
): Promise<string> {
  if (pending.length === 0) return '';
  const [readRoleAndNamespace, table] =
    dialect === 'postgres' ? [postgresRoleAndNamespace, quoteTable] : [mysqlRoleAndNamespace, backquoteTable];
  const { role, selectNamespace } = await readRoleAndNamespace(session);
  const lines = [
    ...(namespace === null && selectNamespace !== null ? [selectNamespace] : []),
    ...pending.flatMap(({ version, description, statements }) => [
      `-- Migration ${String(version)}: ${description}`,
      ...statements.map((statement) => `${statement};`),
    ]),
    ...missingTables.map(
      (name) => `grant select, insert, update, delete on ${table({ schema: namespace, name })} to ${role};`,
    ),
  ];
  return (dialect === 'postgres' ? lines.map(printableSql) : lines).join('\n');
}

async function postgresRoleAndNamespace(session: MigrationSession): Promise<RoleAndNamespace> {
  const { rows } = await session.run('select current_user as role, current_schemas(false)::text[] as path');
  const { role, path } = rows[0] as { role: string; path: string[] };
  return {
    role: quoteName(role),
    selectNamespace: path.length === 0 ? null : `set search_path to ${path.map(quoteName).join(', ')};`,
  };
}

async function mysqlRoleAndNamespace(session: MigrationSession): Promise<RoleAndNamespace> {
  const { rows } = await session.run('select current_user() as account, database() as name');
  const { account, name } = rows[0] as { account: string; name: string | null };
  const at = account.lastIndexOf('@');
  return {
    role: `${backquoteName(account.slice(0, at))}@${backquoteName(account.slice(at + 1))}`,
    selectNamespace: name === null ? null : `use ${backquoteName(name)};`,
  };
}
