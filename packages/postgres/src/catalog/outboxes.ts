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

/** A condition on pg_replication_slots `s`: the catalog row was written within the log that the slot retains. */
function withinSlot(row: string): string {
  return `age(${row}.xmin) between 0 and age(s.catalog_xmin)`;
}

/**
 * The tables of `oids` whose name may have changed within the slot's log. One that was swapped for a table of `successors`, in its
 * schema and in the same transaction, is left out.
 */
export async function findRenamed(
  sql: pg.Client,
  oids: readonly number[],
  successors: readonly number[],
  slot: string,
): Promise<(QualifiedTable & { readonly oid: string })[]> {
  if (oids.length === 0) return [];
  return selectRows(
    sql,
    `select c.oid::text, n.nspname as schema, c.relname as name
     from pg_class c join pg_namespace n on n.oid = c.relnamespace, pg_replication_slots s
     where c.oid = any ($1::oid[]) and s.slot_name = $3 and (${withinSlot('c')} or ${withinSlot('n')})
       and not exists (select from pg_class where oid = any ($2::oid[]) and relnamespace = n.oid and xmin = c.xmin)`,
    [oids, successors, slot],
  );
}

/** The plain tables that may have got a child within the slot's log. The flag outlasts the child until the next ANALYZE. */
export function findFormerParents(
  sql: pg.Client,
  tables: readonly MappedTable[],
  slot: string,
): Promise<{ readonly name: string; readonly oid: string; readonly xmin: string }[]> {
  return selectRows(
    sql,
    `select name, oid::text, c.xmin::text from unnest($1::oid[], $2::text[]) t (oid, name) join pg_class c using (oid), pg_replication_slots s
     where c.relkind = 'r' and c.relhassubclass and s.slot_name = $3 and ${withinSlot('c')}`,
    [tables.map(({ table }) => table.oid), tables.map(({ table }) => table.name), slot],
  );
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
