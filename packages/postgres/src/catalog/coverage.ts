import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { toPostgresMicros } from '../position/timestamps.js';
import type { TableFacts } from './table.js';

/**
 * A fingerprint of the catalog rows that decide whether an outbox insert reaches the stream. It is built from oids and
 * row versions, so a setting that was changed and changed back still shows. Each field is saved with the offset.
 */
export interface Coverage {
  /** The oid of the publication. */
  readonly publication: string;
  /** The oid of the table's own entry in the publication; empty if it has none. */
  readonly membership: string;
  /** The version of the publication's row, and the entries that publish the table through a parent or a schema. */
  readonly publicationVersion: string;
  /** The oid of the table that has the outbox's name. */
  readonly tableOid: string;
  /** Changes when the table or a partition is rewritten, which is the only trace that SET LOGGED leaves. */
  readonly storage: string;
  /** Changes when a partition is created, attached or removed. For a plain table it is 0, unless that has had a child since its last ANALYZE. */
  readonly partitions: string;
}

/** The coverage as of one transaction snapshot. */
interface CoverageReading {
  readonly coverage: Coverage;
  /** pg_current_snapshot(). */
  readonly snapshot: string;
  /** The server's clock, in microseconds since 2000-01-01 UTC. */
  readonly clock: bigint;
  /** A partition is unlogged or foreign, or a table inherits from the outbox. */
  readonly defective: boolean;
  /** A change that the snapshot does not see. Its commit may already be in the log. */
  readonly changing: 'publication' | 'table' | null;
}

type Row = Coverage & Omit<CoverageReading, 'coverage' | 'clock'> & { readonly millis: number };

/**
 * The statement that reads the coverage. It can run for every batch, so it has no parameters, which keeps
 * its plan cached, and takes no lock on the outbox (pg_partition_tree would wait for a migration). `offset 0` keeps
 * the planner from scanning all of pg_class.
 */
export function coverageStatement(publication: string, table: TableFacts | null, version: number): string {
  // Publications of whole schemas came with version 15. The pg_depend row changes when a table moves between schemas.
  const bySchema = `union all
    select 0, e.oid || '.' || coalesce((select max(d.xmin::text) from pg_depend d
             where d.classid = 'pg_class'::regclass and d.objid = l.oid and d.refobjid = e.pnnspid), ''), e.xmax
    from lineage l, pg_publication_namespace e
    where e.pnpubid = (select oid from publication)
      and e.pnnspid = (select relnamespace from pg_class where oid = l.oid)`;
  const name = table === null ? 'null' : `parse_ident(${postgresLiteral(table.sqlName)})`;
  return `
    with recursive
      publication as (select oid, xmin, xmax from pg_publication where pubname = ${postgresLiteral(publication)}),
      outbox as (
        select xmin, xmax, ${FAMILY_COLUMNS} from pg_class where relname = (${name}::name[])[2]
          and relnamespace = (select oid from pg_namespace where nspname = (${name}::name[])[1])),
      lineage as (select oid from outbox union all select relid from outbox o, pg_partition_ancestors(o.oid) where relid <> o.oid),
      family as (
        select ${FAMILY_COLUMNS} from outbox
        union all
        select child.* from family f, lateral (
          select ${FAMILY_COLUMNS} from pg_class where oid = any (array(
            select inhrelid from pg_inherits where inhparent = f.oid and not inhdetachpending)) offset 0) child
        where f.relhassubclass),
      entries (relid, version, xmax) as (
        select prrelid, oid::text, xmax from pg_publication_rel
        where prpubid = (select oid from publication) and prrelid = any (array(select oid from lineage))
        ${version >= 150_000 ? bySchema : ''})
    select pg_current_snapshot()::text as snapshot,
      (extract(epoch from clock_timestamp()) * 1000)::float8 as millis,
      coalesce((select oid::text from publication), '') as publication,
      coalesce((select version from entries where relid = (select oid from outbox)), '') as membership,
      concat_ws(',', (select xmin from publication),
        (select string_agg(version, ',' order by version) from entries where relid <> (select oid from outbox))
      ) as "publicationVersion",
      coalesce((select oid::text from outbox), '') as "tableOid",
      coalesce(sum(c.relfilenode::int8) filter (where c.relfilenode <> c.oid), 0)::text as storage,
      coalesce(sum((select xmin::text::int8 from pg_inherits where inhrelid = c.oid)) filter (where c.relispartition),
        (select xmin::text::int8 from outbox where relkind = 'r' and relhassubclass), 0)::text as partitions,
      coalesce(bool_or(c.relkind <> 'p' and (c.relpersistence <> 'p' or c.relkind <> 'r'
        or (not c.relispartition and c.oid <> (select oid from outbox)))), false) as defective,
      (select min(what) from (
          select 'publication' as what, xmax from publication
          union all select 'publication', xmax from entries
          union all select 'table', xmax from outbox) versions
        where ${IS_BEING_REPLACED}) as changing
    from family c`;
}

