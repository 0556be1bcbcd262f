import { TablePattern } from '@strandline/source-kit';
import {
  likeliest,
  MAX_TABLE_NAMES,
  tableMatcher,
  MAX_INSPECTED_TABLES,
  type Survey,
  type TableFacts,
  type TableName,
} from '@strandline/source-kit/setup';
import { backquoteTable, type MysqlClient } from '@strandline/sql';
import {
  isBaseTable,
  isTransactional,
  listMatching,
  listNames,
  readColumns,
  readEntries,
  readIndexes,
  readJsonColumns,
  uniqueKeys,
  type ColumnDefinition,
  type IndexDefinition,
  type TableEntry,
} from '../catalog/definitions.js';
import { isDropped } from '../catalog/outboxes.js';
import { candidatesOf } from '../catalog/row-order.js';
import { isWritable } from '../catalog/server.js';
import { countsInOrder } from '../catalog/counter-step.js';
import type { SetupServer } from './needs.js';

const READ_ONLY =
  'The server is read_only, so it is probably a replica. Users and grants that are created here do not reach the primary.';

/** Describes the tables that were named, and those of the database whose names are most like an outbox's. */
export async function surveyServer(
  sql: MysqlClient,
  { flavour, version, database, user, variables }: SetupServer,
  named: readonly string[],
): Promise<Survey> {
  const names = await listNames(sql, database, MAX_TABLE_NAMES);
  const matches = await namedTables(sql, database, named, names);
  const candidates = distinct([
    ...matches.slice(0, MAX_INSPECTED_TABLES),
    ...likeliest(names, MAX_INSPECTED_TABLES),
  ]);
  const entries = (await readEntries(sql, candidates, { rows: true })).filter(isBaseTable);
  const columns = await readColumns(sql, entries);
  const indexes = await readIndexes(sql, entries);
  const hasCounters = await countsInOrder(sql);
  const tables: TableFacts[] = [];
  for (const [index, entry] of entries.entries()) {
    const own = columns[index] ?? [];
    // This takes a query for each table, so it is limited to those in which MariaDB can have a JSON column.
    const json =
      flavour === 'mariadb' && own.some(({ type }) => /^\w*text/.test(type))
        ? await jsonColumns(sql, entry)
        : null;
    const facts = tableFacts(entry, own, indexes[index] ?? [], json);
    const counter = own.find(({ isAutoIncrement }) => hasCounters && isAutoIncrement)?.name;
    const order = { columns: candidatesOf({ columns: own, counter }), uniqueKeys: facts.uniqueKeys ?? [] };
    tables.push({ ...facts, order });
  }
  return {
    flavour,
    version,
    database,
    user,
    schema: database,
    tableCount: names.length,
    tables,
    matches,
    notes: isWritable(variables) ? [] : [READ_ONLY],
  };
}

/** A name or a pattern may refer to tables outside the connection's database. */
async function namedTables(
  sql: MysqlClient,
  database: string,
  named: readonly string[],
  own: readonly TableName[],
): Promise<TableName[]> {
  let found: TableName[] = [];
  for (const text of named) {
    // A name that contains a dot is also accepted without quotes.
    const exact = own.filter(({ name }) => name === text);
    const listed = await listMatching(sql, [new TablePattern(text, database).like], MAX_TABLE_NAMES);
    found = [...found, ...exact, ...listed.filter(tableMatcher(text, database))];
  }
  return distinct(found);
}

function distinct(tables: readonly TableName[]): TableName[] {
  return [...new Map(tables.map((table) => [backquoteTable(table), table])).values()];
}

function jsonColumns(sql: MysqlClient, table: TableName): Promise<ReadonlySet<string> | null> {
  return readJsonColumns(sql, table).catch((error: unknown) => {
    if (isDropped(error)) return null;
    throw error;
  });
}

function tableFacts(
  entry: TableEntry,
  columns: readonly ColumnDefinition[],
  indexes: readonly IndexDefinition[],
  json: ReadonlySet<string> | null,
): TableFacts {
  return {
    schema: entry.schema,
    name: entry.name,
    columns: columns.map(({ name, type, isNullable, isAutoIncrement }) => ({
      name,
      type: json?.has(name) === true ? 'json' : type,
      nullable: isNullable,
      isSerial: isAutoIncrement,
    })),
    uniqueKeys: uniqueKeys(indexes),
    primaryKey: columns.filter(({ isPrimary }) => isPrimary).map(({ name }) => name),
    rows: entry.rows,
    writes: null,
    obstacle: isTransactional(entry)
      ? null
      : {
          what: `The table uses the ${entry.engine ?? '?'} engine, so its rows do not commit or roll back with the business data.`,
          sql: `alter table ${backquoteTable(entry)} engine = InnoDB;`,
        },
  };
}
