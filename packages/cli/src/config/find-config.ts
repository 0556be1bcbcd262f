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
 * The absolute path of the config file. `named`, or else `STRANDLINE_CONFIG`, is that file or a directory to search. Without both, the
 * working directory is searched. Throws `CLI_CONFIG_MISSING`.
 */
export function findConfig(named: string | undefined, directory: string, warn: Warn): string {
  const variable = process.env['STRANDLINE_CONFIG'];
  const given = named ?? (variable === '' ? undefined : variable);
  const place = path.resolve(directory, given ?? '');
  const correct = 'the path after --config, or in STRANDLINE_CONFIG.';
  // A script's unset variable must not select the config of the working directory.
  if (given === '')
    throw new CliError('CLI_CONFIG_MISSING', 'The path of the config is empty.', `Correct ${correct}`);
  const file = configAt(place, warn);
  if (file !== undefined) return file;
  if (!isDirectory(place))
    throw new CliError(
      'CLI_CONFIG_MISSING',
      `The config file ${place} does not exist.`,
      `Correct ${correct}`,
    );
  throw new CliError(
    'CLI_CONFIG_MISSING',
    `There is no config in ${place}. Looked for ${configNames.join(', ')}.`,
    given === undefined
      ? advise`Run the command in the config's directory, or name it with --config FILE. To create one, run ${strandline('init')}.`
      : `Put or mount the config there under one of these names, or correct ${correct}`,
  );
}

/** The config that a path names: the file itself, or the first config in the directory. */
export function configAt(place: string, warn: Warn): string | undefined {
  if (!isDirectory(place)) return isFile(place) ? place : undefined;
  const name = searchConfig(place, warn);
  return name === undefined ? undefined : path.join(place, name);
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

function isDirectory(place: string): boolean {
  return statSync(place, { throwIfNoEntry: false })?.isDirectory() === true;
}
