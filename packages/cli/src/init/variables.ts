import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { decodeTextFile } from '@strandline/core/files';
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { loginOf, refuseReference, relationTo, shownUrl, urlOf } from './connection-url.js';
import type { Decision } from './decide.js';
import { contradicts, valueIn, type Variable } from './env-text.js';
import { loginAt } from './login-suffix.js';
import { ROLE_VARIABLE } from './options.js';
import { BROKERS, shownAddress, type RelayChoice } from './relay.js';

/*
 * The config that `init` writes reads its URLs and secrets from environment variables. This file works out their
 * values.
 *
 * The difficult one is the database URL. The user usually gives `init` an administrator's URL, but the pipeline logs in
 * as a role of its own, whose password cannot be read back from the server. For example, a first run creates the role
 * and writes its URL, with a random password, to the env file. If a second run wrote another password there, the
 * pipeline could no longer log in.
 *
 * So a password that the env file has for the role on this server is reused, and a line that contradicts the command's
 * options is replaced only with `--force`.
 */

export interface Variables {
  /** The real values, with their secrets. They are written only to the env file. */
  readonly known: readonly Variable[];
  /** The values to print, with placeholders for secrets. */
  readonly shown: readonly Variable[];
  /** The new role's password. Null if no role is created, or if the user has to choose the password. */
  readonly password: string | null;
  /** The names of the variables whose lines in the env file are to be replaced. */
  readonly replaced: readonly string[];
}

interface VariablesRequest {
  readonly connection: ConnectionTarget;
  readonly decision: Decision;
  /** The user that `init` is connected as, according to the server. */
  readonly user: string;
  readonly roleExists: boolean;
  /** The env file and its current text. Null if no file is to be written. */
  readonly file: { readonly name: string; readonly text: string } | null;
  readonly force?: boolean;
  /** The name of the variable from which the config takes the role's URL. */
  readonly variable: string;
}

/**
 * Throws `CLI_INIT_FILE` if the env file contradicts the command's options, unless `force` is set and replacing the
 * file's lines resolves that.
 */
export function variablesOf(request: VariablesRequest): Variables {
  const { decision, file, variable, force = false } = request;
  const { url, password, mustReplace } = databaseLogin(request);
  const services: Variable[] = [
    ...('redis' in decision.offsets ? [{ name: 'REDIS_URL', value: decision.offsets.redis }] : []),
    ...(decision.webhook === null ? [] : [{ name: 'WEBHOOK_URL', value: decision.webhook }]),
    ...relayVariables(decision, ({ address }) => address),
  ];
  for (const { name, value } of services) refuseReference(value, `The value for ${name}`);
  const replaced = [
    ...(mustReplace ? [variable] : []),
    ...services.filter((one) => contradicts(file?.text ?? '', one)).map(({ name }) => name),
  ];
  if (file !== null && replaced.length > 0 && !force)
    throw new CliError(
      'CLI_INIT_FILE',
      `${file.name} sets ${replaced.join(' and ')} to something other than what was given. Nothing was written or run.`,
      // --force would update the file too, but it also replaces the config, and with it the handler and the pipeline's name.
      'To change this environment, correct that in the file. For another environment, run `strandline setup` with its URL in --url and another file in --variables. ' +
        'For a second pipeline with its own config, give init other files with --variables and --out.',
    );
  const known = [
    ...(url === null ? [] : [{ name: variable, value: url }]),
    ...services,
    ...(decision.webhook === null ? [] : [{ name: 'WEBHOOK_SECRET', value: newWebhookSecret() }]),
  ];
  return { known, shown: shownVariables(request), password, replaced };
}

interface DatabaseLogin extends Pick<Variables, 'password'> {
  /** The role's URL for the env file. Null if the role's password is unknown, or the file's URL needs no change. */
  readonly url: string | null;
  /** The env file's URL is for another server, database or TLS mode, or its login lacks the gateway's suffix. */
  readonly mustReplace: boolean;
}

/**
 * Chooses the URL with which the pipeline logs in. A URL of another user in the env file is always refused. Otherwise
 * the first of these cases applies:
 *
 * 1. `init` is connected as the pipeline's role. The given URL is used as it is.
 * 2. The role does not exist yet, and there is an env file to write. The role gets the password that the file has for
 *    this server, or else a new one.
 * 3. The role exists, and the file's URL is for another server. The password on this server is unknown, so this throws.
 * 4. The file's URL, if there is one, is for this server. It is kept, or is corrected and keeps its password.
 */
