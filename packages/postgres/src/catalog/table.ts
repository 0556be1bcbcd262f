import { tableNameOf, type OutboxTable, type QualifiedTable } from '@strandline/source-kit';
import { isPlainName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { PostgresSourceError } from '../config/errors.js';
import { selectRows } from './query.js';

/** A relation as the catalog describes it, whether or not it can serve as an outbox. */
export interface TableDescription {
  readonly oid: number;
  readonly qualified: QualifiedTable;
  /** `schema.table`, as the log names it. */
  readonly name: string;
  /** The same, quoted for SQL. */
  readonly sqlName: string;
  readonly kind: 'table' | 'partitioned' | 'other';
  readonly persistence: 'permanent' | 'unlogged' | 'temporary';
  /** The table or those of its partitions whose rows are not written to the WAL. The names are quoted for SQL. */
  readonly unlogged: readonly string[];
  /** A table that inherits from it and is not a partition. */
  readonly child: string | null;
  /** In table order, including dropped columns. */
  readonly columns: readonly ColumnDescription[];
  /** The columns of each unique index that covers all rows. */
  readonly uniqueColumns: readonly (readonly string[])[];
}

export interface ColumnFacts {
  readonly name: string;
  /** For a domain, that of its base type. */
  readonly typeOid: number;
  /** The declared type without a modifier, for casts. */
  readonly typeName: string;
  readonly isGenerated?: boolean;
  /** A sequence gives it its values. */
  readonly isSerial?: boolean;
  /** That sequence hands out one value at a time, in ascending order. */
  readonly isCounter?: boolean;
  readonly isNullable?: boolean;
  /** The table or one of its partitions is partitioned by it, or by an expression of it. */
  readonly isPartitionKey?: boolean;
}

export interface ColumnDescription extends Required<ColumnFacts> {
  /** The base type with its modifier, such as `character varying(255)`. */
  readonly baseType: string;
  readonly isDropped: boolean;
  readonly isPrimary: boolean;
  /** False for a generated column that this server cannot publish. */
  readonly isPublishable: boolean;
}

/** An outbox table as the stream reads it. */
export interface TableFacts extends Pick<TableDescription, 'oid' | 'name' | 'sqlName'> {
  readonly partitioned: boolean;
  /** The columns that the log has, in order. Generated ones are left out unless the mapping uses one. */
  readonly columns: readonly ColumnFacts[];
  readonly primaryKey: readonly string[];
  readonly uniqueColumns?: TableDescription['uniqueColumns'];
  /** The names of the same columns, with null in place of each one that was dropped. */
  readonly layout: readonly (string | null)[];
}

export interface MappedTable {
  readonly table: TableFacts;
  readonly outbox: OutboxTable;
}

/**
 * A condition on pg_class `c` and pg_namespace `n`: a table that users created, and that outlives its session. A
 * partition is left out, because its rows are published under the name of its root.
 */
export const IS_USER_TABLE = `c.relkind in ('r', 'p') and not c.relispartition and c.relpersistence <> 't'
  and n.nspname not in ('pg_catalog', 'information_schema')`;

/** A condition on pg_class `c`: rows were written to the table or a partition. The size needs no privilege. */
export const HAS_DATA = `(pg_relation_size(c.oid) > 0
  or exists (select from pg_partition_tree(c.oid) where pg_relation_size(relid) > 0))`;

/** A subquery: the oids of the tables that store the rows of pg_class `c`, which are its partitions or itself. */
export const LEAVES = `(
  select c.oid where c.relkind <> 'p' union select relid::oid from pg_partition_tree(c.oid) where isleaf)`;

/** A subquery: the sequences of pg_attribute `a`, which is an identity or has them in its default. */
export const SEQUENCES = `(
  select objid from pg_depend
  where classid = 'pg_class'::regclass and refclassid = 'pg_class'::regclass
    and refobjid = a.attrelid and refobjsubid = a.attnum
  union all
  select d.refobjid from pg_attrdef f join pg_depend d on d.classid = 'pg_attrdef'::regclass and d.objid = f.oid
  where f.adrelid = a.attrelid and f.adnum = a.attnum and d.refclassid = 'pg_class'::regclass)`;

// format_type gets -1 and not null: `character` and `bit` mean one character and one bit to a cast, `bpchar` and `"bit"`
// any number. Postgres 18 can publish stored generated columns, and no version publishes virtual ones.
// A session that caches a sequence uses its values long after they were taken. An increment above 1 is the sign of an
// application that does the same, as Hibernate does.
// A partitioning column depends internally on its table.
// `limit 1` keeps the planner's cost estimate low, because a high one triggers JIT compilation.
const COLUMNS = `
  select attname as name, format_type(atttypid, -1) as "typeName", base.oid::int8 as "typeOid",
    lower(format_type(base.oid, base.mod)) as "baseType",
    attisdropped as "isDropped", not attnotnull as "isNullable", attgenerated <> '' as "isGenerated",
    attgenerated = '' or attgenerated = 's' and current_setting('server_version_num')::int >= 180000 as "isPublishable",
    attidentity <> '' or exists (select from pg_attrdef
      where adrelid = attrelid and adnum = attnum and pg_get_expr(adbin, adrelid) like 'nextval(%') as "isSerial",
    exists (select from pg_sequence where seqrelid in ${SEQUENCES} and seqincrement = 1 and seqcache = 1 and not seqcycle)
      as "isCounter",
    c.relkind = 'p' and exists (select from pg_depend d join pg_attribute k on k.attrelid = d.objid and k.attnum = d.objsubid
      where d.classid = 'pg_class'::regclass and d.objid = any (array(select relid::oid from pg_partition_tree(c.oid)))
        and d.refobjid = d.objid and d.deptype = 'i' and k.attname = a.attname) as "isPartitionKey",
    exists (select from pg_index where indrelid = attrelid and indisprimary and attnum = any (indkey)) as "isPrimary"
  from pg_attribute a left join lateral (
    with recursive chain (oid, mod) as (
      select atttypid, atttypmod union all select y.typbasetype, y.typtypmod from chain join pg_type y using (oid))
    select oid, mod from chain join pg_type y using (oid) where y.typtype <> 'd' limit 1) base on true
  where attrelid = c.oid and attnum > 0 order by attnum`;

const TABLES = `
  select c.oid::int8 as oid, json_build_object('schema', n.nspname, 'name', c.relname) as qualified,
    case c.relkind when 'r' then 'table' when 'p' then 'partitioned' else 'other' end as kind,
    case c.relpersistence when 'p' then 'permanent' when 'u' then 'unlogged' else 'temporary' end as persistence,
    array(select format('%I.%I', pn.nspname, p.relname) from pg_class p join pg_namespace pn on pn.oid = p.relnamespace
      where p.oid = any (c.oid || array${LEAVES}) and (p.relpersistence <> 'p' or p.relkind = 'f') order by 1) as unlogged,
    (select min(inhrelid::regclass::text) from pg_inherits where inhparent = c.oid and c.relkind = 'r') as child,
    (select coalesce(json_agg(one), '[]') from (${COLUMNS}) one) as columns,
    (select coalesce(json_agg(array(select attname from pg_attribute where attrelid = indrelid and attnum = any (indkey[:indnkeyatts - 1]))), '[]')
      from pg_index where indrelid = c.oid and indisunique and indisvalid and indpred is null and indexprs is null) as "uniqueColumns"
  from pg_class c join pg_namespace n on n.oid = c.relnamespace`;

/** Describes, in one query, the relations that meet a condition on pg_class `c` and pg_namespace `n`. */
export async function describeTables(
  sql: pg.Client,
  condition: string,
  values: unknown[] = [],
): Promise<TableDescription[]> {
  const rows = await selectRows<Omit<TableDescription, 'name' | 'sqlName'>>(
    sql,
    `${TABLES} where ${condition}`,
    values,
  );
  return rows.map((row) => ({ ...row, name: logName(row.qualified), sqlName: quoteTable(row.qualified) }));
}

/** A dropped table is left out. */
export function describeTablesByOid(sql: pg.Client, oids: readonly number[]): Promise<TableDescription[]> {
  return describeTables(sql, 'c.oid = any ($1::oid[])', [oids]);
}

/** The relation that the `outbox` option names on the session's search path, or null. */
export async function describeOutbox(sql: pg.Client, outbox: OutboxTable): Promise<TableDescription | null> {
  const [table] = await describeTables(sql, 'c.oid = to_regclass($1)', [quoteTable(tableNameOf(outbox))]);
  return table ?? null;
}

/** The schema in which the search path finds one of these unqualified names, or null. */
export async function findSchemaOnPath(sql: pg.Client, names: readonly string[]): Promise<string | null> {
  const [found] = await selectRows<{ schema: string }>(
    sql,
    `select n.nspname as schema from pg_class c join pg_namespace n on n.oid = c.relnamespace
     where c.relname = any ($1::text[]) and pg_table_is_visible(c.oid)
     order by array_position(current_schemas(false), n.nspname) limit 1`,
    [names],
  );
  return found?.schema ?? null;
}

/** The first `limit` user tables by name, beginning with those in the current schema. */
export function listUserTables(
  sql: pg.Client,
  limit: number,
): Promise<(QualifiedTable & { readonly oid: number })[]> {
  return selectRows(
    sql,
    `select c.oid::int8 as oid, n.nspname as schema, c.relname as name
     from pg_class c join pg_namespace n on n.oid = c.relnamespace where ${IS_USER_TABLE}
     order by n.nspname = current_schema() desc, n.nspname, c.relname limit $1`,
    [limit],
  );
}

export async function findTableWithData(
  sql: pg.Client,
  tables: readonly TableFacts[],
): Promise<TableFacts | undefined> {
  const [found] = await selectRows<{ oid: number }>(
    sql,
    `select c.oid::int8 as oid from unnest($1::oid[]) c (oid) where ${HAS_DATA} limit 1`,
    [tables.map(({ oid }) => oid)],
  );
  return tables.find(({ oid }) => oid === found?.oid);
}

/** The table's name in the log and in `TableFacts.name`. */
export function logName({ schema, name }: QualifiedTable): string {
  return `${schema}.${name}`;
}

/** Finds and checks the table of the `outbox` option. */
export async function findOutboxTable(sql: pg.Client, outbox: OutboxTable): Promise<TableFacts> {
  const table = await describeOutbox(sql, outbox);
  if (table !== null) return checkedTable(table, outbox);
  throw tableMissing(
    `The table ${JSON.stringify(outbox.table)} does not exist in this database, or is not on the search path.`,
  );
}

/** Throws unless the relation can serve as an outbox. */
export function checkedTable(table: TableDescription, outbox: OutboxTable): TableFacts {
  if (table.kind === 'other') throw tableMissing(`${JSON.stringify(outbox.table)} is not a table.`);
  checkLogged(table);
  return tableFacts(table, outbox);
}

/** The table as the stream would read it with this mapping. */
export function tableFacts(table: TableDescription, outbox: OutboxTable): TableFacts {
  const { oid, name, sqlName } = table;
  const mapped = mappedColumns(outbox);
  const publishable = table.columns.filter(({ isPublishable }) => isPublishable);
  const usesGenerated = publishable.some((column) => column.isGenerated && mapped.includes(column.name));
  const columns = publishable.filter(({ isGenerated }) => usesGenerated || !isGenerated);
  return {
    oid,
    name,
    sqlName,
    partitioned: table.kind === 'partitioned',
    primaryKey: primaryKeyOf(columns),
    uniqueColumns: table.uniqueColumns,
    layout: columns.map((column) => (column.isDropped ? null : column.name)),
    columns: columns.filter(({ isDropped }) => !isDropped),
  };
}

/** Throws a transient error if the table's columns have changed, because its rows would be mapped by the former types. */
export async function checkUnchanged(sql: pg.Client, facts: TableFacts, outbox: OutboxTable): Promise<void> {
  const [table] = await describeTables(sql, 'c.oid = to_regclass($1)', [facts.sqlName]);
  const typesOf = ({ columns }: TableFacts): string =>
    JSON.stringify(columns.map(({ name, typeOid }) => [name, typeOid]));
  if (table === undefined || typesOf(tableFacts(table, outbox)) === typesOf(facts)) return;
  throw new PostgresSourceError(
    'PG_TABLE_CHANGED',
    `The table ${facts.name} was altered while it was being read.`,
    'Try again when the schema change has finished.',
    { transient: true },
  );
}

/** In table order, not index order. */
export function primaryKeyOf(columns: readonly ColumnDescription[]): string[] {
  return columns.filter(({ isPrimary }) => isPrimary).map(({ name }) => name);
}

/** Throws unless the log has every row of the table under the table's name. */
function checkLogged({ name, sqlName, persistence, unlogged: [partition], child }: TableDescription): void {
  if (persistence !== 'permanent') {
    throw new PostgresSourceError(
      'PG_TABLE_UNLOGGED',
      `The table ${name} is ${persistence}, so its rows are not written to the WAL.`,
      `Run: alter table ${isPlainName(name) ? name : sqlName} set logged;`,
    );
  }
  if (partition !== undefined) {
    throw new PostgresSourceError(
      'PG_TABLE_UNLOGGED',
      `The partition ${partition} of ${name} is unlogged or foreign, so its rows are not written to the WAL.`,
      `Run: alter table ${partition} set logged; or detach it. Rows that it already holds are delivered only by start: 'snapshot'.`,
    );
  }
  // The publication gives rows of partitions the root's name. Rows of children keep the child's, and a query has both.
  if (child !== null) {
    throw new PostgresSourceError(
      'PG_TABLE_INHERITED',
      `Other tables inherit from ${name}. The log records their rows under their own names, so those rows would not be delivered.`,
      `Make it a partitioned table, or end the inheritance: alter table ${child} no inherit ${sqlName}; analyze ${sqlName}; To deliver the child's rows, after those already in the log: insert into ${sqlName} overriding system value select * from ${child};`,
    );
  }
}

export function mappedColumns(outbox: OutboxTable): string[] {
  const { id, key, type, payload, headers, columns } = outbox;
  const keys = typeof key === 'function' ? [] : [key].flat();
  return [id, ...keys, type, payload, headers, ...columns].filter((name) => name !== undefined);
}

function tableMissing(problem: string): Error {
  return new PostgresSourceError(
    'PG_TABLE_MISSING',
    problem,
    'Create it, or correct outbox.table. Names are case-sensitive, schema.table names the schema, and a name that contains a dot needs double quotes.',
  );
}

export function tableRenamed(name: string, newName: string, position: string): Error {
  return new PostgresSourceError(
    'PG_TABLE_CHANGED',
    `The outbox table ${name} was renamed to ${newName}.`,
    'Set outbox.table to the new name, or rename the table back. No rows were lost.',
    { position },
  );
}
