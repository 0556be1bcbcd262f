import { PUBLIC_ROLES } from '@strandline/sql';
import type pg from 'pg';
import { ownerWithOid, type Owner } from './owners.js';
import { selectRows } from './query.js';

/** A table whose rows a public role can read or write. */
export interface OpenTable {
  readonly sqlName: string;
  readonly owner: Owner;
  readonly roles: readonly string[];
  /** The grantees whose privileges they have, quoted. */
  readonly grantees: readonly string[];
  /** The privileges that a pipeline uses, if the session's role has them through one of these grantees. */
  readonly atStake: readonly string[];
}

/** Whether the role `r` has the privileges of this one. The oid 0 stands for PUBLIC, in ACLs and in policies. */
function includes(oid: string): string {
  return `(${oid} = 0 or pg_has_role(r.oid, nullif(${oid}, 0), 'usage'))`;
}

/** A policy for this role and command whose condition is, or is not, the constant false. Any other condition may admit a row. */
function hasPolicy(kind: string, comparison: '=' | '<>'): string {
  return `exists (select from pg_policy p where p.polrelid = c.oid and ${kind} and p.polcmd::text in (command.code, '*')
    and pg_get_expr(case when command.code = 'a' then coalesce(p.polwithcheck, p.polqual) else p.polqual end, c.oid) ${comparison} 'false'
    and exists (select from unnest(p.polroles) target where ${includes('target')}))`;
}

/*
 * A query that names a partition is checked against that partition's own privileges and policies, so each is judged by itself.
 * TRUNCATE does not count: row-level security cannot forbid it, and no HTTP API sends it.
 */
const OPEN_TABLES = `
  with roles as (
    select oid, rolname as name, rolsuper or rolbypassrls as bypasses from pg_roles where rolname = any ($2)
  ), outboxes as (
    select unnest($1::oid[]) as oid union select relid from unnest($1::oid[]) root, pg_partition_tree(root)
  ), tables as (
    table outboxes union select oid from pg_class where starts_with(relname, 'strandline_') and relkind in ('r', 'p')
  ), exposed as (
    select distinct c.oid as relid, r.oid, r.name from tables join pg_class c using (oid), roles r,
      (values ('select', 'r'), ('insert', 'a'), ('update', 'w'), ('delete', 'd')) command (privilege, code)
    where has_schema_privilege(r.name, c.relnamespace, 'usage')
      and case when command.code = 'd' then has_table_privilege(r.name, c.oid, command.privilege)
        else has_any_column_privilege(r.name, c.oid, command.privilege) end
      and (not c.relrowsecurity or r.bypasses or pg_has_role(r.oid, c.relowner, 'usage') and not c.relforcerowsecurity
        or ${hasPolicy('p.polpermissive', '<>')} and not ${hasPolicy('not p.polpermissive', '=')})
  ), grants as (
    select r.relid, a.grantee, lower(a.privilege_type) as privilege from exposed r join pg_class c on c.oid = r.relid,
      lateral (select c.relacl as acl union all select attacl from pg_attribute where attrelid = c.oid and not attisdropped) acls,
      aclexplode(acls.acl) a
    where a.grantee <> c.relowner and ${includes('a.grantee')}
  )
  select format('%I.%I', n.nspname, c.relname) as "sqlName", ${ownerWithOid('c.relowner')} as owner,
    array(select name from exposed where relid = c.oid order by 1) as roles,
    array(select distinct coalesce(nullif(grantee, 0)::regrole::text, 'public') from grants where relid = c.oid order by 1) as grantees,
    array(select distinct privilege from grants where relid = c.oid
      and (privilege in ('select', 'delete') or privilege in ('insert', 'update') and c.oid not in (table outboxes))
      and (grantee = 0 or pg_has_role(nullif(grantee, 0), 'usage')) order by 1) as "atStake"
  from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.oid in (select relid from exposed) order by 1`;

/**
 * The open tables among these outboxes, their partitions, and the tables that are named like those of an inbox or a SQL store.
 * It needs no privilege on them.
 */
export function readOpenTables(sql: pg.Client, oids: readonly number[]): Promise<OpenTable[]> {
  return selectRows(sql, OPEN_TABLES, [oids, PUBLIC_ROLES]);
}
