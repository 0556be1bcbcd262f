import { printableSql, quoteName } from '@strandline/sql';

/** The role that owns an object, and so can alter it and grant privileges on it. */
export interface Owner {
  readonly name: string;
  /** A role that can log in and has the owner's privileges: the session's own if it has them. Otherwise `name`. */
  readonly login: string;
  /** The session has the owner's privileges. */
  readonly isSession: boolean;
  /** The session may make itself a member of the owner. */
  readonly isGrantable: boolean;
  /** `login` has CREATE on the database, which creating a publication needs. */
  readonly mayCreate: boolean;
}

/**
 * A condition on a row of pg_roles: the session may grant and alter this role. Before Postgres 16, CREATEROLE covers
 * every role but a superuser.
 */
export function isAdministered(role: string): string {
  return `(current_setting('is_superuser') = 'on' or not ${role}.rolsuper and (
    pg_has_role(${role}.oid, 'member with admin option') or current_setting('server_version_num')::int < 160000
      and (select rolcreaterole from pg_roles where rolname = current_user)))`;
}

/** An SQL expression: the `Owner` with this oid. */
export function ownerWithOid(oid: string): string {
  return `(select json_build_object('name', o.rolname, 'login', login, 'isSession', pg_has_role(o.oid, 'usage'),
      'isGrantable', ${isAdministered('o')}, 'mayCreate', has_database_privilege(login, current_database(), 'create'))
    from pg_roles o, lateral (select case when pg_has_role(o.oid, 'usage') then current_user when o.rolcanlogin then o.rolname
      else coalesce((select l.rolname from pg_roles l where l.rolcanlogin and pg_has_role(l.oid, o.oid, 'usage')
        order by l.rolsuper, l.oid limit 1), o.rolname) end as login) chosen
    where o.oid = ${oid})`;
}

export function distinctOwners(owners: readonly Owner[]): Owner[] {
  return [...new Map(owners.map((owner) => [owner.login, owner])).values()];
}

/**
 * Adds a comment that says who can run the statement.
 *
 * @param role its names are quoted. A line break in one would otherwise end the comment.
 */
export function asRole(statement: string, role: string): string {
  return `${printableSql(statement)} -- as ${printableSql(role)}`;
}

/** Adds a comment that names the role that can run a statement which needs the privileges of all these owners. */
export function asOwner(statement: string, ...owners: readonly Owner[]): string {
  const logins = distinctOwners(owners).map(({ login }) => quoteName(login));
  return asRole(
    statement,
    logins.length === 1 ? logins.join() : `a member of ${logins.join(' and ')}, or a superuser`,
  );
}

/** The statements before and after CREATE PUBLICATION, for an owner of tables that lacks CREATE on the database. */
export function lendCreate(database: string, { login }: Owner): { grant: string; revoke: string } {
  const privilege = `create on database ${quoteName(database)}`;
  return {
    grant: `grant ${privilege} to ${quoteName(login)}`,
    revoke: `revoke ${privilege} from ${quoteName(login)}`,
  };
}