function databaseLogin({
  connection,
  decision,
  user,
  roleExists,
  file,
  variable,
}: VariablesRequest): DatabaseLogin {
  const { role } = decision.choice;
  const login = loginAt(connection, role);
  const isConnectedAsRole = role === user || login === connection.user;
  const savedUrl = file === null ? null : valueIn(file.text, variable);
  refuseReference(savedUrl ?? '', `${variable} in ${file?.name ?? ''}`);
  const loginsOfRole = [role, login, ...(isConnectedAsRole ? [connection.user] : [])];
  if (savedUrl !== null && !loginsOfRole.some((one) => isUrlOf(one, savedUrl)))
    throw new CliError(
      'CLI_INIT_FILE',
      `${file?.name ?? ''} already sets ${variable} for a user other than ${role}.`,
      'Name another file with --variables, because the pipeline connects as its own user.',
    );
  const relation = savedUrl === null ? 'same' : relationTo(connection, savedUrl);
  // Some gateways route by a suffix of the login, as in `role.project`. A URL with the bare role cannot log in there.
  const lacksSuffix = savedUrl !== null && login !== role && isUrlOf(role, savedUrl);
  const mustReplace = relation !== 'same' || lacksSuffix;
  if (isConnectedAsRole) return { url: connection.url, password: null, mustReplace };
  // One server's password is never given to another.
  const savedPassword = relation === 'other server' ? null : passwordOf(savedUrl);
  if (!roleExists && file !== null) {
    const password = savedPassword ?? newPassword();
    return { url: urlOf(connection, login, password), password, mustReplace };
  }
  if (relation === 'other server')
    throw new CliError(
      'CLI_INIT_FILE',
      `${file?.name ?? ''} sets ${variable} to a server other than ${connection.target}, where ${role} already exists ` +
        'and its password is unknown. Nothing was written or run.',
      'Correct that line, or name another file with --variables. If it is the same server, give --url the address that the file has.',
    );
  return { url: mustReplace ? urlOf(connection, login, savedPassword) : null, password: null, mustReplace };
}

function shownVariables({ connection, decision, variable }: VariablesRequest): Variable[] {
  const { role } = decision.choice;
  return [
    { name: variable, value: shownUrl(urlOf(connection, loginAt(connection, role), 'x')) },
    ...('redis' in decision.offsets ? [{ name: 'REDIS_URL', value: shownUrl(decision.offsets.redis) }] : []),
    ...(decision.webhook === null
      ? []
      : [
          // Some receivers have their secret in the path.
          {
            name: 'WEBHOOK_URL',
            value: shownUrl(decision.webhook).replace(/^(\w+:\/\/[^/]*\/).+$/, '$1<…>'),
          },
          { name: 'WEBHOOK_SECRET', value: '<whsec_…>' },
        ]),
    ...relayVariables(decision, shownAddress),
  ];
}

function relayVariables({ relay }: Decision, valueOf: (relay: RelayChoice) => string): Variable[] {
  return relay === null ? [] : [{ name: BROKERS[relay.broker].variable, value: valueOf(relay) }];
}

/** Whether the text of an env file sets `variable` to a URL that logs in as `role`. */
export function isLoginOf(role: string, text: string, variable: string): boolean {
  const url = valueIn(text, variable);
  return url !== null && isUrlOf(role, url);
}

/**
 * The name of the variable for the role's URL. Earlier releases used `DATABASE_URL`, and existing deployments set that
 * name. A project that uses it therefore keeps it, also under `--force`, unless its files already mention
 * `ROLE_VARIABLE`.
 */
export function roleVariableOf(configText: string, envText: string, role: string): string {
  if ((configText + envText).includes(ROLE_VARIABLE)) return ROLE_VARIABLE;
  const usesDatabaseUrl =
    /(env\(['"]|\$\{)DATABASE_URL\b/.test(configText) || isLoginOf(role, envText, 'DATABASE_URL');
  return usesDatabaseUrl ? 'DATABASE_URL' : ROLE_VARIABLE;
}

export function isUrlOf(role: string, url: string): boolean {
  return userOf(url) === role;
}

function userOf(url: string): string | null {
  try {
    return loginOf(url).user;
  } catch {
    return null;
  }
}

function passwordOf(url: string | null): string | null {
  if (url === null) return null;
  const { password } = loginOf(url);
  return password === '' ? null : password;
}

/** The text of a file; empty when there is none. Throws `CLI_INIT_FILE` and `PIPELINE_ENCODING`. */
export function textOf(file: string): string {
  return decodeTextFile(bytesOf(file), file);
}

export function bytesOf(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    if ((cause as { code?: unknown }).code === 'ENOENT') return Buffer.alloc(0);
    throw new CliError(
      'CLI_INIT_FILE',
      `Cannot read ${file}.`,
      'Check its permissions, or name another file.',
      {
        cause,
      },
    );
  }
}

/** 192 random bits that need no quoting in a URL, a shell or SQL. The suffix satisfies password policies. */
export function newPassword(): string {
  return `${randomBytes(24).toString('base64url')}-aA1`;
}

/** 256 random bits in the Standard Webhooks format. */
function newWebhookSecret(): string {
  return `whsec_${randomBytes(32).toString('base64')}`;
}
