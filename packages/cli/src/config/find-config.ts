import { advise, strandline } from '@strandline/core/remedy';
import path from 'node:path';
import { statSync } from 'node:fs';
import { CliError } from '../errors.js';

/** The config files to look for, in this order, when none is named. */
export const configNames = [
  'strandline.config.ts',
  'strandline.config.mts',
  'strandline.config.js',
  'strandline.config.mjs',
  'strandline.yaml',
  'strandline.yml',
] as const;

export type Warn = (message: string) => void;

/**
 * The absolute path of the config file: the one named, the one in `STRANDLINE_CONFIG`, or the first found in the directory.
 * Throws `CLI_CONFIG_MISSING`.
 */
export function findConfig(named: string | undefined, directory: string, warn: Warn): string {
  const variable = process.env['STRANDLINE_CONFIG'];
  const given = named ?? (variable === '' ? undefined : variable);
  if (given !== undefined) {
    const file = path.resolve(directory, given);
    if (isFile(file)) return file;
    throw new CliError(
      'CLI_CONFIG_MISSING',
      `The config file ${file} does not exist.`,
      'Correct the path after --config, or in STRANDLINE_CONFIG.',
    );
  }
  const found = searchConfig(directory, warn);
  if (found !== undefined) return path.join(directory, found);
  throw new CliError(
    'CLI_CONFIG_MISSING',
    `There is no config in ${directory}. Looked for ${configNames.join(', ')}.`,
    advise`Run the command in the config's directory, or name it with --config FILE. To create one, run ${strandline('init')}.`,
  );
}

/** The name of the first config in the directory. Warns if there are several: the wrong one would settle the events. */
export function searchConfig(directory: string, warn: Warn): string | undefined {
  const [used, ...ignored] = configNames.filter((name) => isFile(path.join(directory, name)));
  if (ignored.length > 0)
    warn(
      `found several configs: commands use ${String(used)} and ignore ${ignored.join(', ')}. ` +
        'Remove those that you do not need, or name one with --config or STRANDLINE_CONFIG.',
    );
  return used;
}

export function isFile(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.isFile() === true;
}
