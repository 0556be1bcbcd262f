import type { InboxNeeds } from '@strandline/core';
import {
  backquoteTable,
  DATABASE_PLACE,
  mysqlAccount,
  ownDatabaseOf,
  quoteName,
  quoteTable,
  type DatabaseKind,
} from '@strandline/sql';
import { PRIVILEGES } from '../common/diagnose.js';
import { deleteRecordsOf } from '../common/resources.js';
import { MYSQL_TABLE } from './mysql-table.js';
import type { TableName } from '../common/options.js';
import { POSTGRES_TABLE } from './postgres-table.js';
import type { InboxTable } from '../common/table.js';

/** The client's place, default schema and user. */
const SESSION = {
  postgres: `SELECT ${DATABASE_PLACE.postgres} AS a, coalesce(current_schema(), 'public')::text AS b, quote_ident(current_user) AS c`,
  mysql: `SELECT ${DATABASE_PLACE.mysql} AS a, DATABASE() AS b, CURRENT_USER() AS c`,
};

/** @param user quoted */
export function inboxGrants(kind: DatabaseKind, table: TableName, user: string): string[] {
  const privileges = PRIVILEGES.join(', ').toUpperCase();
  if (kind === 'mysql') return [`GRANT ${privileges} ON ${backquoteTable(table)} TO ${user}`];
  return [
    `GRANT USAGE ON SCHEMA ${quoteName(table.schema ?? '')} TO ${user}`,
    `GRANT ${privileges} ON ${quoteTable(table)} TO ${user}`,
  ];
}

/**
 * How an administrator creates the table for other users.
 *
 * @param users quoted, with commas between them
 */
export function inboxStatements(kind: DatabaseKind, table: TableName, users: string): string[] {
  return [
    ...(kind === 'mysql' ? MYSQL_TABLE : POSTGRES_TABLE).ddl(table),
    ...inboxGrants(kind, table, users),
  ];
}

/** The statement with which an administrator deletes a pipeline's rows, whichever environment wrote them. */
export function inboxReset(kind: DatabaseKind, table: TableName, pipeline: string): string {
  const dialect = kind === 'mysql' ? MYSQL_TABLE : POSTGRES_TABLE;
  return deleteRecordsOf(dialect, dialect.quote(table), pipeline);
}

/**
 * Whether the table is in the database at this place. On MySQL, its name can lead to another database than the client's, and
 * Strandline's own database counts as a part of the application's.
 */
export async function isInPlace(table: InboxTable, place: string | undefined): Promise<boolean> {
  if (place === undefined) return false;
  const session = await sessionOf(table);
  if (session.kind === 'postgres') return session.place === place;
  const server = `${session.place.split(' ', 3).join(' ')} `;
  const database = place.slice(server.length);
  return (
    place.startsWith(server) &&
    [database, ownDatabaseOf(database)].includes(table.table.schema ?? session.schema)
  );
}

/** The user is quoted. */
export async function sessionOf(
  table: InboxTable,
): Promise<{ kind: DatabaseKind; place: string; schema: string; user: string }> {
  const kind = table.dialect === MYSQL_TABLE ? 'mysql' : 'postgres';
  const [[place = '', schema = '', login = ''] = []] = await table.sql(SESSION[kind]);
  const user = kind === 'mysql' ? mysqlAccount(login) : login;
  return { kind, place, schema, user };
}

/** Changes nothing. A table with a wrong definition is left to `doctor`. */
export async function inboxNeeds(table: InboxTable, create: boolean): Promise<InboxNeeds> {
  const { kind, place, schema, user } = await sessionOf(table);
  const { state } = await table.inspect(create);
  return {
    place,
    statements: [
      ...table.placement.before,
      ...inboxStatements(kind, { ...table.table, schema: table.table.schema ?? schema }, user),
    ],
    areNeeded:
      state.kind === 'missing'
        ? !create || state.mayCreate !== 'yes'
        : state.kind === 'present' && state.lacking.length > 0,
  };
}
