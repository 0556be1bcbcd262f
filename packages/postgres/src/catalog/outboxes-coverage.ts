import type { OutboxSet } from '@strandline/source-kit';
import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { matching } from './outboxes.js';

/** Notices changes to the tables that match `outboxes`, and to their entries in a publication. It takes no lock on them. */
export class OutboxesCoverage {
  /** One row for each table. */
  readonly #tables: string;

  constructor(set: OutboxSet, publication: string, version: number) {
    // Publications of whole schemas came with version 15.
    const bySchema =
      version >= 150_000
        ? 'pg_publication_namespace s on (s.pnnspid, s.pnpubid) = (n.oid, p.oid)'
        : 'pg_publication_rel s on false';
    // `state` is constant, and keeps the fingerprints in saved offsets valid.
    this.#tables = `
      select c.oid, n.nspname, c.relname, c.relpersistence, coalesce(r.xmin, s.xmin) as joined, r.oid as entry,
        'published' as state,
        case when c.relhassubclass then (
          select count(*) from pg_inherits i join pg_class k on k.oid = i.inhrelid
          where i.inhparent = c.oid and (k.relpersistence <> 'p' or k.relkind = 'f' or not k.relispartition)
        ) end as defects
      from pg_class c join pg_namespace n on n.oid = c.relnamespace
        left join pg_publication p on p.pubname = ${postgresLiteral(publication)}
        left join pg_publication_rel r on (r.prrelid, r.prpubid) = (c.oid, p.oid)
        left join ${bySchema}
      where ${matching(set)}`;
  }

  /** Changes when a table or a partition is created or dropped, or gains or loses an entry in the publication. */
  async fingerprint(sql: pg.Client): Promise<string> {
    const { rows } = await sql.query<{ sum: string }>(
      `with recursive t as (${this.#tables}), family (oid, attached) as (
         select oid, 0::int8 from t where defects is not null
         union all select inhrelid, i.xmin::text::int8 from pg_inherits i join family on inhparent = oid)
       select (coalesce(sum(hashtextextended(t::text, 0)), 0) + (select coalesce(sum(attached), 0) from family))::text as sum from t`,
    );
    return rows[0]?.sum ?? '';
  }

  /** The oids of the tables that may have joined the publication within the log that the slot retains. */
  async joinedWithin(sql: pg.Client, slot: string): Promise<ReadonlySet<number>> {
    const { rows } = await sql.query<{ oid: string }>(
      `select t.oid::text from (${this.#tables}) t, pg_replication_slots s
       where s.slot_name = $1 and age(t.joined) between 0 and age(s.catalog_xmin)`,
      [slot],
    );
    return new Set(rows.map(({ oid }) => Number(oid)));
  }
}
