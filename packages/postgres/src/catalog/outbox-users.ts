import type { QualifiedTable } from '@strandline/source-kit';
import type pg from 'pg';
import { isAdministered } from './owners.js';
import { selectRows } from './query.js';

/** A role of the application, and what it may do with the outbox. A missing outbox counts as the session's. */
export interface OutboxUser {
  readonly name: string;
  /** It owns all other tables of the outbox's schema, so it is the one that runs the migrations. */
  readonly ownsOthers: boolean;
  /** It has the privileges of the outbox's owner. */
  readonly mayAlter: boolean;
  readonly mayInsert: boolean;
  /**
   * Whether the session can give it a table, and keep the owner's privileges: at once, after it has made itself a member of the role,
   * or not at all.
   */
  readonly takesTable: 'now' | 'as member' | 'never';
}

/*
 * Only a superuser can give a table to a role that may not create one in the schema. On RDS, a member of rds_iam cannot log in
 * with a password, even if it is only an indirect member, so joining such a role would lock the administrator out.
 */
const OUTBOX_USERS = `
  with owners as (
    select distinct c.relowner as oid from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where n.nspname = $1 and c.relkind in ('r', 'p') and c.relname !~ '^strandline_'
      and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')
  ), sole as (select oid from owners where (select count(*) from owners) = 1)
  select r.rolname as name, r.oid in (select oid from sole) as "ownsOthers",
    pg_has_role(r.oid, coalesce(c.relowner, me.oid), 'usage') as "mayAlter",
    has_table_privilege(r.oid, c.oid, 'insert') is true as "mayInsert",
    case when me.rolsuper then 'now'
      when has_schema_privilege(r.oid, n.oid, 'create') is not true then 'never'
      when pg_has_role(r.oid, 'usage') and pg_has_role(r.oid,
        case when current_setting('server_version_num')::int < 160000 then 'member' else 'set' end) then 'now'
      when ${isAdministered('r')} and me.rolinherit and not pg_has_role(r.oid, me.oid, 'member')
        and pg_has_role(r.oid, to_regrole('rds_iam'), 'member') is not true then 'as member'
      else 'never' end as "takesTable"
  from pg_roles r join pg_roles me on me.rolname = current_user
    left join pg_namespace n on n.nspname = $1
    left join pg_class c on c.relnamespace = n.oid and c.relname = $2
  where r.rolname = $3::name or r.oid in (select oid from sole)`;

/** The named role if it exists, and the owner of the schema's other tables if they have just one. */
export function readOutboxUsers(
  sql: pg.Client,
  { schema, name }: QualifiedTable,
  named: string | null,
): Promise<OutboxUser[]> {
  return selectRows(sql, OUTBOX_USERS, [schema, name, named]);
}
