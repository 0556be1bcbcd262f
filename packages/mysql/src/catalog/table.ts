import { hasIdPath, tableNameOf, type OutboxTable } from '@strandline/source-kit';
import { backquoteTable, mysqlErrorKind, readableTable, type MysqlClient } from '@strandline/sql';
import type { MysqlOutbox } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { Charsets } from './charsets.js';
import { countsInOrder } from './counter-step.js';
import {
  isBaseTable,
  isTransactional,
  readColumns,
  readEntries,
  readEntry,
  readIndexes,
  readJsonColumns,
  uniqueKeys,
  type ColumnDefinition,
  type TableEntry,
} from './definitions.js';
import { OutboxWriters } from './outbox-writers.js';
import { readLogin } from './server.js';
import type { QualifiedName } from './sql-tokens.js';

export interface ColumnType {
  readonly name: string;
  /** Lower case, as INFORMATION_SCHEMA prints it: `bigint unsigned`, `binary(16)`, `enum('a','b')`, `uuid`. */
  readonly type: string;
  /** Null unless the column holds characters. */
  readonly charset: string | null;
}

export interface TableFacts {
  readonly schema: string;
  readonly name: string;
  /** `schema.table`, for messages. */
  readonly label: string;
  readonly columns: readonly ColumnType[];
  /** A fingerprint that changes when the columns change, or when another table takes the name. */
  readonly definition?: string;
  readonly charsets: Charsets;
  readonly writers: OutboxWriters;
  /** Collations of the free-text columns, by lower-case column name. */
  readonly collations: ReadonlyMap<string, string>;
  /** The outbox's id column, if an index begins with it. For an id inside JSON, a primary key of one column. */
  readonly indexedId: ColumnType | undefined;
  /** The names of the columns that can be NULL. */
  readonly nullable: readonly string[];
  /** The columns of each unique index. */
  readonly uniqueKeys: readonly (readonly string[])[];
  readonly autoIncrement: boolean;
  /** The auto-increment column is the standard outbox's `seq`, which is not the id, and which producers leave to the server. */
  readonly hasStandardCounter?: boolean;
  readonly autoIncrementColumn?: string | undefined;
  /** The auto-increment column, if its values give the order of a key's rows: see `keepsOrder`. */
  readonly counter?: string | undefined;
  /** The server compares table names without regard to case (lower_case_table_names). */
  readonly ignoresCase: boolean;
}

export interface MappedTable {
  readonly table: TableFacts;
  readonly outbox: MysqlOutbox;
}

/** Facts about the server that several tables can share. */
export type SharedFacts = Pick<TableFacts, 'charsets' | 'writers'>;

export function sameName(a: QualifiedName, b: QualifiedName, ignoresCase: boolean): boolean {
  if (!ignoresCase) return a.name === b.name && a.schema === b.schema;
  return a.name.toLowerCase() === b.name.toLowerCase() && a.schema.toLowerCase() === b.schema.toLowerCase();
}

export async function findTable(sql: MysqlClient, outbox: OutboxTable): Promise<TableFacts> {
  const { schema: given, name } = tableNameOf(outbox);
  const { database, ignoresCase } = await readLogin(sql);
  const schema = given ?? database;
  if (schema === '') throw noDatabase(name);
  return describeTable(sql, { schema, name }, outbox, ignoresCase);
}

export function noDatabase(table: string): Error {
  return new MysqlSourceError(
    'MYSQL_TABLE_MISSING',
    `Cannot find the table ${JSON.stringify(table)}: the connection names no database.`,
    'Add the database to the URL (mysql://host/database), or write outbox.table as database.table.',
  );
}

