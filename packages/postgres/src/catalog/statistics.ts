import type { QualifiedTable } from '@strandline/source-kit';
import type pg from 'pg';
import { selectRows } from './query.js';
import { LEAVES } from './table.js';

interface TableStatistics {
  /** An estimate; null if the server has none. */
  readonly rows: number | null;
  /** Rows written since the statistics were reset; null if the server does not count them. */
  readonly writes: { readonly inserted: number; readonly updated: number; readonly deleted: number } | null;
}

const STATISTICS = `
  select c.oid::int8 as oid,
    case when c.relkind = 'p' then (select sum(greatest(reltuples, 0))::int8 from pg_class where oid = any (array${LEAVES}))
      when c.reltuples < 0 then s.n_live_tup else c.reltuples::int8 end as rows,
    case when s.n_tup_ins is not null
      then json_build_object('inserted', s.n_tup_ins, 'updated', s.n_tup_upd, 'deleted', s.n_tup_del) end as writes
  from pg_class c left join pg_stat_user_tables s on s.relid = c.oid where c.oid = any ($1::oid[])`;

/** By the table's oid. A dropped table is left out. */
export async function readStatistics(
  sql: pg.Client,
  oids: readonly number[],
): Promise<ReadonlyMap<number, TableStatistics>> {
  const rows = await selectRows<TableStatistics & { oid: number }>(sql, STATISTICS, [oids]);
  return new Map(rows.map(({ oid, ...statistics }) => [oid, statistics]));
}

/** A table that stores rows of an outbox: the outbox itself, or one of its partitions. */
export interface Leaf extends QualifiedTable {
  /** An estimate. */
  readonly rows: number;
  /** With its indexes. */
  readonly bytes: number;
  /** Rows written since the statistics were reset. */
  readonly inserted: number;
  readonly deleted: number;
  /** The first column of each B-tree index that has all rows. */
  readonly indexed: readonly string[];
}

const LEAF_STATISTICS = `
  select s.schemaname as schema, s.relname as name,
    greatest(s.n_live_tup, case when s.n_tup_del = 0 then leaf.reltuples::int8 end) as rows,
    coalesce(pg_total_relation_size(leaf.oid), 0) as bytes, s.n_tup_ins as inserted, s.n_tup_del as deleted,
    array(select a.attname from pg_index i join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[0]
      join pg_class x on x.oid = i.indexrelid join pg_am m on m.oid = x.relam
      where i.indrelid = leaf.oid and m.amname = 'btree' and i.indisvalid and i.indpred is null) as indexed
  from unnest($1::text[], $2::text[]) t (schema, name) join pg_namespace n on n.nspname = t.schema::name
    join pg_class c on c.relnamespace = n.oid and c.relname = t.name::name
    cross join unnest(array${LEAVES}) stored (oid) join pg_class leaf on leaf.oid = stored.oid
    join pg_stat_user_tables s on s.relid = leaf.oid
  order by 1, 2`;

/** A table that does not exist has none. */
export function readLeaves(sql: pg.Client, tables: readonly QualifiedTable[]): Promise<Leaf[]> {
  return selectRows(sql, LEAF_STATISTICS, [
    tables.map(({ schema }) => schema),
    tables.map(({ name }) => name),
  ]);
}

/** The vacuum statistics of a table, summed over its partitions. */
export interface VacuumState {
  /** Quoted for SQL. Of several partitions, one with autovacuum off, or else the one with the most dead rows. */
  readonly table: string;
  readonly live: number;
  readonly dead: number;
  /** The last automatic or manual vacuum; null for never. */
  readonly vacuumedAt: string | null;
  /** Autovacuum is off for the server, or for one of the tables. */
  readonly off: 'server' | 'table' | null;
  /** autovacuum_vacuum_scale_factor: the share of dead rows that triggers a vacuum of a large table. */
  readonly scaleFactor: number;
}

const VACUUM = `
  select sum(s.n_live_tup) as live, sum(s.n_dead_tup) as dead,
    to_char(max(greatest(s.last_autovacuum, s.last_vacuum)) at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') as "vacuumedAt",
    case when not current_setting('autovacuum')::bool then 'server'
      when not bool_and(coalesce(o.enabled::bool, true)) then 'table' end as off,
    coalesce(max(o.scale::float8), current_setting('autovacuum_vacuum_scale_factor')::float8) as "scaleFactor",
    (array_agg(format('%I.%I', s.schemaname, s.relname) order by coalesce(o.enabled::bool, true), s.n_dead_tup desc))[1] as "table"
  from pg_class c, pg_class leaf join pg_stat_user_tables s on s.relid = leaf.oid, lateral (
    select (select option_value from pg_options_to_table(leaf.reloptions) where option_name = 'autovacuum_enabled') as enabled,
      (select option_value from pg_options_to_table(leaf.reloptions) where option_name = 'autovacuum_vacuum_scale_factor') as scale) o
  where c.oid = $1::oid and leaf.oid = any (array${LEAVES}) and leaf.relkind = 'r'
  having count(*) > 0`;

/** Null if no ordinary table stores its rows. */
export async function readVacuum(sql: pg.Client, oid: number): Promise<VacuumState | null> {
  return (await selectRows<VacuumState>(sql, VACUUM, [oid]))[0] ?? null;
}
