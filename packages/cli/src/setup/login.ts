import { createHash } from 'node:crypto';
import path from 'node:path';
import { StrandlineError } from '@strandline/core';
import { currentInvocation } from '@strandline/core/remedy';
import { env } from '@strandline/pipeline';
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { parseEnvFile } from '../config/dotenv.js';
import { addressesOf, isSameAddress, type Variables } from '../config/env-files/addresses.js';
import { wordsOf } from '../config/env-files/env-file.js';
import { refuseContradiction } from '../config/env-files/contradiction.js';
import { CliError } from '../errors.js';
import { urlInDotenv } from '../init/application.js';
import { withPassword } from '../init/ask-target.js';
import {
  loginOf,
  parseTarget,
  refuseReference,
  relationTo,
  shownUrl,
  urlOf,
} from '../init/connection-url.js';
import { loginAt, withSuffix } from '../init/login-suffix.js';
import { openDatabase } from '../init/open-database.js';
import { DEFAULT_ENV_FILE, DEFAULT_ROLE, ROLE_VARIABLE } from '../init/options.js';
import { newPassword, roleVariableOf, textOf } from '../init/variables.js';

/** The longest user name of MySQL. */
const ROLE_LIMIT = 32;

/** The two URLs of the command `setup`. */
export interface Logins {
  /** Null if only the pipeline's own URL is known. */
  readonly admin: ConnectionTarget | null;
  /** The variable from which the config takes the role's URL. */
  readonly variable: string;
  /** The value that this command has given it; null if the user or the env file has one for this database. */
  readonly chosen: { readonly url: string; readonly hasPassword: boolean } | null;
  /** The env file has no URL yet. One of another environment is never replaced. */
  readonly maySave: boolean;
  /** The role's URL for this database is in the env file, or is about to be saved there. */
  readonly isInFile: boolean;
}

/**
 * Finds both URLs, and puts the role's into the environment, where the config reads it. So it does with the env file's other variables,
 * unless the file is another database's.
 *
 * @param isScript no role will be created
 */
export async function findLogins(
  configFile: string,
  envFile: string,
  flag: string | undefined,
  isScript: boolean,
): Promise<Logins> {
  const text = textOf(path.resolve(envFile));
  const variable = roleVariableOf(textOf(configFile), text, DEFAULT_ROLE);
  const given = flag ?? (env('DATABASE_URL', '') || urlInDotenv());
  const admin = given === null ? null : withPassword(given);
  // The config is loaded in this process, and an application may take its own options from the command line.
  if (flag !== undefined) process.argv = process.argv.map((word) => word.replace(flag, () => shownUrl(flag)));
  // A config may read DATABASE_URL, which is also this command's variable.
  const isSet = env(variable, '') !== '' && (variable === ROLE_VARIABLE || flag !== undefined);
  const { variables } = parseEnvFile(text);
  const saved = variables.get(variable);
  const own = Object.fromEntries(variables);
  const place = addressesOf(own).get(variable);
  const isOfOther =
    place !== undefined &&
    (isSet ? !isSameAddress(place, env(variable)) : admin !== null && relationTo(admin, place) !== 'same');
  // Nobody has chosen the default file if the URLs lead elsewhere, or if the role's is exported. DATABASE_URL is the administrator here.
  if (envFile !== DEFAULT_ENV_FILE || !(isSet || isOfOther))
    refuseContradiction(envFile, { ...own, DATABASE_URL: undefined }, process.env);
  if (isOfOther) refuseBorrowing(envFile, own, configFile, variable);
  else for (const [name, value] of variables) if (name !== variable) process.env[name] ??= value;
  // In any other config, DATABASE_URL may be the source's, and its user would become the pipeline's role.
  if (admin !== null && wordsOf(configFile).has(ROLE_VARIABLE)) await exportApplication(admin, envFile);
  const logins = { admin, variable, chosen: null, maySave: saved === undefined, isInFile: false };
  if (isSet) return logins;
  refuseReference(saved ?? '', `${variable} in ${envFile}`);
  if (saved !== undefined && (admin === null || relationTo(admin, saved) === 'same')) {
    process.env[variable] = saved;
    return { ...logins, isInFile: true };
  }
  if (admin === null) return logins;
  const { user, password } =
    saved !== undefined && relationTo(admin, saved) === 'same server'
      ? loginOf(saved)
      : await chooseRole(admin, isScript);
  const url = urlOf(admin, user, password);
  process.env[variable] = url;
  if (saved !== undefined && password !== null && password !== loginOf(saved).password)
    throw new CliError(
      'CLI_INIT_FILE',
      `${envFile} has the URL of another server than ${admin.target}, so a new password could not be saved. Nothing was changed.`,
      `Name another file with --variables, or set ${variable} to the URL that the pipeline is to use.`,
    );
  return {
    ...logins,
    chosen: { url, hasPassword: password !== null },
    isInFile: logins.maySave && password !== null,
  };
}