export async function describeTable(
  sql: MysqlClient,
  { schema, name }: QualifiedName,
  outbox: OutboxTable,
  ignoresCase: boolean,
  shared?: SharedFacts,
): Promise<TableFacts> {
  const { table, columns, definition } = await readDefinition(sql, { schema, name });
  if (!isBaseTable(table)) {
    throw new MysqlSourceError(
      'MYSQL_TABLE_MISSING',
      table === undefined
        ? `The table ${JSON.stringify(name)} does not exist in the database ` +
            `${JSON.stringify(schema)}, or this user may not see it.`
        : `${JSON.stringify(name)} is not a table.`,
      'Create it, grant select on it, or correct outbox.table. A name that contains a dot needs double quotes.',
    );
  }
  if (!isTransactional(table)) {
    throw new MysqlSourceError(
      'MYSQL_TABLE_ENGINE',
      `The table ${schema}.${name} uses the engine ${table.engine ?? '?'}, ` +
        'so its rows do not commit or roll back with the business data.',
      `Run: alter table ${readableTable({ schema, name }, backquoteTable)} engine = InnoDB;`,
    );
  }
  const types = await withJson(sql, { schema, name }, columns);
  const [indexes = []] = await readIndexes(sql, [{ schema, name }]);
  const [primary, ...morePrimary] = columns.filter(({ isPrimary }) => isPrimary);
  const rowId = morePrimary.length === 0 ? primary?.name : undefined;
  const id = (hasIdPath(outbox) ? rowId : outbox.id)?.toLowerCase();
  const isIndexed = indexes.some((index) => index.isBtree && index.columns[0]?.toLowerCase() === id);
  const counter = columns.find(({ isAutoIncrement }) => isAutoIncrement);
  const spelled = { schema: table.schema, name: table.name };
  const charsets = types.map(({ charset }) => charset);
  return {
    ...spelled,
    label: `${schema}.${name}`,
    columns: types,
    definition,
    indexedId: isIndexed ? types.find((column) => column.name.toLowerCase() === id) : undefined,
    nullable: columns.filter(({ isNullable }) => isNullable).map((column) => column.name),
    uniqueKeys: uniqueKeys(indexes),
    charsets: await (shared?.charsets.include(sql, charsets) ?? Charsets.read(sql, charsets)),
    collations: new Map(
      columns
        .filter(({ type }) => /^\w*(char|text)/.test(type))
        .map((column) => [column.name.toLowerCase(), column.collation ?? '']),
    ),
    autoIncrement: counter !== undefined,
    hasStandardCounter: counter?.name === 'seq' && id !== 'seq',
    autoIncrementColumn: counter?.name,
    counter: counter !== undefined && (await countsInOrder(sql)) ? counter.name : undefined,
    ignoresCase,
    writers: shared?.writers ?? (await OutboxWriters.read(sql, [spelled])),
  };
}

async function readDefinition(
  sql: MysqlClient,
  name: QualifiedName,
): Promise<{ table: TableEntry | undefined; columns: readonly ColumnDefinition[]; definition: string }> {
  const table = await readEntry(sql, name);
  const [columns = []] = await readColumns(sql, [name]);
  return { table, columns, definition: fingerprint(table, columns) };
}

function fingerprint(table: TableEntry | undefined, columns: readonly ColumnDefinition[]): string {
  return JSON.stringify([table?.created, columns]);
}

async function withJson(
  sql: MysqlClient,
  table: QualifiedName,
  columns: readonly ColumnDefinition[],
): Promise<ColumnType[]> {
  const hasLongText = columns.some(({ type }) => type === 'longtext');
  const jsonColumns = hasLongText ? await readJsonColumns(sql, table) : new Set<string>();
  return columns.map(({ name, type, charset }) => ({
    name,
    type: jsonColumns.has(name) ? 'json' : type,
    charset,
  }));
}

interface CurrentColumns {
  readonly table: QualifiedName;
  /** Empty if the table does not exist, or this user may not see it. */
  readonly columns: readonly ColumnType[];
  readonly created: string | null;
}

/** Reads the columns of several tables. Facts that are still valid save a query for their table. */
export async function readCurrentColumns(
  sql: MysqlClient,
  tables: readonly (QualifiedName | TableFacts)[],
): Promise<CurrentColumns[]> {
  const definitions = await readColumns(sql, tables);
  // Read second, so that the time is not older than the columns.
  const entries = await readEntries(sql, tables);
  const found: CurrentColumns[] = [];
  for (const [index, table] of tables.entries()) {
    const [entry, defined = []] = [entries[index], definitions[index]];
    const isValid = 'definition' in table && table.definition === fingerprint(entry, defined);
    const columns = isValid
      ? table.columns
      : await withJson(sql, table, defined).catch((error: unknown) => {
          if (['database-missing', 'table-missing'].includes(mysqlErrorKind(error))) return [];
          throw error;
        });
    found.push({ table, columns, created: entry?.created ?? null });
  }
  return found;
}

/**
 * Throws a transient error if the facts are out of date, because queries would then decode rows wrongly. The session
 * must not be in a snapshot, in which MySQL shows the catalog as it was.
 */
export async function checkUnchanged(sql: MysqlClient, table: TableFacts): Promise<void> {
  if ((await readDefinition(sql, table)).definition === table.definition) return;
  throw new MysqlSourceError(
    'MYSQL_TABLE_CHANGED',
    `The table ${table.label} was altered or replaced while it was being read.`,
    'Try again when the schema change has finished.',
    { transient: true },
  );
}
