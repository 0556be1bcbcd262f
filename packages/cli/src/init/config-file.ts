import path from 'node:path';
import { isYamlFile } from '../config/yaml/file-name.js';
import { configAt, configNames, isFile } from '../config/find-config.js';
import { CliError } from '../errors.js';
import { styled } from '../output/escaping.js';
import { written, type Streams } from '../output/streams.js';
import { json, printable } from '../output/text.js';
import { valueIn } from './env-text.js';
import { setupCommand } from './next-commands.js';
import { DEFAULT_CONFIG_FILE, DEFAULT_ENV_FILE, type InitOptions } from './options.js';
import { textOf } from './variables.js';

export interface ConfigFile {
  readonly name: string;
  readonly isYaml: boolean;
  /** Empty if there is no such file yet. */
  readonly text: string;
  /** It exists, and `--force` is not given. Even that keeps a CommonJS or YAML config that `--out` does not name. */
  readonly isKept: boolean;
}

/**
 * Without `--out`, this is the config that the other commands use. A new file beside it could take precedence, and its stub
 * would settle the events in place of the user's handler.
 */
export function chooseConfigFile({ out, force, variables = DEFAULT_ENV_FILE }: InitOptions): ConfigFile {
  const name = out ?? usualConfig(variables);
  const text = textOf(path.resolve(name));
  const isWritable = out !== undefined || /\.m?[jt]s$/.test(name);
  return { name, isYaml: isYamlFile(name), text, isKept: !isWritable || (text !== '' && force !== true) };
}

function usualConfig(envFile: string): string {
  const named = process.env['STRANDLINE_CONFIG'] ?? valueIn(textOf(envFile), 'STRANDLINE_CONFIG') ?? '';
  const place = path.resolve(named);
  // The variable may name a directory. `init` warns of several configs itself.
  const inDirectory = isFile(place) || place === process.cwd() ? undefined : configAt(place, () => undefined);
  // Commands do not search for CommonJS configs, but --config can name one.
  const candidates = [inDirectory ?? named, ...configNames, 'strandline.config.cjs', 'strandline.config.cts'];
  return candidates.find((one) => isFile(path.resolve(one))) ?? DEFAULT_CONFIG_FILE;
}

/** Comments do not count, because those on the key and on gaps change with the sample rows. */
export function isSameConfig(one: string, other: string): boolean {
  const code = (text: string): string => text.replaceAll(/^\s*(\/\/|#).*\n/gm, '').replaceAll(/\n+/g, '\n');
  return code(one) === code(other);
}

/** Names `setup` for a config that `init` would not write. Throws `CLI_INIT_CONFIG` if statements were to be run. */
export async function keepConfig(
  { name }: ConfigFile,
  flags: InitOptions,
  { stdout }: Streams,
): Promise<void> {
  const setup = setupCommand(flags, name);
  const problem = `${name} exists, and is not what these flags would write. Nothing was written or run.`;
  const remedy = [
    `To set a database up for it, and skip the rows that its outbox has by then, run: ${setup}`,
    "To replace it, including its handler, name it with --out, add --force, and give --name its pipeline's name.",
  ].map(printable);
  const report = { config: { file: name, result: 'kept' }, steps: [], complete: false, next: [setup] };
  if (flags.json === true) await written(stdout, json(report));
  if (flags.apply === true) throw new CliError('CLI_INIT_CONFIG', problem, remedy.join('\n'));
  if (flags.json !== true) await written(styled(stdout), [printable(problem), ...remedy, ''].join('\n'));
}
