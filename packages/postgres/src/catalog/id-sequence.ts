import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { SEQUENCES, type MappedTable } from './table.js';

/** The oids of int8, int2, int4 and numeric. */
const INTEGER_TYPES: ReadonlySet<number> = new Set([20, 21, 23, 1_700]);

export function hasIntegerId({ table, outbox }: MappedTable): boolean {
  return table.columns.some(({ name, typeOid }) => name === outbox.id && INTEGER_TYPES.has(typeOid));
}

/**
 * The statement that advances the table's sequence past `id`, unless it is already further. Null unless the id column
 * is an identity or defaults to an ascending sequence whose range includes `id`. Reads only the catalog, so it needs no
 * privilege on the sequence.
 */
export async function advanceSequenceStatement(
  sql: pg.Client,
  { table, outbox }: MappedTable,
  id: bigint,
): Promise<string | null> {
  const { rows } = await sql.query<{ name: string }>(
    `select format('%I.%I', n.nspname, c.relname) as name
     from pg_attribute a, pg_sequence s join pg_class c on c.oid = s.seqrelid join pg_namespace n on n.oid = c.relnamespace
     where a.attrelid = $1::oid and a.attname = $2 and s.seqincrement > 0 and $3::numeric between s.seqmin and s.seqmax
       and s.seqrelid in ${SEQUENCES}
     group by 1`,
    [table.oid, outbox.id, String(id)],
  );
  const [sequence, another] = rows;
  if (sequence === undefined || another !== undefined) return null;
  const { name } = sequence;
  return `select setval(${postgresLiteral(name)}, ${String(id)}) from ${name} where last_value <= ${String(id)};`;
}
