import { parseEnv } from 'node:util';
import { readTextFile } from '@strandline/core/files';
import { CommanderError } from 'commander';
import { CliError } from '../errors.js';
import { exitCodes } from '../process/exit-codes.js';
import { describeError } from '../output/print-error.js';
import type { Streams } from '../output/streams.js';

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
 * Sets the variables of an env file that the environment does not have. The flag is not called --env-file, because Node 20
 * intercepts that anywhere on the command line.
 *
 * @param file as it was typed
 */
export function readDotenv(file: string | undefined, { stderr }: Pick<Streams, 'stderr'>): void {
  if (file === undefined) return;
  let text: string;
  try {
    text = readTextFile(file);
  } catch (cause) {
    const error = new CliError(
      'CLI_FILE',
      `${file} cannot be read.`,
      'Correct the path after --dotenv. In a new clone, strandline setup writes .env.strandline.',
      {
        cause,
      },
    );
    stderr.write(describeError(error, { verbose: false }));
    throw new CommanderError(exitCodes.usage, 'strandline.dotenv', error.message);
  }
  const { variables, ignoredLines } = parseEnvFile(text);
  for (const line of ignoredLines) stderr.write(`strandline: ${ignoredLine(line, file)}\n`);
  for (const [name, value] of variables) {
    process.env[name] ??= value;
    // A URL that is still exported for another environment would send this one's effects there.
    if (process.env[name] !== value && value.includes('://'))
      stderr.write(
        `strandline: ignoring ${name} of ${file}, because the environment has another value. To use the file's, unset it.\n`,
      );
  }
}