const FAMILY_COLUMNS = 'oid, relfilenode, relkind, relpersistence, relispartition, relhassubclass';
const OLDEST = 'pg_snapshot_xmin(pg_current_snapshot())';

/** For a visible catalog row: its xmax is a recent transaction that did not roll back. The sum widens it to 64 bits. */
const IS_BEING_REPLACED = `
  case when age(xmax) between 0 and age(${OLDEST}::xid)
    then pg_xact_status((${OLDEST}::text::int8 + age(${OLDEST}::xid) - age(xmax))::text::xid8) <> 'aborted' end`;

/** The session must not be inside a transaction, whose snapshot would hide changes. */
export async function readCoverage(sql: pg.Client, statement: pg.QueryConfig): Promise<CoverageReading> {
  const { rows } = await sql.query<Row>(statement);
  const [{ snapshot, millis, defective, changing, ...coverage }] = rows as [Row];
  return { coverage, snapshot, clock: toPostgresMicros(millis), defective, changing };
}

const SNAPSHOT_IF_UNCHANGED = `
  select pg_current_snapshot()::text as snapshot
  where (select xmin::text from pg_publication where oid = $1) = $2
    and ($3::oid = 0 or exists (select from pg_publication_rel where oid = $3))
    and ($4::oid = 0 or $5 = (
      select (select nspname from pg_namespace where oid = relnamespace) || '.' || relname from pg_class where oid = $4))`;

/**
 * pg_current_snapshot(), if a few lookups by oid prove that the table is published in it as before. Otherwise null, and
 * always for a table that is published through its schema or a parent: `readCoverage` has to decide.
 */
export async function snapshotIfUnchanged(
  sql: pg.Client,
  { publication, publicationVersion, membership, tableOid, table }: Coverage & { readonly table: string },
): Promise<string | null> {
  const { rows } = await sql.query<{ snapshot: string }>({
    name: 'strandline_snapshot',
    text: SNAPSHOT_IF_UNCHANGED,
    values: [Number(publication), publicationVersion, Number(membership), Number(tableOid), table],
  });
  return rows[0]?.snapshot ?? null;
}

/** Whether two fingerprints agree on how the table is published. A field that `before` lacks is not compared. */
export function isPublishedAlike(before: Partial<Coverage>, now: Coverage): boolean {
  return PUBLISHING.every((field) => (before[field] ?? now[field]) === now[field]);
}

const PUBLISHING = ['publication', 'membership', 'publicationVersion', 'tableOid'] as const;

/** Whether the publication or the table's entry in it is young enough to have changed within the slot's log. */
export async function changedWithinSlot(sql: pg.Client, slot: string, now: Coverage): Promise<boolean> {
  const { rows } = await sql.query(
    `select from pg_replication_slots s, (
       select xmin from pg_publication where oid::text = $2
       union all select xmin from pg_publication_rel where oid::text = $3) versions
     where s.slot_name = $1 and age(versions.xmin) between 0 and age(s.catalog_xmin)`,
    [slot, now.publication, now.membership],
  );
  return rows.length > 0;
}
