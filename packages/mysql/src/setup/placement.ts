import type { Choice, TableName } from '@strandline/source-kit/setup';
import { ownDatabaseOf, type MysqlClient } from '@strandline/sql';
import { logsDatabase, readBinlogStatus } from '../catalog/binlog.js';
import { tableType } from '../catalog/definitions.js';
import { findStartTables, hasDatabase, STARTS_TABLE } from '../catalog/own-database.js';
import type { SetupServer } from './needs.js';

export const STORE_PRIVILEGES = ['create', 'select', 'insert', 'update', 'delete'] as const;

/** Where our tables are, or will be. */
export interface Placement {
  /** Our own database; null if the tables are in the application's. */
  readonly own: { readonly name: string; readonly exists: boolean } | null;
  readonly starts: TableName;
  /** Why a new set-up gets no database of its own. */
  readonly note?: string;
}

/**
 * A new set-up gets a database of its own. It is on the same server, and so in the same binlog as an inbox's effects: a
 * failover cannot keep a checkpoint and lose the effects before it. An existing store stays where it is, since pipelines
 * must share one and its dead letters would be left behind.
 */
export async function readPlacement(
  sql: MysqlClient,
  server: SetupServer,
  choice: Choice,
): Promise<Placement> {
  const beside = choice.several === undefined ? choice.table.schema : server.database;
  const name = ownDatabaseOf(server.database === '' ? beside : server.database);
  const { existing, target } = await findStartTables(sql, beside);
  const exists = await hasDatabase(sql, name);
  const hasStore = async (schema: string): Promise<boolean> =>
    (await tableType(sql, { schema, name: 'strandline_letter_owners' })) !== null;
  const own = { own: { name, exists }, starts: existing[0] ?? { schema: name, name: STARTS_TABLE } };
  const shared = { own: null, starts: target };
  if (choice.storeSchema === null) return shared;
  if (await hasStore(name)) return own;
  if (choice.storeSchema !== undefined) {
    const problem = await obstacleTo(sql, server, choice, name);
    const advice =
      "To keep them in the application's database, add deadLetters to the config, with the options { mysql: { url } }.";
    return problem === null
      ? own
      : { ...own, note: `The config has Strandline's tables in ${name}, but ${problem}. ${advice}` };
  }
  if ((await hasStore(server.database)) || (existing.length > 0 && !choice.deadLetters)) return shared;
  const obstacle = await obstacleTo(sql, server, choice, name);
  if (obstacle === null) return own;
  const note = `Strandline's tables will be in the application's database, because ${obstacle}. Exclude strandline_* from schema tools that drop unknown tables.`;
  return { ...shared, note };
}

async function obstacleTo(
  sql: MysqlClient,
  server: SetupServer,
  { role }: Choice,
  name: string,
): Promise<string | null> {
  const { grants, user, database } = server;
  // Without the privilege to ask, the checks after the set-up have the same gap.
  const filters = await readBinlogStatus(sql, server).catch(() => null);
  if (filters !== null && !logsDatabase(filters, name))
    return `the binlog leaves out a database ${name}, which a failover would therefore lose`;
  const mayUse = (schema: string): boolean =>
    STORE_PRIVILEGES.every((privilege) =>
      role === user
        ? grants.has(privilege, { schema, name: '*' })
        : grants.mayGrant(privilege, { schema, name: '*' }),
    );
  // A user who can do neither hands the statements to an administrator anyway.
  return mayUse(database) && !mayUse(name) ? `the user '${user}' may not set up a database ${name}` : null;
}
