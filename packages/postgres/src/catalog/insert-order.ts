import type pg from 'pg';
import { SEQUENCES } from './table.js';
import { selectRows } from './query.js';

export interface ColumnSupport {
  readonly name: string;
  /** See `OrderColumn`. */
  readonly isAssigned: boolean;
  /** An index begins with it. */
  readonly isIndexed: boolean;
}

// A session that caches a sequence uses its values long after they were taken. An increment above 1 is the sign of an
// application that does the same, as Hibernate does.
const COLUMNS = `
  select a.attname as name,
    exists (select from pg_sequence where seqrelid in ${SEQUENCES} and seqincrement = 1 and seqcache = 1 and not seqcycle)
      as "isAssigned",
    exists (select from pg_index i join pg_class c on c.oid = i.indexrelid join pg_am m on m.oid = c.relam
      where i.indrelid = a.attrelid and i.indkey[0] = a.attnum and i.indisvalid and i.indpred is null
        and m.amname = 'btree') as "isIndexed"
  from pg_attribute a where a.attrelid = $1::oid and a.attnum > 0 and not a.attisdropped`;

export function readColumnSupport(sql: pg.Client, oid: number): Promise<ColumnSupport[]> {
  return selectRows(sql, COLUMNS, [oid]);
}

/** Whether a column's default is the start of the transaction, which precedes the lock of a key. */
export async function isTransactionStart(
  sql: pg.Client,
  table: number | string,
  column: string,
): Promise<boolean> {
  const { rowCount } = await sql.query(
    `select from pg_attrdef join pg_attribute on attrelid = adrelid and attnum = adnum
     where adrelid = $1 and attname = $2
       and pg_get_expr(adbin, adrelid) ~* 'now\\(\\)|transaction_timestamp|current_timestamp|localtimestamp'`,
    [table, column],
  );
  return rowCount === 1;
}