/**
 * Throws `PIPELINE_CONFIG` if the config names an address that only another database's file has. With production's REDIS_URL,
 * `setup --reset` on staging could discard production's offset.
 */
function refuseBorrowing(envFile: string, saved: Variables, configFile: string, variable: string): void {
  const [words, exported] = [wordsOf(configFile), addressesOf(process.env)];
  const names = [...addressesOf(saved).keys()].filter(
    (name) => name !== variable && words.has(name) && !exported.has(name),
  );
  if (names.length === 0) return;
  throw new StrandlineError(
    'PIPELINE_CONFIG',
    `The config needs ${names.join(', ')}, and ${envFile} is for another database. Nothing was changed.`,
    "Export the config's variables for this database, or put them in a file of its own, and name that with --variables.",
  );
}

/**
 * The administrator may be exported as DATABASE_URL, which hides the application's URL in an env file. An inbox's client would then log in
 * as the administrator, and its real user would get no grant. So the config gets the file's URL, if that is a working login to this database.
 */
async function exportApplication(admin: ConnectionTarget, envFile: string): Promise<void> {
  const userOf = (url: string | null): string | null =>
    url !== null && relationTo(admin, url) === 'same' ? loginOf(url).user : null;
  if (userOf(process.env['DATABASE_URL'] ?? null) !== admin.user) return;
  for (const file of [currentInvocation().dotenv ?? envFile, envFile, '.env']) {
    const url = urlInDotenv(file);
    const user = userOf(url);
    if (url === null || user === null) continue;
    if (user !== admin.user && (await mayLogIn(url, user))) process.env['DATABASE_URL'] = url;
    return;
  }
}

async function mayLogIn(url: string, user: string): Promise<boolean> {
  try {
    await (await openDatabase(parseTarget(url))).accountOf(user);
    return true;
  } catch (error) {
    if (error instanceof StrandlineError) return false;
    throw error;
  }
}

/** A role belongs to the whole server. If another database has the usual one, its password is unknown, and this one gets its own. */
async function chooseRole(
  admin: ConnectionTarget,
  isScript: boolean,
): Promise<{ readonly user: string; readonly password: string | null }> {
  const server = await openDatabase(admin);
  const routed = await withSuffix(admin);
  const own = ownRole(admin.target.slice(admin.target.indexOf('/') + 1));
  for (const user of [DEFAULT_ROLE, own])
    if (isScript || (await server.hasStoreFor(user))) return { user: loginAt(routed, user), password: null };
  for (const user of [DEFAULT_ROLE, own])
    if ((await server.accountOf(user)) === null)
      return { user: loginAt(routed, user), password: newPassword() };
  return { user: loginAt(routed, own), password: null };
}

function ownRole(database: string): string {
  const name = `${DEFAULT_ROLE}_${database}`;
  if (name.length <= ROLE_LIMIT && /^\w+$/.test(name)) return name;
  const hash = createHash('sha256').update(database).digest('hex').slice(0, 8);
  return `${name.replaceAll(/\W/g, '_').slice(0, ROLE_LIMIT - hash.length - 1)}_${hash}`;
}
