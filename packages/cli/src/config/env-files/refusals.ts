/* The errors of a command that could have loaded an env file. They name variables, and never their values. */
import { StrandlineError } from '@strandline/core';
import { currentInvocation, shellWord } from '@strandline/core/remedy';
import { isStrandlineError } from '../../output/print-error.js';
import type { Variables } from './addresses.js';
import { unsetCommand } from './contradiction.js';
import type { EnvFile } from './env-file.js';

/** The command as it was started. */
export interface Started {
  /** The arguments after `strandline`. */
  readonly args: readonly string[];
  readonly exported: Variables;
}

/** The variable for which `env()` has thrown. Only the message names it. */
export function missingIn(error: unknown): string | undefined {
  if (!isStrandlineError(error)) return undefined;
  return /The environment variable (\S+) is not set\./.exec(error.message)?.[1];
}

/**
 * @param names the exported variables that the config reads
 * @param unset those that it takes from the file. A config that has not finished loading does not tell which is the source's.
 */
export function mixed(
  file: EnvFile,
  names: readonly string[],
  unset: readonly string[],
  started: Started,
): Error {
  const wanted = unset.join(', ');
  const lacking = names.filter((name) => !file.addresses.has(name));
  const differing = names.filter((name) => file.addresses.has(name));
  const differences = [
    ...(differing.length > 0 ? [`contradicts the exported ${differing.join(', ')}`] : []),
    ...(lacking.length > 0 ? [`lacks the exported ${lacking.join(', ')}`] : []),
  ];
  const add =
    lacking.length > 0 ? `, and add ${lacking.join(', ')} to it unless the config loads that itself` : '';
  return new StrandlineError(
    'PIPELINE_CONFIG',
    `${wanted} ${unset.length > 1 ? 'are' : 'is'} not set, and ${file.name} ${differences.join(' and ')}. Loading the file could mix two environments.`,
    `To keep the exported values, set ${wanted} too. ` +
      `To use ${file.name} alone, run ${unsetCommand(names, started.exported)}${add}.` +
      (differing.length === 0
        ? ` If the exported values belong to the same environment, run ${withDotenv(file, started)}.`
        : ''),
  );
}

/** @param holder the other file, if it has the variables */
export function incomplete(file: EnvFile, names: readonly string[], holder: EnvFile | undefined): Error {
  const list = names.join(', ');
  const canImport = holder?.name === '.env';
  return new StrandlineError(
    'PIPELINE_CONFIG',
    `The environment variable ${list} is not set, and is not in ${file.name}.` +
      (holder === undefined ? '' : ` ${holder.name} has it, but a command loads only one file.`),
    `Add ${list} to ${file.name}.` +
      (canImport
        ? " Or, if both files are for one environment, install dotenv and begin the config with `import 'dotenv/config';`."
        : ''),
  );
}

/**
 * The same error, whose remedy is the command with `--dotenv`.
 *
 * @param inTheWay the exported variables that are in the file's way
 */
export function notLoaded(
  { code, message, remedy, cause }: Error & { readonly code: string; readonly remedy: string },
  file: EnvFile,
  inTheWay: readonly string[],
  started: Started,
): Error {
  const unset = inTheWay.length > 0 ? `${unsetCommand(inTheWay, started.exported)}, and then ` : '';
  return new StrandlineError(
    code,
    message.slice(0, -remedy.length).trimEnd(),
    `This command loads no env file unless you name it. To act on the environment of ${file.name}, run ${unset}${withDotenv(file, started)}. ` +
      'Otherwise set the variable.',
    { cause },
  );
}

/** This is text and no `RemedyCommand`, which must not have `--yes` and must say what it gives up. */
function withDotenv({ name }: EnvFile, { args }: Started): string {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const words = args.toSpliced(end, 0, '--dotenv', name).map(shellWord);
  return `\`${[currentInvocation().program, ...words].join(' ')}\``;
}
