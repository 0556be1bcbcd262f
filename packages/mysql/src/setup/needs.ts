import { SetupError, tablesOf, type Choice, type TableName } from '@strandline/source-kit/setup';
import { mysqlAccount, type MysqlClient } from '@strandline/sql';
import { PURGE_VARIABLES } from '../catalog/binlog.js';
import { readIndexes, readSizes, tableType } from '../catalog/definitions.js';
import { type Grants, readAccountGrants, readAccountHosts, readOwnGrants } from '../catalog/privileges.js';
import {
  factsOf,
  whyUnsupported,
  readLogin,
  readVariables,
  SERVER_VARIABLES,
  type Login,
  type ServerFacts,
  type Settings,
} from '../catalog/server.js';
import { readRdsRetention, readService } from '../catalog/service.js';
import { keepHours, type Service } from '../config/advice.js';

/** The server, and the administrator who runs `init`. */
export interface SetupServer
  extends Pick<ServerFacts, 'flavour' | 'version' | 'gtids'>, Pick<Login, 'database' | 'user'> {
  readonly variables: Settings;
  readonly grants: Grants;
  readonly service: Service | null;
  /** The binlog retention of RDS and Aurora; null if it is not set. Unknown elsewhere, or if it may not be read. */
  readonly keptHours: number | null | 'unknown';
}

/** The current state of the account and the table that a choice needs. */
export interface Needs {
  /** The pipeline's account, such as `'strandline'@'%'`. */
  readonly account: string;
  /** Null if the administrator may not list accounts. */
  readonly hasAccount: boolean | null;
  /** Null if the account does not exist, or the administrator may not see its grants. */
  readonly grants: Grants | null;
  readonly hasTable: boolean;
  /** With pruning: the tables that lack its index. */
  readonly unindexed: readonly (TableName & { readonly bytes: number })[];
}

/** Throws `SETUP_SERVER` for an unsupported version. */
export async function readServer(sql: MysqlClient, target: string): Promise<SetupServer> {
  const variables = await readVariables(sql, [
    ...SERVER_VARIABLES,
    ...PURGE_VARIABLES,
    'group_replication_group_name',
  ]);
  const reported = factsOf(variables);
  // `10.11.6-MariaDB-log` is shown as `10.11.6`.
  const facts = { ...reported, version: /^[\d.]+/.exec(reported.version)?.[0] ?? reported.version };
  const cause = whyUnsupported(facts);
  if (cause !== null)
    throw new SetupError('SETUP_SERVER', `The server at ${target} is ${cause.problem}.`, cause.remedy);
  const { database, user } = await readLogin(sql);
  const service = await readService(sql, target);
  const keptHours =
    keepHours(service, 0) === null ? 'unknown' : await readRdsRetention(sql).catch(() => 'unknown' as const);
  return { ...facts, database, user, variables, service, keptHours, grants: await readOwnGrants(sql, facts) };
}

export async function readNeeds(sql: MysqlClient, server: SetupServer, choice: Choice): Promise<Needs> {
  const { role, table } = choice;
  const hasTable = (await tableType(sql, table)) !== null;
  const unindexed = hasTable ? await readUnindexed(sql, choice) : [];
  const hosts = await readAccountHosts(sql, role);
  const account = accountAmong(role, hosts);
  if (role === server.user) return { account, hasAccount: true, grants: server.grants, hasTable, unindexed };
  const hasAccount = hosts && hosts.length > 0;
  const grants = hasAccount === true ? await readAccountGrants(sql, account) : null;
  return { account, hasAccount, grants, hasTable, unindexed };
}

export function accountAmong(role: string, hosts: readonly string[] | null): string {
  const host = hosts === null || hosts.includes('%') ? '%' : (hosts[0] ?? '%');
  return mysqlAccount(`${role}@${host}`);
}

async function readUnindexed(sql: MysqlClient, choice: Choice): Promise<Needs['unindexed']> {
  const column = choice.prune?.createdAt;
  if (column === undefined) return [];
  const indexes = await readIndexes(sql, tablesOf(choice));
  const tables = tablesOf(choice).filter(
    (_, at) => indexes[at]?.some(({ isBtree, columns }) => isBtree && columns[0] === column) !== true,
  );
  const sizes = await readSizes(sql, tables);
  return tables.map((table, at) => ({ ...table, bytes: sizes[at]?.bytes ?? 0 }));
}
