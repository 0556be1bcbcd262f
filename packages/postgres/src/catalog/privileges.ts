import type { QualifiedTable } from '@strandline/source-kit';
import type pg from 'pg';
import { isAdministered, ownerWithOid, type Owner } from './owners.js';
import { selectRow, selectRows } from './query.js';
import { hidesRows, isRestricted } from './row-security.js';

/*
 * A `grantee` is the name of an existing role, or null for the session's own role. `init` passes `public` for a role
 * that it has yet to create, because a new role has the privileges of PUBLIC.
 */

/** A role's attributes. A superuser has every one of them, except perhaps `mayLogIn`. */
export interface RoleFacts {
  readonly name: string;
  readonly isSuperuser: boolean;
  readonly mayLogIn: boolean;
  readonly mayReplicate: boolean;
  readonly mayCreateRoles: boolean;
  readonly bypassesRowSecurity: boolean;
  /** pg_stat_activity shows it the sessions of other roles in full. */
  readonly seesActivity: boolean;
  /** It is a member of rds_replication, which replaces the REPLICATION attribute on RDS and Aurora. */
  readonly hasRdsReplication: boolean;
  /** The session may grant this role and, with CREATEROLE, alter it. */
  readonly isAdministered: boolean;
}

const ROLE = `
  select rolname as name, rolsuper as "isSuperuser", rolcanlogin as "mayLogIn",
    rolreplication or rolsuper as "mayReplicate", rolcreaterole or rolsuper as "mayCreateRoles",
    rolbypassrls or rolsuper as "bypassesRowSecurity", pg_has_role(oid, 'pg_read_all_stats', 'usage') as "seesActivity",
    pg_has_role(oid, to_regrole('rds_replication'), 'member') is true as "hasRdsReplication",
    ${isAdministered('r')} as "isAdministered"
  from pg_roles r where rolname = coalesce($1::name, current_user)`;

export function readCurrentRole(sql: pg.Client): Promise<RoleFacts> {
  return selectRow(sql, ROLE, [null]);
}

export async function readRole(sql: pg.Client, name: string): Promise<RoleFacts | null> {
  return (await selectRows<RoleFacts>(sql, ROLE, [name]))[0] ?? null;
}

/** Other roles that can log in, for steps that the session's role may not run. Null if there is none. */
export interface Administrators {
  readonly superuser: string | null;
  /** It has CREATEROLE and is no superuser. */
  readonly roleManager: string | null;
}

/** @param role a manager that may administer this role is preferred, if the role exists */
export function readAdministrators(sql: pg.Client, role: string): Promise<Administrators> {
  return selectRow(
    sql,
    `select (select rolname from pg_roles where rolcanlogin and rolsuper order by oid limit 1) as superuser,
       (select rolname from pg_roles m where rolcanlogin and rolcreaterole and not rolsuper and rolname <> current_user
        order by pg_has_role(m.oid, (select oid from pg_roles where rolname = $1), 'member with admin option') desc, oid
        limit 1) as "roleManager"`,
    [role],
  );
}

export interface DatabasePrivileges {
  /** The grantee's name, quoted if SQL requires it. */
  readonly role: string;
  readonly mayConnect: boolean;
  /** It may create schemas and publications. */
  readonly mayCreate: boolean;
  /** Privileges are per object, so a grant on pg_largeobject is the only read-only one that covers them all. */
  readonly mayReadLargeObjects: boolean;
  readonly owner: Owner;
}

export function readDatabasePrivileges(
  sql: pg.Client,
  grantee: string | null = null,
): Promise<DatabasePrivileges> {
  return selectRow(
    sql,
    `select quote_ident(grantee) as role, has_database_privilege(grantee, current_database(), 'connect') as "mayConnect",
       has_database_privilege(grantee, current_database(), 'create') as "mayCreate",
       has_table_privilege(grantee, 'pg_catalog.pg_largeobject', 'select') as "mayReadLargeObjects",
       ${ownerWithOid('d.datdba')} as owner
     from coalesce($1::name, current_user) grantee, pg_database d where d.datname = current_database()`,
    [grantee],
  );
}

/** Each flag is false if the schema or table does not exist. */
export interface TablePrivileges {
  readonly exists: boolean;
  readonly mayUseSchema: boolean;
  readonly maySelect: boolean;
  readonly mayDelete: boolean;
  /** Row-level security can hide rows from the grantee. */
  readonly hidesRows: boolean;
  /** It can also keep the grantee from deleting rows. */
  readonly skipsDeletes: boolean;
  /** A restrictive policy applies to the grantee. */
  readonly isRestricted: boolean;
  /** The grantee has the privileges of the table's owner. */
  readonly isOwnedByGrantee: boolean;
  /** The session's role may grant usage on the schema, and select on the table. */
  readonly mayGrantUsage: boolean;
  readonly mayGrantSelect: boolean;
  /** For a missing table, the role that can create it: the session's, or else the schema's owner. */
  readonly owner: Owner;
  readonly schemaOwner: Owner;
  /** The session's role has the privileges of the table's owner, whoever the grantee is. */
  readonly isOwner: boolean;
}

