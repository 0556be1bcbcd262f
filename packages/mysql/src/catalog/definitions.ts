import { backquoteTable, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { queryRows, type Row } from '../connection/connection.js';
import { readType } from './schema-changes.js';
import { SqlTokens, type QualifiedName } from './sql-tokens.js';

// The functions that take a list of tables make one query for all of them, and return one result for each, in order.

/** A row of information_schema.tables, with the name as the server spells it. */
export interface TableEntry extends QualifiedName {
  /** `BASE TABLE`, `VIEW`, … */
  readonly type: string;
  readonly engine: string | null;
  readonly created: string | null;
  /** An estimate; null unless it was requested and the server has one. */
  readonly rows: number | null;
}

export interface ColumnDefinition {
  readonly name: string;
  /** In lower case, as information_schema prints it. See `readJsonColumns` for MariaDB's JSON. */
  readonly type: string;
  readonly charset: string | null;
  readonly collation: string | null;
  readonly isNullable: boolean;
  readonly isPrimary: boolean;
  readonly isAutoIncrement: boolean;
  /** information_schema's `column_key` and `extra`, kept to detect changes. */
  readonly attributes: string;
}

export interface IndexDefinition {
  readonly name: string;
  /** An expression has an empty name. */
  readonly columns: readonly string[];
  readonly isUnique: boolean;
  readonly isBtree: boolean;
  /** A key part can be NULL. */
  readonly isNullable: boolean;
  /** A key part is only a prefix of its column. */
  readonly hasPrefix: boolean;
}

/**
 * Undefined for a table that does not exist or that this user may not see.
 *
 * @param rows MySQL may have to open the table to estimate its rows, so that is optional
 */
export async function readEntries(
  sql: MysqlClient,
  tables: readonly QualifiedName[],
  { rows = false } = {},
): Promise<(TableEntry | undefined)[]> {
  const select = `table_schema as db, table_name as name, table_type as type, engine as engine,
    create_time as created, ${rows ? 'table_rows' : 'null'} as estimate from information_schema.tables`;
  return (await queryEach(sql, select, tables)).map(([row]) => {
    if (row === undefined) return undefined;
    const { type, engine = null, created = null, estimate = null } = row;
    return {
      ...nameOf(row),
      type: type ?? '',
      engine,
      created,
      rows: estimate === null ? null : Number(estimate),
    };
  });
}

export async function readEntry(sql: MysqlClient, table: QualifiedName): Promise<TableEntry | undefined> {
  return (await readEntries(sql, [table]))[0];
}

/** Milliseconds since the table was created or last rebuilt; 0 if the server does not tell. */
export async function readTableAge(sql: MysqlClient, { schema, name }: QualifiedName): Promise<number> {
  const query = `select timestampdiff(second, create_time, now()) as age from information_schema.tables
    where table_schema = ? and table_name = ?`;
  return Number((await queryRows(sql, query, [schema, name]))[0]?.['age'] ?? 0) * 1_000;
}

/** `BASE TABLE`, `VIEW`, …; null if nothing that this user may see has the name. */
export async function tableType(sql: MysqlClient, table: QualifiedName): Promise<string | null> {
  return (await readEntry(sql, table))?.type ?? null;
}

export async function isPartitioned(sql: MysqlClient, table: QualifiedName): Promise<boolean> {
  const [rows] = await queryEach(sql, 'create_options as options from information_schema.tables', [table]);
  return /partitioned/i.test(rows?.[0]?.['options'] ?? '');
}

export function isBaseTable(entry: TableEntry | undefined): entry is TableEntry & { type: 'BASE TABLE' } {
  return entry?.type === 'BASE TABLE';
}

/** Whether the table's rows commit and roll back with the business data. */
export function isTransactional({ engine }: TableEntry): boolean {
  return engine === 'InnoDB';
}

export async function readColumns(
  sql: MysqlClient,
  tables: readonly QualifiedName[],
): Promise<ColumnDefinition[][]> {
  const select = `ordinal_position as ordinal, column_name as name, lower(column_type) as type,
    character_set_name as charset, collation_name as collated, is_nullable as nullable, column_key as role, extra as extra
    from information_schema.columns`;
  return (await queryEach(sql, select, tables)).map((rows) =>
    rows.toSorted(byOrdinal).map(({ name, type, charset, collated, nullable, role, extra }) => ({
      name: name ?? '',
      type: type ?? '',
      charset: charset ?? null,
      collation: collated ?? null,
      isNullable: nullable === 'YES',
      isPrimary: role === 'PRI',
      isAutoIncrement: /auto_increment/i.test(extra ?? ''),
      attributes: `${role ?? ''} ${extra ?? ''}`,
    })),
  );
}

export async function readIndexes(
  sql: MysqlClient,
  tables: readonly QualifiedName[],
): Promise<IndexDefinition[][]> {
  const select = `seq_in_index as ordinal, index_name as name, column_name as col, non_unique as repeats,
    index_type as type, nullable as nullable, sub_part as prefix from information_schema.statistics`;
  return (await queryEach(sql, select, tables)).map((rows) =>
    [...new Set(rows.map(({ name }) => name))].map((name) => {
      const keyParts = rows.filter((row) => row['name'] === name).toSorted(byOrdinal);
      return {
        name: name ?? '',
        columns: keyParts.map(({ col }) => col ?? ''),
        isUnique: keyParts.every(({ repeats }) => Number(repeats) === 0),
        isBtree: keyParts.every(({ type }) => type === 'BTREE'),
        isNullable: keyParts.some(({ nullable }) => nullable === 'YES'),
        hasPrefix: keyParts.some(({ prefix }) => prefix !== null),
      };
    }),
  );
}

export function uniqueKeys(indexes: readonly IndexDefinition[]): (readonly string[])[] {
  return indexes.filter(({ isUnique }) => isUnique).map(({ columns }) => columns);
}

/** Each table gets a branch of a UNION, because only an equality keeps the server from opening all of its tables. */
async function queryEach(
  sql: MysqlClient,
  select: string,
  tables: readonly QualifiedName[],
): Promise<Row[][]> {
  if (tables.length === 0) return [];
  const rows = await queryRows(
    sql,
    tables
      .map(() => `(select ? as branch, ${select} where table_schema = ? and table_name = ?)`)
      .join(' union all '),
    tables.flatMap(({ schema, name }, index) => [index, schema, name]),
  );
  const results = tables.map((): Row[] => []);
  for (const row of rows) results[Number(row['branch'])]?.push(row);
  return results;
}

/** A UNION has no order. */
function byOrdinal(a: Row, b: Row): number {
  return Number(a['ordinal']) - Number(b['ordinal']);
}

function nameOf({ db, name }: Row): QualifiedName {
  return { schema: db ?? '', name: name ?? '' };
}

/** The base tables that match any of these LIKE patterns, whose escape character is `!`. Sorted by name. */
export async function listMatching(
  sql: MysqlClient,
  patterns: readonly QualifiedName[],
  limit?: number,
): Promise<QualifiedName[]> {
  const terms = patterns.map(() => "(table_schema like ? escape '!' and table_name like ? escape '!')");
  const rows = await queryRows(
    sql,
    `select table_schema as db, table_name as name from information_schema.tables
     where table_type = 'BASE TABLE' and (${terms.join(' or ')}) order by 1, 2
     ${limit === undefined ? '' : `limit ${String(limit)}`}`,
    patterns.flatMap(({ schema, name }) => [schema, name]),
  );
  return rows.map(nameOf);
}

/** The tables and views of a database. MariaDB reads names from the directory, but opens each table for anything more. */
export async function listNames(sql: MysqlClient, schema: string, limit: number): Promise<QualifiedName[]> {
  const query = 'select table_name as name from information_schema.tables where table_schema = ? limit ?';
  return (await queryRows(sql, query, [schema, limit])).map(({ name }) => ({ schema, name: name ?? '' }));
}

/** MySQL otherwise answers from statistics that may be a day old. MariaDB skips this comment. */
const FRESH_STATISTICS = '/*!80003 set session information_schema_stats_expiry = 0 */';

/** The server's estimates. The bytes include indexes. */
export async function readSizes(
  sql: MysqlClient,
  tables: readonly QualifiedName[],
): Promise<{ readonly rows: number; readonly bytes: number }[]> {
  await sql.run(FRESH_STATISTICS);
  const select = 'table_rows as estimate, data_length + index_length as bytes from information_schema.tables';
  return (await queryEach(sql, select, tables)).map(([row]) => ({
    rows: Number(row?.['estimate'] ?? 0),
    bytes: Number(row?.['bytes'] ?? 0),
  }));
}

/** The next value of the table's auto-increment column. */
export async function readAutoIncrement(sql: MysqlClient, table: QualifiedName): Promise<bigint> {
  await sql.run(FRESH_STATISTICS);
  const [rows] = await queryEach(sql, 'auto_increment as next from information_schema.tables', [table]);
  return BigInt(rows?.[0]?.['next'] ?? 1);
}

/**
 * MariaDB's JSON is a LONGTEXT column with a json_valid check. information_schema hides checks from a user who has only
 * SELECT on the table; SHOW CREATE TABLE hides them only from one who has nothing but column privileges.
 */
export async function readJsonColumns(sql: MysqlClient, table: QualifiedName): Promise<ReadonlySet<string>> {
  const [row] = await queryRows(sql, `show create table ${backquoteTable(table)}`).catch((error: unknown) => {
    if (mysqlErrorKind(error) === 'privilege') return [];
    throw error;
  });
  const columns = new Set<string>();
  for (const line of (row?.['Create Table'] ?? '').split('\n')) {
    const tokens = new SqlTokens(line, '');
    if (tokens.keyword === 'CONSTRAINT') continue;
    const { name } = tokens.name();
    if (tokens.keyword === 'LONGTEXT' && readType(tokens) === 'json') columns.add(name);
  }
  return columns;
}
