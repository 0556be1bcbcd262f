import { PUBLIC_ROLES } from '@strandline/sql';
import type pg from 'pg';
import { selectRows } from './query.js';

/** A role that may take the database's `pg_dump`, which fails at the first table or sequence that it cannot read. */
export interface DumpRole {
  readonly name: string;
  /** It may use the store's schema. */
  readonly mayUseSchema: boolean;
  /** It can read every existing table and sequence there. */
  readonly readsStore: boolean;
  /** The roles whose future tables and sequences it can read there. */
  readonly sharedBy: readonly string[];
}

// Extensions bring their own tables, and pg_dump leaves those out.
const DUMP_ROLES = `
  with tables as (
    select c.* from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.relkind in ('r', 'p') and n.nspname not in ('information_schema', $1) and n.nspname !~ '^pg_'
      and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')
  ), store as (select oid, nspacl from pg_namespace where nspname = $1),
  candidates as (
    select relowner as oid from tables
    union (select a.grantee from tables, aclexplode(relacl) a
      except select a.grantee from store, aclexplode(nspacl) a where a.privilege_type = 'CREATE'
      except select oid from pg_roles where rolname = $2)
  )
  select r.rolname as name, has_schema_privilege(r.oid, s.oid, 'usage') is true as "mayUseSchema",
    not exists (select from pg_class c where c.relnamespace = s.oid and c.relkind in ('r', 'S')
      and not has_table_privilege(r.oid, c.oid, 'select')) as "readsStore",
    array(select pg_get_userbyid(d.defaclrole)::text from pg_default_acl d, aclexplode(d.defaclacl) a
      where d.defaclnamespace = s.oid and d.defaclobjtype in ('r', 'S') and a.grantee = r.oid and a.privilege_type = 'SELECT'
      group by d.defaclrole having count(distinct d.defaclobjtype) = 2) as "sharedBy"
  from pg_roles r left join store s on true
  where not pg_has_role(r.oid, 'pg_read_all_data', 'usage')
    and not exists (select from pg_roles p where p.rolname = any ($3) and pg_has_role(p.oid, r.oid, 'usage'))
    and (r.oid = (select datdba from pg_database where datname = current_database())
      or r.oid in (select oid from candidates) and not exists (select from tables t
        where not (has_schema_privilege(r.oid, t.relnamespace, 'usage') and has_table_privilege(r.oid, t.oid, 'select'))
          or t.relrowsecurity and not r.rolbypassrls and (t.relforcerowsecurity or not pg_has_role(r.oid, t.relowner, 'usage'))))
  order by r.rolname`;

/**
 * The database's owner, and the roles that can read every row of every table, so that the store shows them no new data.
 * Superusers and members of pg_read_all_data need no grant. A pipeline's role counts only if it owns the database or a table.
 * A host's public role never counts, nor does a role whose privileges it has: what it may read is open to every browser.
 */
export function readDumpRoles(
  sql: pg.Client,
  storeSchema: string,
  pipelineRole: string,
): Promise<DumpRole[]> {
  return selectRows(sql, DUMP_ROLES, [storeSchema, pipelineRole, PUBLIC_ROLES]);
}
