import path from 'node:path';
import { isYamlFile } from '../config/yaml/file-name.js';
import { configAt, configNames, isFile } from '../config/find-config.js';
import { valueIn } from './env-text.js';
import { DEFAULT_CONFIG_FILE, DEFAULT_ENV_FILE, type InitOptions } from './options.js';
import { textOf } from './variables.js';

export interface ConfigFile {
  readonly name: string;
  readonly isYaml: boolean;
  /** False for an existing CommonJS or YAML config that `--out` does not name. Even `--force` keeps it. */
  readonly isWritable: boolean;
}

/**
 * Without `--out`, this is the config that the other commands use. A new file beside it could take precedence, and its stub
 * would settle the events in place of the user's handler.
 */
export function chooseConfigFile({ out, variables = DEFAULT_ENV_FILE }: InitOptions): ConfigFile {
  if (out === undefined) {
    const named = process.env['STRANDLINE_CONFIG'] ?? valueIn(textOf(variables), 'STRANDLINE_CONFIG') ?? '';
    const place = path.resolve(named);
    // The variable may name a directory. `init` warns of several configs itself.
    const inDirectory =
      isFile(place) || place === process.cwd() ? undefined : configAt(place, () => undefined);
    // Commands do not search for CommonJS configs, but --config can name one.
    const candidates = [
      inDirectory ?? named,
      ...configNames,
      'strandline.config.cjs',
      'strandline.config.cts',
    ];
    const name = candidates.find((one) => isFile(path.resolve(one))) ?? DEFAULT_CONFIG_FILE;
    return { name, isYaml: isYamlFile(name), isWritable: /\.m?[jt]s$/.test(name) };
  }
  return { name: out, isYaml: isYamlFile(out), isWritable: true };
}
