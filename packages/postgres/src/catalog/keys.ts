import type { QualifiedTable } from '@strandline/source-kit';
import type pg from 'pg';
import { selectRows } from './query.js';
import { LEAVES } from './table.js';

export interface TableKeys {
  /** Each unique index on plain columns. */
  readonly uniqueKeys: readonly UniqueKey[];
  /** The table or those of its partitions that have no replica identity. The names are quoted for SQL. */
  readonly withoutReplicaIdentity: readonly string[];
}

interface UniqueKey {
  readonly columns: readonly string[];
  /** False for a partial or invalid index. */
  readonly coversAllRows: boolean;
}

// Rows are updated and deleted in the leaves, so each leaf needs a replica identity: FULL, an index, or a primary key
// that is not deferrable.
const KEYS = `
  select c.oid::int8 as oid,
    array(select json_build_object('coversAllRows', i.indisvalid and i.indpred is null, 'columns',
        array(select a.attname from unnest(i.indkey[0:i.indnkeyatts - 1]) with ordinality k (attnum, number)
          join pg_attribute a on a.attrelid = c.oid and a.attnum = k.attnum order by k.number))
      from pg_index i where i.indrelid = c.oid and i.indisunique and i.indexprs is null) as "uniqueKeys",
    array(select format('%I.%I', n.nspname, leaf.relname) from pg_class leaf join pg_namespace n on n.oid = leaf.relnamespace
      where leaf.oid = any (array${LEAVES}) and (leaf.relreplident = 'n' or leaf.relreplident = 'd' and not exists (
        select from pg_index i where i.indrelid = leaf.oid and i.indisprimary and i.indimmediate))
      order by 1) as "withoutReplicaIdentity"
  from pg_class c where c.oid = any ($1::oid[])`;

/** By the table's oid. A dropped table is left out. */
export async function readKeys(
  sql: pg.Client,
  oids: readonly number[],
): Promise<ReadonlyMap<number, TableKeys>> {
  const rows = await selectRows<TableKeys & { oid: number }>(sql, KEYS, [oids]);
  return new Map(rows.map(({ oid, ...keys }) => [oid, keys]));
}

/** Whether the table exists, and its schema has no index of this name. */
export async function existsWithoutIndex(
  sql: pg.Client,
  table: QualifiedTable,
  index: string,
): Promise<boolean> {
  const found = await selectRows<{ name: string }>(
    sql,
    `select c.relname as name from pg_class c join pg_namespace n on n.oid = c.relnamespace
     where n.nspname = $1 and c.relname in ($2, $3)`,
    [table.schema, table.name, index],
  );
  return found.length === 1 && found[0]?.name === table.name;
}
