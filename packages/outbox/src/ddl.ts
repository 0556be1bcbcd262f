import { validDdl, type DdlOptions } from './ddl-options.js';
import { quoted, quotedTable, type Dialect, type TableName } from './dialect.js';
import { checkExecutor, type Executor } from './executor.js';
import { privateTable, revokePublic } from './postgres-sql.js';

/** The column that gives the order of the rows when they are read from the table, and not from the log. */
export const COUNTER = 'seq';

/** An added counter continues from here, which tells the values of later inserts from those that the existing rows were given. */
export const COUNTER_START = 1_000_000_000_000;

/**
 * Returns the statements that create the table of the `strandline` preset. They have no effect if it exists. On Postgres, a new
 * table gets no privileges for PUBLIC, `anon`, `anonymous` or `authenticated`, whatever the default privileges are.
 *
 * A partitioned table starts with one catch-all partition, so an insert never fails for lack of a partition.
 * `createPartitions` adds the daily ones.
 *
 * @throws OutboxError `OUTBOX_CONFIG`
 */
export function outboxDdl(options: DdlOptions): string[] {
  const { dialect, table, partitioned } = validDdl(options);
  return tableDdl(dialect, table, partitioned);
}

/** `outboxDdl` for a name that needs no parsing, and so may have any schema. */
export function tableDdl(dialect: Dialect, table: TableName, partitioned = false): string[] {
  return dialect === 'postgres' ? postgresDdl(table, partitioned) : [mysqlDdl(table, partitioned)];
}

/** The same as separate, plain statements, for a migration that runs in one transaction. */
export function migrationDdl(dialect: Dialect, table: TableName): string[] {
  if (dialect !== 'postgres') return tableDdl(dialect, table);
  return [...postgresDdl(table, false, (create) => create), revokePublic(quotedTable(dialect, table))];
}

/**
 * The statements that add a counter to a table that exists. The standard table then fits the same models as a new one. A row that is
 * inserted between the two statements counts as an old one.
 *
 * Postgres rewrites a table to add an identity column, but not to add one with a constant default, which can then become an identity.
 * The old rows keep the value 0. MySQL and MariaDB rebuild the table, and number the old rows in the order of its primary key.
 */
export function addCounter(
  dialect: Dialect,
  table: TableName,
  { column = COUNTER, partitioned = false } = {},
): string[] {
  const alter = `alter table ${quotedTable(dialect, table)}`;
  const start = String(COUNTER_START);
  if (dialect !== 'postgres')
    return [
      `${alter} add column ${mysqlCounter(column)}, add ${mysqlCounterKey(column, partitioned)}`,
      `${alter} auto_increment = ${start}`,
    ];
  return [
    `${alter} add column ${column} bigint not null default 0`,
    `${alter} alter column ${column} drop default, alter column ${column} add generated always as identity (restart with ${start})`,
  ];
}

/**
 * Creates the outbox table, and resolves with the statements it ran. On MySQL and MariaDB, DDL commits any open
 * transaction.
 *
 * @throws OutboxError `OUTBOX_CONFIG`. Errors of the database library pass through unchanged.
 */
export async function createOutbox(
  executor: Executor,
  options: Omit<DdlOptions, 'dialect'> = {},
): Promise<string[]> {
  checkExecutor(executor);
  const statements = outboxDdl({ ...options, dialect: executor.dialect });
  for (const statement of statements) await executor.run(statement, []);
  return statements;
}

/** The partition of what belongs to no other one. */
export function restPartition({ schema, name }: TableName): TableName {
  return { schema, name: `${name}_default` };
}

/**
 * - `id`: made by us, or by the server for who inserts without one.
 * - `seq`: an identity, because a writer needs no privilege on its sequence, and cannot supply a value of its own. It precedes `key`,
 *   which shows that no row is older than it.
 * - `payload`, `headers`: json, which keeps the text that was written and takes any; jsonb changes it, refuses NUL
 *   characters, and costs the writer more.
 * - `created_at`: the time of the insert, not that of its transaction's beginning, so that a transaction that is open for
 *   days writes where rows are new.
 */
function postgresDdl(table: TableName, partitioned: boolean, wrap = privateTable): string[] {
  const sql = quotedTable('postgres', table);
  const id = partitioned ? 'id uuid not null' : 'id uuid primary key';
  const columns = [
    `${id} default gen_random_uuid()`,
    `${COUNTER} bigint generated always as identity`,
    'key text not null',
    'type text not null',
    'payload json',
    'headers json',
    'created_at timestamptz not null default clock_timestamp()',
  ];
  const rest = quotedTable('postgres', restPartition(table));
  if (partitioned)
    return [
      wrap(
        `create table if not exists ${sql} (${columns.join(', ')}, primary key (id, created_at)) partition by range (created_at)`,
        sql,
        COUNTER,
      ),
      wrap(`create table if not exists ${rest} partition of ${sql} default`, rest),
    ];
  return [
    wrap(`create table if not exists ${sql} (${columns.join(', ')})`, sql, COUNTER),
    // For deleting by age. Partitions are dropped instead.
    `create index if not exists ${quoted('postgres', `${table.name}_created_at`)} on ${sql} (created_at)`,
  ];
}

/** Times are UTC, whatever the session's time zone is: a column by which a table is partitioned can't be a timestamp. */
function mysqlDdl(table: TableName, partitioned: boolean): string {
  const text = 'varchar(255) character set utf8mb4 collate utf8mb4_bin not null';
  const columns = [
    'id char(36) character set ascii collate ascii_bin not null default (uuid())',
    mysqlCounter(COUNTER),
    `\`key\` ${text}`,
    `type ${text}`,
    'payload json',
    'headers json',
    'created_at datetime(6) not null default (utc_timestamp(6))',
    partitioned ? 'primary key (id, created_at)' : 'primary key (id)',
    mysqlCounterKey(COUNTER, partitioned),
    // For deleting by age.
    'key created_at (created_at)',
  ];
  const partitions = partitioned
    ? ` partition by range columns (created_at) (partition ${REST} values less than (maxvalue))`
    : '';
  return `create table if not exists ${quotedTable('mysql', table)} (${columns.join(', ')}) engine = InnoDB auto_increment = ${String(COUNTER_START)}${partitions}`;
}

function mysqlCounter(column: string): string {
  return `${column} bigint not null auto_increment`;
}

/** An auto-increment column needs a key. A unique key of a partitioned table would have to include the partitioning columns. */
function mysqlCounterKey(column: string, partitioned: boolean): string {
  return `${partitioned ? '' : 'unique '}key ${column} (${column})`;
}

/** The same on MySQL and MariaDB, where names of partitions are the table's own. */
export const REST = 'rest';
