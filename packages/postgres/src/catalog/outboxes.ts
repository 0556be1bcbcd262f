import { OutboxSet, TablePattern, type OutboxTable, type QualifiedTable } from '@strandline/source-kit';
import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import type { PostgresConfig } from '../config/config.js';
import { despiteDrops, selectRows } from './query.js';
import { readServer } from './server.js';
import {
  checkedTable,
  describeTables,
  findOutboxTable,
  HAS_DATA,
  IS_USER_TABLE,
  type MappedTable,
  type TableFacts,
} from './table.js';

export interface MatchedTable extends MappedTable {
  readonly qualified: QualifiedTable;
}

/** Null without `outboxes`. An unqualified name in it belongs to the first schema on the search path. */
export async function resolveOutboxes(
  sql: pg.Client,
  outboxes: readonly OutboxTable[],
  single: Pick<TableFacts, 'sqlName'> | null,
): Promise<OutboxSet | null> {
  if (outboxes.length === 0) return null;
  const { schema } = await readServer(sql);
  return new OutboxSet(
    outboxes.map((outbox) => ({ outbox, pattern: new TablePattern(outbox.table, schema) })),
    single && new TablePattern(single.sqlName, schema),
  );
}

/** A condition on pg_class `c` and pg_namespace `n`. It needs no privilege on a tenant's schema. */
export function matching({ entries }: OutboxSet): string {
  const tables = entries.flatMap(({ pattern }) => pattern.table ?? []);
  const array = (names: readonly string[]): string =>
    `array[${names.map((name) => postgresLiteral(name)).join()}]::name[]`;
  const like = (text: string): string => `like ${postgresLiteral(text)} escape '!'`;
  const terms = entries
    .filter(({ pattern }) => pattern.table === null)
    .map(
      ({ pattern }) => `(c.relname ${like(pattern.like.name)} and n.nspname ${like(pattern.like.schema)})`,
    );
  if (tables.length > 0) {
    const names = array([...new Set(tables.map(({ name }) => name))]);
    const pairs = `unnest(${array(tables.map(({ schema }) => schema))}, ${array(tables.map(({ name }) => name))})`;
    terms.push(`(c.relname = any (${names}) and (n.nspname, c.relname) in (select * from ${pairs}))`);
  }
  return `${IS_USER_TABLE} and (${terms.join(' or ')})`;
}

/** Finds and checks the tables that match now. */
export async function findMatches(sql: pg.Client, set: OutboxSet): Promise<MatchedTable[]> {
  const tables = await despiteDrops(() => describeTables(sql, matching(set)));
  const found = tables.flatMap((table) => {
    const { qualified } = table;
    const outbox = set.mappingOf(qualified);
    return outbox === null ? [] : [{ qualified, outbox, table: checkedTable(table, outbox) }];
  });
  return found.sort((a, b) => (a.table.name < b.table.name ? -1 : 1));
}

/** The names of the tables into which rows have been inserted. One that has been dropped or renamed is left out. */
export async function findWritten(sql: pg.Client, tables: readonly MappedTable[]): Promise<string[]> {
  if (tables.length === 0) return [];
  const rows = await selectRows<{ name: string }>(
    sql,
    `select name from unnest($1::oid[], $2::text[]) t (oid, name) join pg_class c using (oid)
       join pg_namespace n on n.oid = c.relnamespace where name = nspname || '.' || relname and ${HAS_DATA} order by name`,
    [tables.map(({ table }) => table.oid), tables.map(({ table }) => table.name)],
  );
  return rows.map(({ name }) => name);
}

/** The tables of `outbox` and of `outboxes`. */
export async function findAllTables(
  sql: pg.Client,
  { outbox, outboxes }: Pick<PostgresConfig, 'outbox' | 'outboxes'>,
): Promise<MappedTable[]> {
  const single = outbox === null ? [] : [{ outbox, table: await findOutboxTable(sql, outbox) }];
  const set = await resolveOutboxes(sql, outboxes, single[0]?.table ?? null);
  return [...single, ...(set === null ? [] : await findMatches(sql, set))];
}
