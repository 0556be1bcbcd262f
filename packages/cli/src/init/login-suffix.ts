/*
 * Some gateways route by the end of a login, and pass on the rest: `role.branch` on PlanetScale, `role.project` behind Supabase's pooler,
 * `user@server` on Azure. A role's own name can have a dot or an @ too, so only the server can tell where the name ends.
 */
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { openDatabase } from './open-database.js';

export function mayHaveSuffix(login: string): boolean {
  return /[.@]/.test(login);
}

/** Whether the login is this role's name, with or without a suffix. */
export function leadsTo(login: string, role: string): boolean {
  return login === role || (login.startsWith(role) && mayHaveSuffix(login.charAt(role.length)));
}

/** Adds `suffix`. It connects only if the login may have one. */
export async function withSuffix(connection: ConnectionTarget): Promise<ConnectionTarget> {
  const { user } = connection;
  if (!mayHaveSuffix(user)) return connection;
  const role = await (await openDatabase(connection)).loginUser();
  return leadsTo(user, role) ? { ...connection, suffix: user.slice(role.length) } : connection;
}

/** The name with which a role logs in at this address. */
export function loginAt({ suffix = '' }: ConnectionTarget, role: string): string {
  return role + suffix;
}

/** The role to which a login at this address leads. */
export function roleAt({ suffix = '' }: ConnectionTarget, login: string): string {
  return suffix !== '' && login.endsWith(suffix) ? login.slice(0, -suffix.length) : login;
}
