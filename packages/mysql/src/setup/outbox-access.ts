import {
  optional,
  statement,
  UNKNOWN_USER,
  type Choice,
  type OutboxAccess,
} from '@strandline/source-kit/setup';
import { backquoteTable, type MysqlClient } from '@strandline/sql';
import { tableType } from '../catalog/definitions.js';
import { readAccountGrants, readAccountHosts } from '../catalog/privileges.js';
import { accountAmong, type SetupServer } from './needs.js';

/** To write events and read them back, as an ORM does, and to migrate the table. DROP is not among them. */
const PRIVILEGES = ['select', 'insert', 'create', 'alter', 'index'];

const NONE: OutboxAccess = { steps: [], notes: [] };

/**
 * Implements `Database.outboxAccess`. A table has no owner here, and a user with a grant on the whole database needs nothing.
 * For an outbox that exists, the statement is only printed.
 */
export async function readOutboxAccess(
  sql: MysqlClient,
  server: SetupServer,
  { table, create }: Choice,
  application: string | null,
): Promise<OutboxAccess> {
  const exists = (await tableType(sql, table)) !== null;
  if (application === server.user || !(exists || create)) return NONE;
  const granting = (names: readonly string[], account: string): string =>
    `grant ${names.join(', ')} on ${backquoteTable(table)} to ${account};`;
  const hosts = application === null ? [] : await readAccountHosts(sql, application);
  const account = application === null || hosts?.length === 0 ? null : accountAmong(application, hosts);
  const grants = account === null ? null : await readAccountGrants(sql, account);
  const noted = (note: string): OutboxAccess => ({ steps: [], notes: [note] });
  if (account === null || grants === null)
    return exists
      ? NONE
      : noted(
          `If the application's user has no grants on the whole database, let it write to the outbox and migrate it: ${granting(PRIVILEGES, account ?? UNKNOWN_USER)}`,
        );
  const missing = PRIVILEGES.filter((name) => !grants.has(name, table));
  const text = granting(missing, account);
  if (exists)
    return missing.includes('insert') && !grants.hasRoles
      ? noted(`${String(application)} cannot write to the outbox. To let it, run: ${text}`)
      : NONE;
  if (missing.length === 0) return NONE;
  return server.grants.has('create', table) && missing.every((name) => server.grants.mayGrant(name, table))
    ? {
        steps: [optional(statement(text, 'Lets the application write events, and migrate the outbox.'))],
        notes: [],
      }
    : noted(`Once the outbox exists, let the application use it. Have a user with grant option run: ${text}`);
}
