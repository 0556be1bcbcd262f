import { databaseOf, StrandlineError, type IdentifiedDatabase, type SourceDatabase } from '@strandline/core';
import { SetupError, type ConnectionTarget } from '@strandline/source-kit/setup';
import type { Configured } from '../init/configured.js';
import { leadsTo, mayHaveSuffix, roleAt } from '../init/login-suffix.js';
import { createLog } from '../output/log.js';

/* A set-up has two URLs, the administrator's and the config's. These checks keep it from acting on two environments at once. */

export async function placeOf(database: SourceDatabase, url?: string): Promise<string> {
  return (await identify((url === undefined ? undefined : databaseOf(database.at(url))) ?? database)).place;
}

function identify(database: SourceDatabase): Promise<IdentifiedDatabase> {
  return database.identify({
    pipeline: 'setup',
    signal: new AbortController().signal,
    log: createLog('silent'),
  });
}

/**
 * The role to which the pipeline's login leads. The server names it, also when it refuses the login, as it does before the role exists.
 * If the gateway answers instead, the login is taken to have the administrator's suffix.
 *
 * @param adminRole to which the administrator's login leads
 */
export async function roleOf(
  { database, settings: { user } }: Configured,
  admin: ConnectionTarget,
  adminRole: string,
): Promise<string> {
  if (user === null || user === admin.user) return adminRole;
  if (!mayHaveSuffix(user)) return user;
  const answer = await identify(database).catch((error: unknown) => {
    if (error instanceof StrandlineError) return error;
    throw error;
  });
  if (!(answer instanceof Error) && answer.user !== undefined && leadsTo(user, answer.user))
    return answer.user;
  const named =
    answer instanceof Error ? /\b(?:user|role) (["'])(.+?)\1/.exec(answer.message)?.[2] : undefined;
  return named !== undefined && named !== user && leadsTo(user, named) ? named : roleAt(admin, user);
}

/** Throws `SETUP_URL` unless the names in the config fit the administrator's database. */
export function checkNames(configured: Configured, admin: ConnectionTarget): void {
  const { database, settings } = configured;
  const { database: name } = settings;
  if (database.kind !== admin.protocol || (name !== null && !admin.target.endsWith(`/${name}`)))
    throw otherDatabase(configured, admin, `the ${database.kind} database ${name ?? ''}`);
}

/**
 * Throws `SETUP_URL` if the pipeline's connection reaches another server. Their addresses can differ, as behind a pooler.
 *
 * @returns the error of its login, or null
 */
export async function checkLogin(
  configured: Configured,
  admin: ConnectionTarget,
  place: string,
): Promise<Error | null> {
  try {
    if ((await placeOf(configured.database)) === place) return null;
  } catch (error) {
    if (error instanceof StrandlineError) return error;
    throw error;
  }
  throw otherDatabase(configured, admin, 'a database on another server');
}

function otherDatabase({ options }: Configured, { target }: ConnectionTarget, own: string): Error {
  return new SetupError(
    'SETUP_URL',
    `The administrator's URL names ${target}, but the pipeline ${options.name} connects to ${own}.`,
    'Give both URLs the same database. For another environment, name its env file with --variables. If the config reads several databases, set up each with --pipeline and --url.',
  );
}
