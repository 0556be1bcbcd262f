import { quoteName } from '@strandline/sql-kit';
import type pg from 'pg';
import type { OutboxTable } from '@strandline/source-kit';
import { postgresError } from '../config/errors.js';

/** The outbox table as the catalog has it. */
export interface TableFacts {
  readonly oid: number;
  /** `schema.table`, as the log names it. */
  readonly name: string;
  /** The same, quoted for SQL. */
  readonly sqlName: string;
  readonly partitioned: boolean;
  /** Columns in order, generated ones left out: the log does not have them. A domain has its base type's oid. */
  readonly columns: readonly { readonly name: string; readonly typeOid: number; readonly typeName: string }[];
  readonly primaryKey: readonly string[];
  /** The names of the same columns, with null in place of each one that was dropped. */
  readonly layout: readonly (string | null)[];
}

const FIND_TABLE = `
  select c.oid::int8::text as oid, n.nspname as schema, c.relname as name, c.relkind as kind, c.relpersistence as persistence,
         (select min(inhrelid::regclass::text) from pg_inherits where inhparent = c.oid) as child,
         (select min(format('%I.%I', pn.nspname, p.relname))
          from pg_partition_tree(c.oid) t join pg_class p on p.oid = t.relid join pg_namespace pn on pn.oid = p.relnamespace
          where t.isleaf and (p.relpersistence <> 'p' or p.relkind = 'f')) as unlogged
  from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where c.oid = to_regclass($1)`;

// With -1 and not null: `character` and `bit` mean one character and one bit to a cast, `bpchar` and `"bit"` any number.
const FIND_COLUMNS = `
  select attname as name, format_type(atttypid, -1) as "typeName",
         (with recursive chain (oid) as (select atttypid union all select t.typbasetype from chain join pg_type t using (oid))
          select oid::int8::text from chain join pg_type t using (oid) where t.typtype <> 'd') as "typeOid",
         exists (select from pg_index where indrelid = attrelid and indisprimary and attnum = any (indkey))::text as "isPrimary",
         attisdropped::text as dropped
  from pg_attribute
  where attrelid = $1::oid and attnum > 0 and attgenerated = ''
  order by attnum`;

/** Finds and checks the outbox table. */
export async function findOutboxTable(sql: pg.Client, outbox: OutboxTable): Promise<TableFacts> {
  const given = outbox.table.split('.').map(quoteName).join('.');
  const found = await sql.query<Record<string, string>>(FIND_TABLE, [given]);
  const row = found.rows[0];
  const kind = row?.['kind'];
  if (row === undefined || (kind !== 'r' && kind !== 'p')) {
    throw postgresError(
      'PG_TABLE_MISSING',
      row === undefined
        ? `There is no table ${JSON.stringify(outbox.table)} in this database, or it is not on the search path.`
        : `${JSON.stringify(outbox.table)} is not a table.`,
      'Create it, or correct outbox.table (names are exact: case counts, and schema.table names the schema).',
    );
  }
  const schema = row['schema'] ?? '';
  const name = `${schema}.${row['name'] ?? ''}`;
  const sqlName = `${quoteName(schema)}.${quoteName(row['name'] ?? '')}`;
  if (row['persistence'] !== 'p') {
    throw postgresError(
      'PG_TABLE_UNLOGGED',
      `The table ${name} is ${row['persistence'] === 'u' ? 'unlogged' : 'temporary'}: its rows never reach the log.`,
      `Run: alter table ${name} set logged;`,
    );
  }
  const partition = row['unlogged'] ?? null;
  if (partition !== null) {
    throw postgresError(
      'PG_TABLE_UNLOGGED',
      `The partition ${partition} of ${name} is unlogged or foreign: its rows never reach the log.`,
      `Run: alter table ${partition} set logged; or detach it. Rows that it already holds are delivered only by start: 'snapshot'.`,
    );
  }
  // The publication gives rows of partitions the root's name. Rows of children keep the child's, and a query has both.
  const child = row['child'] ?? null;
  if (kind === 'r' && child !== null) {
    throw postgresError(
      'PG_TABLE_INHERITED',
      `Other tables inherit from ${name}: the log has what is inserted into them under their names, so those rows would not be delivered.`,
      `Make it a partitioned table, or end the inheritance: alter table ${child} no inherit ${sqlName}; To deliver the child's rows, after those already in the log: insert into ${sqlName} overriding system value select * from ${child};`,
    );
  }
  const columns = await sql.query<Record<string, string>>(FIND_COLUMNS, [row['oid']]);
  const facts: TableFacts = {
    oid: Number(row['oid']),
    name,
    sqlName,
    partitioned: kind === 'p',
    primaryKey: columns.rows.filter(({ isPrimary }) => isPrimary === 'true').map(({ name }) => name ?? ''),
    layout: columns.rows.map(({ name, dropped }) => (dropped === 'true' ? null : (name ?? ''))),
    columns: columns.rows
      .filter(({ dropped }) => dropped !== 'true')
      .map((column) => ({
        name: column['name'] ?? '',
        typeOid: Number(column['typeOid']),
        typeName: column['typeName'] ?? '',
      })),
  };
  return facts;
}

export function tableRenamed(name: string, today: string, position: string): Error {
  return postgresError(
    'PG_TABLE_CHANGED',
    `The outbox table ${name} is called ${today} now.`,
    'Its rows are in the stream under either name: name it in outbox: { table } as it is called now, or give it the old name back.',
    { position },
  );
}
