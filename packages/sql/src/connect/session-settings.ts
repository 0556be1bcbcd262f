/*
 * What each session of ours depends on. An administrator can change the defaults of all of these: with global variables and
 * init_connect, or with ALTER ROLE and ALTER DATABASE. Never send them on a connection of the application.
 *
 * A default of read-only transactions stays in force, because it is meant to stop writers, and does so with an error.
 */
import type pg from 'pg';
import { NO_MYSQL_TIME_LIMITS } from './mysql-limits.js';

const MYSQL_VARIABLES = {
  time_zone: "'+00:00'",
  sql_mode: "'NO_BACKSLASH_ESCAPES'",
  // Some errors are told apart by their text.
  lc_messages: "'en_US'",
  autocommit: '1',
  // A commit could begin the next transaction, or close the connection.
  completion_type: "'NO_CHAIN'",
  // The first would cut a result short without an error, and the next two refuse statements.
  sql_select_limit: '18446744073709551615',
  sql_big_selects: '1',
  sql_safe_updates: '0',
  // `id is null` would find the row that was inserted last.
  sql_auto_is_null: '0',
  sql_quote_show_create: '1',
  // Pruning must not delete a row to which another refers, and the store relies on its unique indexes.
  foreign_key_checks: '1',
  unique_checks: '1',
};

/** The servers' own defaults. Character tables are read with a recursive query, which MariaDB would end early without an error. */
const RECURSION = '/*!80003 , cte_max_recursion_depth = 1000 */ /*M! , max_recursive_iterations = 1000 */';

/**
 * The first statements on a connection to MySQL or MariaDB. The character set of the login is not enough: init_connect runs
 * later, and mysql2 then encodes statements in the set that the server reports, dropping the bits that do not fit.
 *
 * @param own further assignments, which override the common ones
 */
export function mysqlSession(...own: readonly string[]): readonly string[] {
  const variables = [...Object.entries(MYSQL_VARIABLES).map(([name, value]) => `${name} = ${value}`), ...own];
  return [
    `set names utf8mb4 collate utf8mb4_general_ci, ${variables.join(', ')} ${RECURSION} ${NO_MYSQL_TIME_LIMITS}`,
    // One statement then reads one snapshot of committed rows, and takes no gap locks, which would block the inserts of others.
    'set session transaction isolation level read committed',
  ];
}

/** How Postgres prints values. A row must have the same key in a snapshot and in the stream. pg itself asks for UTF8 at the login. */
export const POSTGRES_FORMATS = {
  datestyle: 'ISO,YMD',
  intervalstyle: 'postgres',
  timezone: 'UTC',
  extra_float_digits: '1',
  bytea_output: 'hex',
  lc_monetary: 'C',
  xmlbinary: 'base64',
};

/**
 * The settings of a Postgres session, or of each transaction where a pooler may lend the session to others. Make them before
 * the transaction's first query.
 */
export function postgresSession(scope: 'session' | 'local'): Record<string, string> {
  return {
    [scope === 'local' ? 'transaction_isolation' : 'default_transaction_isolation']: 'read committed',
    ...POSTGRES_FORMATS,
    standard_conforming_strings: 'on',
    array_nulls: 'on',
    transform_null_equals: 'off',
    // The catalog's functions would print the type text as "text".
    quote_all_identifiers: 'off',
  };
}

/** `postgresSession` as statements. */
export function setPostgresSession(scope: 'session' | 'local'): string {
  return Object.entries(postgresSession(scope))
    .map(([name, value]) => `set ${scope} ${name} = '${value}';`)
    .join(' ');
}

/**
 * Returns the first row of a query on a session that lacks those settings. If transactions are serializable by default, a standby
 * would refuse the query, and a primary may defer it. Call it outside a transaction.
 */
export async function selectAtLogin<Row extends pg.QueryResultRow>(
  client: Pick<pg.Client, 'query'>,
  query: string,
): Promise<Row | undefined> {
  const results: unknown = await client.query(`set transaction isolation level read committed; ${query}`);
  return (results as pg.QueryResult<Row>[])[1]?.rows[0];
}
