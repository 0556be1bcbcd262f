import { createHash } from 'node:crypto';
import path from 'node:path';
import { StrandlineError } from '@strandline/core';
import { amendInvocation, currentInvocation } from '@strandline/core/remedy';
import { env } from '@strandline/pipeline';
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { refuseContradiction } from '../config/contradiction.js';
import { exportedVariables, isSet } from '../config/dotenv.js';
import { CliError } from '../errors.js';
import { defaultAdministrator, needsFlag, urlInDotenv } from '../init/application.js';
import { withPassword } from '../init/ask-target.js';
import {
  loginOf,
  parseTarget,
  refuseReference,
  relationTo,
  shownUrl,
  urlOf,
} from '../init/connection-url.js';
import { valueIn } from '../init/env-text.js';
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
  /** Other commands load that file only with `--dotenv`. */
  readonly needsFlag: boolean;
}

/** The role's variable in a line that is no comment. */
const READS_ROLE_VARIABLE = new RegExp(`^(?!\\s*(//|#|/?\\*)).*${ROLE_VARIABLE}`, 'm');

/**
 * Finds both URLs, and puts the role's into the environment, where the config reads it.
 *
 * @param loaded the env file that the command has loaded
 */
export async function findLogins(
  configFile: string,
  {
    url: flag,
    variables: envFile,
    sql,
  }: { readonly url?: string; readonly variables: string; readonly sql?: true },
  loaded: string | undefined,
): Promise<Logins> {
  const [config, text] = [textOf(configFile), textOf(path.resolve(envFile))];
  const variable = roleVariableOf(config, text, DEFAULT_ROLE);
  const saved = valueIn(text, variable);
  const given = flag ?? defaultAdministrator();
  const admin = given === null ? null : withPassword(given);
  // The config is loaded in this process, and an application may take its own options from the command line.
  if (flag !== undefined) process.argv = process.argv.map((word) => word.replace(flag, () => shownUrl(flag)));
  // The file of --dotenv must not take the set-up to another database than that of --variables.
  if (envFile !== DEFAULT_ENV_FILE)
    await refuseContradiction(envFile, { [variable]: saved ?? '' }, process.env);
  const logins = {
    admin,
    variable,
    chosen: null,
    maySave: saved === null,
    needsFlag: needsFlag(envFile, variable),
  };
  const nameInRemedies = (file: string): void => {
    if (currentInvocation().dotenv === undefined && needsFlag(file, variable))
      amendInvocation({ dotenv: file });
  };
  if (loaded !== undefined) nameInRemedies(loaded);
  // In any other config, DATABASE_URL may be the source's, and its user would become the pipeline's role.
  if (admin !== null && READS_ROLE_VARIABLE.test(config)) await exportApplication(admin, loaded);
  // A config may read DATABASE_URL, which is also this command's variable.
  if (isSet(process.env, variable) && (variable === ROLE_VARIABLE || flag !== undefined)) {
    const isUnchosen =
      loaded !== undefined &&
      currentInvocation().dotenv === undefined &&
      !isSet(exportedVariables(), variable);
    refuseReference(env(variable), variable);
    if (admin !== null && isUnchosen) await refuseOtherServer(admin, env(variable), loaded);
    return logins;
  }
  refuseReference(saved ?? '', `${variable} in ${envFile}`);
  if (saved !== null && (admin === null || relationTo(admin, saved) === 'same')) {
    process.env[variable] = saved;
    nameInRemedies(envFile);
    return logins;
  }
  if (admin === null) return logins;
  const { user, password } =
    saved !== null && relationTo(admin, saved) === 'same server'
      ? loginOf(saved)
      : await chooseRole(admin, sql === true);
  const url = urlOf(admin, user, password);
  process.env[variable] = url;
  if (saved !== null && password !== null && password !== loginOf(saved).password)
    throw otherServer(admin, envFile);
  if (saved === null && password !== null) nameInRemedies(envFile);
  return { ...logins, chosen: { url, hasPassword: password !== null } };
}

/**
 * A default file may lead to the administrator's server by another address, as through a pooler. The set-up compares the two if the
 * role can log in. If it cannot, as when the laptop's database is down, that one's password must not be given to production's role.
 */
async function refuseOtherServer(admin: ConnectionTarget, url: string, file: string): Promise<void> {
  if (relationTo(admin, url) === 'other server' && !(await mayLogIn(url))) throw otherServer(admin, file);
}

function otherServer(admin: ConnectionTarget, file: string): Error {
  return new CliError(
    'CLI_INIT_FILE',
    `${file} has the URL of another server than ${admin.target}. Nothing was changed.`,
    `For another environment, name its own file with --variables, or export its variables. If it is the same server, add --dotenv ${file}.`,
  );
}

/**
 * The administrator may be exported as DATABASE_URL, which hides the application's URL in an env file. An inbox's client would then log in
 * as the administrator, and its real user would get no grant. So the config gets the URL of the loaded file or of `.env`, if that is a
 * working login to this database. It also does if the variable is unset.
 */
async function exportApplication(admin: ConnectionTarget, loaded = '.env'): Promise<void> {
  const userOf = (url: string | null): string | null =>
    url !== null && relationTo(admin, url) === 'same' ? loginOf(url).user : null;
  const exported = env('DATABASE_URL', '');
  if (exported !== '' && userOf(exported) !== admin.user) return;
  const url = [urlInDotenv(loaded), urlInDotenv()].find((one) => userOf(one) !== null) ?? null;
  if (url === null || (exported !== '' && userOf(url) === admin.user)) return;
  if (await mayLogIn(url)) process.env['DATABASE_URL'] = url;
}

async function mayLogIn(url: string): Promise<boolean> {
  try {
    await (await openDatabase(parseTarget(url))).loginUser();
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
