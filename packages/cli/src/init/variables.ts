import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { decodeTextFile } from '@strandline/core';
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { loginOf, relationTo, shownUrl, urlOf } from './connection-url.js';
import type { Decision } from './decide.js';
import { contradicts, valueIn, type Variable } from './env-text.js';
import { loginAt } from './login-suffix.js';
import { ROLE_VARIABLE } from './options.js';
import { BROKERS, shownAddress, type RelayChoice } from './relay.js';

export interface Variables {
  /** The real values. They are written only to the env file. */
  readonly known: readonly Variable[];
  /** The values to print, with placeholders for secrets. */
  readonly shown: readonly Variable[];
  /** The new role's password. Null if no role is created, or if the user has to choose the password. */
  readonly password: string | null;
  /** The variables whose lines in the env file are to be replaced. */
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
  /** From which the config takes the role's URL. */
  readonly variable: string;
}

/**
 * Works out the variables. A password that the env file holds for the role on this server is reused. Throws
 * `CLI_INIT_FILE` if the file contradicts what was given, unless `force` can correct it.
 */
export function variablesOf(request: VariablesRequest): Variables {
  const { decision, file, variable, force = false } = request;
  const { url, password, isChanged } = databaseLogin(request);
  const services: Variable[] = [
    ...('redis' in decision.offsets ? [{ name: 'REDIS_URL', value: decision.offsets.redis }] : []),
    ...(decision.webhook === null ? [] : [{ name: 'WEBHOOK_URL', value: decision.webhook }]),
    ...relayVariables(decision, ({ address }) => address),
  ];
  const replaced = [
    ...(isChanged ? [variable] : []),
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
  /** Null if the role's password is unknown, or the saved URL needs no change. */
  readonly url: string | null;
  /** The env file has a URL for another server, database or TLS mode. */
  readonly isChanged: boolean;
}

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
  const isSelf = role === user || login === connection.user;
  const saved = file === null ? null : valueIn(file.text, variable);
  const logins = [role, login, ...(isSelf ? [connection.user] : [])];
  if (saved !== null && !logins.some((one) => isUrlOf(one, saved)))
    throw new CliError(
      'CLI_INIT_FILE',
      `${file?.name ?? ''} already sets ${variable} for a user other than ${role}.`,
      'Name another file with --variables, because the pipeline connects as its own user.',
    );
  const relation = saved === null ? 'same' : relationTo(connection, saved);
  // Without the suffix, the saved URL cannot log in.
  const isChanged = relation !== 'same' || (saved !== null && login !== role && isUrlOf(role, saved));
  if (isSelf) return { url: connection.url, password: null, isChanged };
  // One server's password is never given to another.
  const savedPassword = relation === 'other server' ? null : passwordOf(saved);
  if (!roleExists && file !== null) {
    const password = savedPassword ?? newPassword();
    return { url: urlOf(connection, login, password), password, isChanged };
  }
  if (relation === 'other server')
    throw new CliError(
      'CLI_INIT_FILE',
      `${file?.name ?? ''} sets ${variable} to a server other than ${connection.target}, where ${role} already exists ` +
        'and its password is unknown. Nothing was written or run.',
      'Correct that line, or name another file with --variables. If it is the same server, give --url the address that the file has.',
    );
  return { url: isChanged ? urlOf(connection, login, savedPassword) : null, password: null, isChanged };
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

/** Whether an env file has the URL of this role in the variable. */
export function isLoginOf(role: string, text: string, variable: string): boolean {
  const url = valueIn(text, variable);
  return url !== null && isUrlOf(role, url);
}

/** Earlier releases gave the role DATABASE_URL. Deployments depend on that, so a project that has it keeps it, also under `--force`. */
export function roleVariableOf(configText: string, envText: string, role: string): string {
  if ((configText + envText).includes(ROLE_VARIABLE)) return ROLE_VARIABLE;
  const isOlder =
    /(env\(['"]|\$\{)DATABASE_URL\b/.test(configText) || isLoginOf(role, envText, 'DATABASE_URL');
  return isOlder ? 'DATABASE_URL' : ROLE_VARIABLE;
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

/** The text of a file; empty when there is none. Throws `CLI_INIT_FILE`. */
export function textOf(file: string): string {
  return decodeTextFile(bytesOf(file));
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
