import type pg from 'pg';
import { drawn, names, type Selected } from './columns.js';
import type { PostgresColumn } from './postgres-types.js';

/** As the source's own sessions are set, which the server's defaults, roles and databases may not change. */
const PRINTED = `SET datestyle = 'ISO,YMD'; SET intervalstyle = 'postgres'; SET timezone = 'UTC'; SET extra_float_digits = 1;
  SET bytea_output = 'hex'; SET lc_monetary = 'C'; SET xmlbinary = 'base64'; SET xmloption = content;
  SET standard_conforming_strings = on; SET array_nulls = on`;

/** The columns c0, c1, … in a table. */
export function declared(columns: readonly PostgresColumn[]): string {
  return columns.map(({ type }, index) => `c${String(index)} ${type}`).join(', ');
}

/** Inserts what was drawn, in one statement; resolves with the number of rows. */
export async function insertDrawn(
  sql: pg.ClientBase,
  columns: readonly PostgresColumn[],
  chosen?: readonly (readonly (string | null)[])[],
  table = 'outbox',
): Promise<number> {
  const values = chosen ?? (await drawn(columns));
  const casts = columns.map(({ type }, index) => `v.c${String(index)}::${type}`);
  const given = columns.map((_, index) => `$${String(index + 1)}::text[]`);
  await sql.query(
    `INSERT INTO ${table} (id, ${names(columns.length).join(', ')}) SELECT v.id + (SELECT count(*) FROM ${table}), ${casts.join(', ')}
       FROM unnest(${given.join(', ')}) WITH ORDINALITY v (${names(columns.length).join(', ')}, id)`,
    values as (string | null)[][],
  );
  return values[0]?.length ?? 0;
}

export async function inSession<T>(pool: pg.Pool, work: (sql: pg.PoolClient) => Promise<T>): Promise<T> {
  const session = await pool.connect();
  try {
    await session.query(PRINTED);
    return await work(session);
  } finally {
    session.release(true);
  }
}

/** What SELECT gives, in the server's own texts. */
export async function selected(sql: pg.ClientBase, count: number, table = 'outbox'): Promise<Selected> {
  const { rows } = await sql.query<string[]>({
    text: `SELECT id, ${names(count).join(', ')} FROM ${table}`,
    rowMode: 'array',
    types: { getTypeParser: () => (text: string) => text },
  } as unknown as pg.QueryArrayConfig);
  return new Map(rows.map(([id = '', ...texts]) => [id, texts]));
}

/** Gives the sessions of a database other defaults for every setting that changes how values are printed or parsed. */
export async function changeDefaults(sql: pg.ClientBase, database: string): Promise<void> {
  const { rows } = await sql.query<{ locale: string }>(
    "SELECT coalesce(max(collcollate), 'C') AS locale FROM pg_collation WHERE collprovider = 'c' AND collname ~ '^[a-z]{2}_'",
  );
  // Postgres 19 has only standard strings.
  const from19 = await sql.query("SELECT WHERE current_setting('server_version_num')::int >= 190000");
  const settings = {
    datestyle: 'German, DMY',
    intervalstyle: 'sql_standard',
    timezone: 'Asia/Kathmandu',
    extra_float_digits: '-5',
    bytea_output: 'escape',
    lc_monetary: rows[0]?.locale ?? 'C',
    xmlbinary: 'hex',
    xmloption: 'document',
    client_encoding: 'LATIN1',
    standard_conforming_strings: from19.rowCount === 0 ? 'off' : 'on',
    array_nulls: 'off',
  };
  for (const [name, value] of Object.entries(settings))
    await sql.query(`ALTER DATABASE ${database} SET ${name} = '${value}'`);
}
