import mysql from 'mysql2';
import type { GoldenDatabase } from '../database.js';

type Dumped = Pick<GoldenDatabase, 'kind' | 'run'>;

/** Statements that recreate tables with their rows, read from the server's catalog. */
export async function dump(db: Dumped, tables: readonly string[]): Promise<string[]> {
  const statements: string[] = [];
  for (const table of tables)
    statements.push(...(await (db.kind === 'postgres' ? dumpPostgres : dumpMysql)(db, table)));
  return statements;
}

async function dumpMysql(db: Dumped, table: string): Promise<string[]> {
  const [created] = await db.run(`show create table ${table}`);
  const rows = await db.run(`select * from ${table}`);
  return [
    // The server leaves out the table's database.
    String(created?.['Create Table']).replace(/`\w+`/, `\`${table.replace('.', '`.`')}\``),
    ...rows.map(
      (row) =>
        `insert into ${table} values (${Object.values(row)
          .map((value) => mysql.escape(value as string))
          .join(', ')})`,
    ),
  ];
}

async function dumpPostgres(db: Dumped, table: string): Promise<string[]> {
  const texts = async (sql: string): Promise<string[]> =>
    (await db.run(sql)).map((row) => String(Object.values(row)[0]));
  const oid = `'${table}'::regclass`;
  const columns = await texts(`select concat_ws(' ', attname, format_type(atttypid, atttypmod),
      (select 'collate ' || quote_ident(collname) from pg_collation where oid = attcollation and collname <> 'default'),
      case when attnotnull then 'not null' end, 'default ' || pg_get_expr(adbin, adrelid),
      case when attidentity <> '' then format('generated %s as identity (start %s)',
        case attidentity when 'a' then 'always' else 'by default' end, nextval(pg_get_serial_sequence('${table}', attname))) end)
    from pg_attribute left join pg_attrdef on adrelid = attrelid and adnum = attnum
    where attrelid = ${oid} and attnum > 0 order by attnum`);
  const constraints = await texts(
    `select pg_get_constraintdef(oid) from pg_constraint where conrelid = ${oid} and contype in ('p', 'u')`,
  );
  const indexes = await texts(`select pg_get_indexdef(indexrelid) from pg_index
    where indrelid = ${oid} and indexrelid not in (select conindid from pg_constraint)`);
  const rows = await texts(`select quote_literal(t::text) from ${table} t`);
  return [
    `create table ${table} (${[...columns, ...constraints].join(', ')})`,
    ...indexes,
    ...rows.map((row) => `insert into ${table} overriding system value select (${row}::${table}).*`),
  ];
}
