import { parseEnv } from 'node:util';
import { readTextFile } from '@strandline/core/files';
import { CommanderError } from 'commander';
import { CliError } from '../errors.js';
import { exitCodes } from '../process/exit-codes.js';
import { describeError } from '../output/print-error.js';
import { notify, type Streams } from '../output/streams.js';
import { refuseContradiction } from './env-files/contradiction.js';

/** An assignment, whose quoted value may span lines, or any other line that is neither blank nor a comment. */
const ENTRY =
  /^[^\S\n]*(?:(?:export[^\S\n]+)?([^\s=#]+)[^\S\n]*=[^\S\n]*("[^"]*"|'[^']*'|`[^`]*`|[^\n]*)|[^\s#])[^\n]*/gm;

interface EnvFile {
  readonly variables: ReadonlyMap<string, string>;
  /** The numbers of the lines that are not assignments. */
  readonly ignoredLines: readonly number[];
}

/**
 * Reads values as Node's `--env-file` does. Node gets one assignment at a time, because it takes a whitespace-only or
 * malformed line for the start of the next variable's name.
 */
export function parseEnvFile(text: string): EnvFile {
  const variables = new Map<string, string>();
  const ignoredLines: number[] = [];
  for (const { 1: name, 2: value = '', index } of text.matchAll(ENTRY)) {
    if (name === undefined) ignoredLines.push(text.slice(0, index).split('\n').length);
    else variables.set(name, parseEnv(`VALUE=${value}\n`)['VALUE'] ?? '');
  }
  return { variables, ignoredLines };
}

export function ignoredLine(line: number, file: string): string {
  return `ignoring line ${String(line)} of ${file}, which is not NAME=value.`;
}

/** Turns the assignments of these variables into comments. */
export function commentOut(text: string, names: readonly string[]): string {
  return text.replaceAll(ENTRY, (entry, name: string | undefined) =>
    name !== undefined && names.includes(name) ? entry.replaceAll(/^(?=.)/gm, '# ') : entry,
  );
}

/**
 * Sets the variables of an env file that the environment does not have, and ends the command if an exported address contradicts it.
 * The flag is not called --env-file, because Node 20 intercepts that anywhere on the command line.
 *
 * @param file as it was typed
 */
export function readDotenv(
  file: string,
  { stderr }: Pick<Streams, 'stderr'>,
  json: boolean | undefined,
): void {
  try {
    const { variables, ignoredLines } = parseEnvFile(textOf(file));
    for (const line of ignoredLines) notify(stderr, ignoredLine(line, file));
    refuseContradiction(file, Object.fromEntries(variables), process.env);
    for (const [name, value] of variables) process.env[name] ??= value;
  } catch (error) {
    stderr.write(describeError(error, { verbose: false, json }));
    throw new CommanderError(exitCodes.usage, 'strandline.dotenv', 'The env file was refused.');
  }
}

function textOf(file: string): string {
  try {
    return readTextFile(file);
  } catch (cause) {
    throw new CliError(
      'CLI_FILE',
      `${file} cannot be read.`,
      'Correct the path after --dotenv. In a new clone, strandline setup writes .env.strandline.',
      { cause },
    );
  }
}
