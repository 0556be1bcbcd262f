import type pg from 'pg';

/** Whether an index begins with the column. */
export async function isIndexed(sql: pg.Client, table: number, column: string): Promise<boolean> {
  const { rowCount } = await sql.query(
    `select from pg_index i join pg_class c on c.oid = i.indexrelid join pg_am m on m.oid = c.relam
       join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[0]
     where i.indrelid = $1::oid and a.attname = $2 and i.indisvalid and i.indpred is null and m.amname = 'btree' limit 1`,
    [table, column],
  );
  return rowCount === 1;
}
