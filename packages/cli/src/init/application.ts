import { pasteable, strandline } from '@strandline/core';
/* What `init` does for the application in whose folder it runs. */
import path from 'node:path';
import {
  isStandardOutbox,
  optional,
  statement,
  type Choice,
  type ConnectionTarget,
  type Database,
  type OutboxAccess,
  type Step,
} from '@strandline/source-kit/setup';
import { env } from '@strandline/pipeline';
import { quoteName } from '@strandline/sql';
import { valueOf, type Variables } from '../config/contradiction.js';
import { defaultEnvFile, ENV_FILES, exportedVariables, isSet, ROLE_VARIABLE } from '../config/dotenv.js';
import { isFile, type Warn } from '../config/find-config.js';
import { databaseIn } from '../config/same-database.js';
import { loginOf, relationTo } from './connection-url.js';
import { valueIn } from './env-text.js';
import { loginAt, roleAt } from './login-suffix.js';
import { textOf } from './variables.js';

const NEXT_CONFIGS = ['next.config.ts', 'next.config.mjs', 'next.config.js'];

/** The application's DATABASE_URL in its env file; null if it has none. */
export function urlInDotenv(file = '.env'): string | null {
  return isFile(path.resolve(file)) ? valueIn(textOf(path.resolve(file)), 'DATABASE_URL') : null;
}

/** The administrator's URL without `--url`. `.env` goes before `.env.strandline`, where DATABASE_URL is the role's or the application's. */
export function defaultAdministrator(): string | null {
  const url = env('DATABASE_URL', '');
  const isSaved = !isSet(exportedVariables(), 'DATABASE_URL') && url === urlInDotenv(ENV_FILES[0]);
  if (url === '') return urlInDotenv();
  return isSaved ? (urlInDotenv() ?? url) : url;
}

/**
 * The env file that `init` and `setup` load without `--dotenv`. They write the role's URL to a file, so that one need not have it yet.
 * `.env.strandline` is left out if it is for a database of another name than the administrator's: with its REDIS_URL, a reset of the
 * test database could discard another environment's offset.
 *
 * @param named the file of `--variables`
 */
export function envFileOfSetup(
  named: string | undefined,
  url: string | undefined,
  warn: Warn,
): string | undefined {
  if (named === undefined && isSet(process.env, ROLE_VARIABLE)) return undefined;
  const file = named ?? defaultEnvFile(process.env, warn) ?? ENV_FILES[0];
  if (!isFile(path.resolve(file))) return undefined;
  // Beside `.env`, a new `.env.strandline` would become every command's default.
  if (named !== undefined || file !== ENV_FILES[0]) return file;
  const text = textOf(path.resolve(file));
  const saved = databaseIn(valueIn(text, ROLE_VARIABLE) ?? valueIn(text, 'DATABASE_URL') ?? '');
  const admin = databaseIn(
    url ?? (valueOf(process.env, 'DATABASE_URL') || urlInDotenv()) ?? valueIn(text, 'DATABASE_URL') ?? '',
  );
  return saved === null || admin === null || saved.name === admin.name ? file : undefined;
}

/** Whether other commands load this file only with `--dotenv`, once it has the role's URL in `variable`. */
export function needsFlag(
  file: string,
  variable: string,
  exported: Variables = exportedVariables(),
): boolean {
  if (variable !== ROLE_VARIABLE || isSet(exported, variable)) return true;
  return ![ENV_FILES[0], defaultEnvFile(exported) ?? ENV_FILES[1]].includes(path.relative('', file));
}

/**
 * The user in the application's DATABASE_URL for this database; null if it is unknown. An exported URL of the administrator says
 * nothing about the application, but one in `.env` does.
 */
function applicationUser(connection: ConnectionTarget, role: string): string | null {
  const userOf = (url: string): string | null =>
    relationTo(connection, url) === 'same' ? roleAt(connection, loginOf(url).user) : null;
  const [exported, saved] = [userOf(process.env['DATABASE_URL'] ?? ''), userOf(urlInDotenv() ?? '')];
  if (exported !== null && exported !== role && !isAdministrator(connection, exported)) return exported;
  return saved === role ? null : saved;
}

function isAdministrator(connection: ConnectionTarget, user: string): boolean {
  return loginAt(connection, user) === connection.user;
}

/** What the application needs on the standard outbox. To be called before the table is created. */
export function outboxAccess(
  database: Database,
  connection: ConnectionTarget,
  choice: Choice,
): Promise<OutboxAccess> {
  return isStandardOutbox(choice)
    ? database.outboxAccess(choice, applicationUser(connection, choice.role))
    : Promise.resolve({ steps: [], notes: [] });
}

/**
 * The handler is still to be written, and most likely gets an inbox on the application's client. If that logs in as neither the
 * administrator nor the role, these steps spare a second visit of the administrator.
 *
 * @param schema of the SQL store, which the other steps create
 */
export async function inboxSteps(
  database: Database,
  connection: ConnectionTarget,
  { role }: Choice,
  schema: string,
): Promise<Step[]> {
  const user = applicationUser(connection, role);
  const account = user === null || isAdministrator(connection, user) ? null : await database.accountOf(user);
  if (account === null) return [];
  const { inboxStatements } = await import('@strandline/handlers/inbox');
  // A pool of the role finds this table on its search path.
  const users = connection.protocol === 'postgres' ? `${account}, ${quoteName(role)}` : account;
  const why = `Lets an inbox on the application's client, which logs in as ${String(user)}, record events.`;
  const inbox = inboxStatements(connection.protocol, { schema, name: 'strandline_inbox' }, users);
  return inbox.map((text) => optional(statement(`${text};`, why)));
}

/** Next.js bundles the server's dependencies, and cannot follow those that Strandline loads on demand. */
export function frameworkNotes(): string[] {
  const config = NEXT_CONFIGS.find((name) => isFile(path.resolve(name)));
  if (config === undefined && !/"next"\s*:/.test(textOf(path.resolve('package.json')))) return [];
  if (config !== undefined && /['"]strandline['"]/.test(textOf(path.resolve(config)))) return [];
  return [
    `If your Next.js application imports strandline, add this line to ${config ?? 'next.config.ts'}: serverExternalPackages: ['strandline'],`,
    `Run the pipeline beside next dev with ${pasteable(strandline('run', '--watch'), undefined).remedy}. A pipeline inside next dev would not see your edits.`,
  ];
}