/** One entry for each table, in the same order. It needs no privilege on the tables or their schemas. */
export function readTablePrivileges(
  sql: pg.Client,
  tables: readonly QualifiedTable[],
  grantee: string | null = null,
): Promise<(QualifiedTable & TablePrivileges)[]> {
  return selectRows(
    sql,
    `select t.schema, t.name, c.oid is not null as exists,
       has_schema_privilege(grantee, n.oid, 'usage') is true as "mayUseSchema",
       has_table_privilege(grantee, c.oid, 'select') is true as "maySelect",
       has_table_privilege(grantee, c.oid, 'delete') is true as "mayDelete",
       (${hidesRows()} or ${hidesRows('d')}) is true as "skipsDeletes",
       ${hidesRows()} is true as "hidesRows", ${isRestricted()} as "isRestricted",
       pg_has_role(g.oid, c.relowner, 'usage') is true as "isOwnedByGrantee",
       has_schema_privilege(n.oid, 'usage with grant option') is true as "mayGrantUsage",
       has_table_privilege(c.oid, 'select with grant option') is true as "mayGrantSelect",
       ${ownerWithOid(`coalesce(c.relowner, case when not has_schema_privilege(n.oid, 'create') then n.nspowner end, me.oid)`)} as owner,
       ${ownerWithOid('coalesce(n.nspowner, me.oid)')} as "schemaOwner",
       pg_has_role(c.relowner, 'usage') is true as "isOwner"
     from coalesce($3::name, current_user) grantee left join pg_roles g on g.rolname = grantee
       join pg_roles me on me.rolname = current_user
       cross join unnest($1::text[], $2::text[]) with ordinality t (schema, name, number)
       left join pg_namespace n on n.nspname = t.schema::name
       left join pg_class c on c.relnamespace = n.oid and c.relname = t.name::name
     order by t.number`,
    [tables.map(({ schema }) => schema), tables.map(({ name }) => name), grantee],
  );
}

/** A grantee's access to the schema of the SQL store. */
export interface StorePrivileges {
  readonly owner: Owner;
  readonly mayCreate: boolean;
  /** It can read and write every existing table. */
  readonly usesTables: boolean;
  /** The roles of the pipelines that use the store, and the grantee if it is a role. */
  readonly roles: readonly StoreRole[];
}

/** A role that may create tables in the store's schema. */
export interface StoreRole {
  readonly name: string;
  /** The session has this role's privileges, may grant itself the role, or neither. */
  readonly access: 'member' | 'grantable' | 'none';
  /** It can read and write every existing table. */
  readonly usesTables: boolean;
  /** The roles whose default privileges give it their future tables. */
  readonly sharedBy: readonly string[];
}

/** An inbox's table counts only if a pipeline's role has created it. Otherwise it is the application's. */
function usesTables(role: string): string {
  return `(select coalesce(bool_and(has_table_privilege(${role}, c.oid, privilege)), true)
    from pg_class c, unnest(array['SELECT', 'INSERT', 'UPDATE', 'DELETE']) privilege
    where c.relnamespace = n.oid and c.relkind = 'r' and (c.relname <> 'strandline_inbox' or c.relowner in
      (select grantee from aclexplode(n.nspacl) where privilege_type = 'CREATE' and grantee <> n.nspowner)))`;
}

// The schema's owner is left out, because it is usually an administrator.
const STORE_ROLES = `
  select r.rolname as name,
    case when pg_has_role(r.oid, 'USAGE') then 'member'
      when ${isAdministered('r')} then 'grantable'
      else 'none' end as access,
    ${usesTables('r.oid')} as "usesTables",
    array(select pg_get_userbyid(d.defaclrole) from pg_default_acl d
      where d.defaclnamespace = n.oid and d.defaclobjtype = 'r' and (select count(distinct a.privilege_type) = 4
        from aclexplode(d.defaclacl) a
        where a.grantee = r.oid and a.privilege_type in ('SELECT', 'INSERT', 'UPDATE', 'DELETE'))) as "sharedBy"
  from pg_roles r
  where r.rolname = $2::name or (r.oid <> n.nspowner
    and r.oid in (select grantee from aclexplode(n.nspacl) where privilege_type = 'CREATE'))
  order by r.rolname`;

/** Null if the schema does not exist. */
export async function readStorePrivileges(
  sql: pg.Client,
  schema: string,
  grantee: string,
): Promise<StorePrivileges | null> {
  const [store] = await selectRows<StorePrivileges>(
    sql,
    `select has_schema_privilege($2::name, n.oid, 'usage') and has_schema_privilege($2::name, n.oid, 'create') as "mayCreate",
       ${usesTables('$2::name')} as "usesTables", array(select to_json(one) from (${STORE_ROLES}) one) as roles,
       ${ownerWithOid('n.nspowner')} as owner
     from pg_namespace n where n.nspname = $1`,
    [schema, grantee],
  );
  return store ?? null;
}
