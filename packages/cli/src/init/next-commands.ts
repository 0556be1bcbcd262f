import path from 'node:path';
import { programOf } from '../command-kit/invocation.js';
import { isYamlFile } from '../config/yaml/file-name.js';
import { exportedVariables } from '../config/dotenv.js';
import { needsFlag } from './application.js';
import { shownUrl } from './connection-url.js';
import type { Decision } from './decide.js';
import { shellText, valueIn, type Variable } from './env-text.js';
import { fieldLabel } from './guess/field.js';
import { DEFAULT_CONFIG_FILE, DEFAULT_ROLE, type InitOptions } from './options.js';
import { BROKER_NAMES, BROKERS } from './relay.js';
import { tableText } from './table-text.js';
import { textOf } from './variables.js';

/** Yarn's Plug'n'Play has no node_modules, so npx would look for the name in the registry, where we publish nothing. */
const IS_PNP = process.versions['pnp'] !== undefined;

/** A config module imports the package, so its project has the command. A project with YAML may use a global one, or the image. */
function programFor(config: string): string {
  if (isYamlFile(config)) return programOf();
  return IS_PNP ? 'yarn strandline' : 'npx strandline';
}

export function installCommand(packages: string): string {
  return `${IS_PNP ? 'yarn add' : 'npm install'} ${packages}`;
}

/**
 * The commands that check and run a config that has been written.
 *
 * @param variables all that the config reads, beginning with the role's URL, with placeholders for secrets
 */
export function nextCommands(
  out: string,
  envFile: string | null,
  variables: readonly Variable[],
): readonly string[] {
  const text = envFile === null ? '' : textOf(path.resolve(envFile));
  const toUnset = inTheWay(text, variables);
  const toSet = variables.filter(({ name }) => valueIn(text, name) === null);
  const exported = {
    ...exportedVariables(),
    ...Object.fromEntries(toUnset.map((name) => [name, undefined])),
    ...Object.fromEntries(toSet.map(({ name, value }) => [name, value])),
  };
  const isNamed = envFile !== null && needsFlag(envFile, variables[0]?.name ?? '', exported);
  const config = out === DEFAULT_CONFIG_FILE ? '' : ` --config ${shellText(out)}`;
  const where = isNamed ? `${config} --dotenv ${shellText(envFile)}` : config;
  return [
    ...(toUnset.length === 0 ? [] : [`unset ${toUnset.join(' ')}`]),
    ...toSet.map(({ name, value }) => `export ${name}=${quoted(value)}`),
    `${programFor(out)} doctor${where}`,
    `${programFor(out)} run${where}`,
  ];
}

/** The environment takes precedence over an env file, so an exported URL, such as the administrator's, would stay in use. */
function inTheWay(envText: string, variables: readonly Variable[]): string[] {
  return variables.flatMap(({ name }) => {
    const own = valueIn(envText, name);
    if (own === null || !/_(URL|ARN|TOPIC)$/.test(name)) return [];
    return [name, `${name}_FILE`].filter((one) => ![undefined, own].includes(exportedVariables()[one]));
  });
}

/**
 * The same command with `--apply`.
 *
 * @param shown the variables with placeholders for their secrets, which stand in for the URLs that were given
 */
export function applyCommand(options: InitOptions, shown: readonly Variable[], config = ''): string {
  const redacted = (variable: string): string | undefined =>
    shown.find(({ name }) => name === variable)?.value;
  const unless = (value: string, usual: string): string | undefined => (value === usual ? undefined : value);
  return commandOf('init', config, {
    url: options.url && shownUrl(options.url),
    table: options.table,
    'create-table': options.createTable,
    id: options.id,
    key: options.key,
    type: options.type,
    payload: options.payload,
    headers: options.headers,
    name: options.name,
    redis: redacted('REDIS_URL'),
    'offsets-directory': options.offsetsDirectory,
    webhook: redacted('WEBHOOK_URL'),
    ...Object.fromEntries(BROKER_NAMES.map((name) => [name, redacted(BROKERS[name].variable)])),
    exchange: options.exchange,
    queue: options.queue,
    subject: options.subject,
    prune: options.prune,
    start: options.hasStart === true ? options.start : unless(options.start, 'now'),
    'snapshot-where': options.snapshotWhere,
    'snapshot-order': options.snapshotOrder,
    'never-updated': options.neverUpdated,
    role: unless(options.role, DEFAULT_ROLE),
    out: options.out,
    force: options.force,
    variables: options.variables,
    apply: true,
  });
}

/** The flags that stand for the answers on a terminal, so that the next run arrives at the same config. */
export function answersOf({ choice, relay, neverUpdated }: Decision): Partial<InitOptions> {
  const { create, table, mapping, name, prune } = choice;
  return {
    ...(create ? { createTable: true } : { table: [tableText(table)], id: fieldLabel(mapping.id) }),
    ...(!create && { key: mapping.key.map(fieldLabel), payload: fieldLabel(mapping.payload ?? '') }),
    ...(prune && { prune: prune.keep }),
    ...relay?.options,
    neverUpdated,
    name,
  };
}

export function setupCommand({ url, variables }: InitOptions, config: string): string {
  const named = config === DEFAULT_CONFIG_FILE ? undefined : config;
  return commandOf('setup', config, { config: named, url: url && shownUrl(url), variables });
}

function commandOf(
  command: string,
  config: string,
  flags: Readonly<Record<string, string | readonly string[] | boolean | undefined>>,
): string {
  const words = Object.entries(flags).flatMap(([flag, value = false]) => {
    if (typeof value === 'boolean') return value ? [`--${flag}`] : [];
    return [value].flat().map((one) => `--${flag} ${shellText(one)}`);
  });
  return [programFor(config), command, ...words].join(' ');
}

/** Always quotes, because placeholders contain shell metacharacters. */
function quoted(value: string): string {
  return `'${value.replaceAll("'", `'\\''`)}'`;
}
