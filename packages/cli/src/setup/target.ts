import { databaseOf, StrandlineError, type SourceDatabase } from '@strandline/core';
import { SetupError, type ConnectionTarget, type Database } from '@strandline/source-kit/setup';
import type { Configured } from '../init/configured.js';
import { describeMistake, mistakenTables } from '../init/other-environment.js';
import { createLog } from '../output/log.js';

/* A set-up has two URLs, the administrator's and the config's. These checks keep it from acting on two environments at once. */

export async function placeOf(database: SourceDatabase, url?: string): Promise<string> {
  const request = { pipeline: 'setup', signal: new AbortController().signal, log: createLog('silent') };
  return (
    await ((url === undefined ? undefined : databaseOf(database.at(url))) ?? database).identify(request)
  ).place;
}

/** Throws `SETUP_URL` unless the names in the config fit the administrator's database. */
export async function checkNames(
  configured: Configured,
  admin: ConnectionTarget,
  server: Database,
): Promise<void> {
  const { database, settings, pipeline } = configured;
  const { database: name } = settings;
  if (database.kind !== admin.protocol || (name !== null && !admin.target.endsWith(`/${name}`)))
    throw otherDatabase(configured, admin, `the ${database.kind} database ${name ?? ''}`);
  if (name === null || (pipeline.source.urlDatabase?.foreignTable ?? null) === null) return;
  const tables = await mistakenTables(configured, name, server);
  if (tables.length === 0) return;
  const { problem, remedy } = describeMistake(configured, name, tables);
  throw new SetupError('SETUP_TABLE', `${problem} Nothing was changed.`, remedy);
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
    'Give both URLs the same database. If the config reads several databases, set up each with --pipeline and --url.',
  );
}
