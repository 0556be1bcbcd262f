/*
 * Every command loads one env file, once, before the config. It is the file of `--dotenv`. Without that flag, and unless the role's
 * variable is set, it is the first default file that has this variable. Exported variables take precedence over the file.
 */
import { readFileSync, statSync } from 'node:fs';
import { StrandlineError } from '@strandline/core';
import { readTextFile } from '@strandline/core/files';
import { parse } from 'dotenv';
import { CliError } from '../errors.js';
import { refuseContradiction, type Variables } from './contradiction.js';
import type { Warn } from './find-config.js';

/** The variable with the role's URL in a new config. DATABASE_URL is the application's, and the handler's client reads it. */
export const ROLE_VARIABLE = 'STRANDLINE_DATABASE_URL';
export const ENV_FILES = ['.env.strandline', '.env'] as const;

/** A blank line, a comment, or an assignment whose value no `#` cuts short. */
const PLAIN_LINE = /^\s*(#|$|(export\s+)?[\w.-]+\s*(=|:\s)(?![^'"`#]*[^\s'"`#]#))/;
/** Without quotes, `postgres://role:12#34@db` would end before the `#`, and messages would show 12 as the port. */
const CUT_LOGIN = /^[^#'"`]*:\/\/[^\s@#/]*#\S*@/;

/** The names that this process has from its env file. */
const loaded = new Set<string>();

/** The environment in which the command was started. */
export function exportedVariables(): Variables {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !loaded.has(name)));
}

/** As for `env()`, the `_FILE` form counts, and an empty value does not. */
export function isSet(variables: Variables, name: string): boolean {
  return `${variables[name] ?? ''}${variables[`${name}_FILE`] ?? ''}`.trim() !== '';
}

/** The file that a command loads without `--dotenv`, if any. */
export function defaultEnvFile(exported: Variables, warn?: Warn): string | undefined {
  if (isSet(exported, ROLE_VARIABLE)) return undefined;
  for (const file of ENV_FILES) {
    try {
      // In a Python project, `.env` is often a directory.
      if (statSync(file, { throwIfNoEntry: false })?.isDirectory() !== false) continue;
      // A wrong encoding matters only in the file that is loaded, which then reports it. So the name must be found in UTF-16 too.
      const text = readFileSync(file, 'utf8').replaceAll(/[\0\uFFFD]/g, '');
      if (isSet(parse(text), ROLE_VARIABLE)) return file;
    } catch {
      // The next file may be another environment's. This is no error, because a service manager may have exported this one.
      warn?.(`${file} cannot be read, so no env file is loaded.`);
      return undefined;
    }
  }
  return undefined;
}

/**
 * Sets the file's variables that are unset. Throws `CLI_FILE` and `PIPELINE_CONFIG`. The parser is dotenv's, because `util.parseEnv`
 * ignores `NAME: value` and cuts a value at an escaped quote.
 *
 * @param replaces the command replaces the file's values, so exported ones may differ
 */
export async function loadEnvFile(file: string, warn: Warn, replaces = false): Promise<void> {
  const text = textOf(file);
  const variables = parse(text);
  for (const [index, line] of text.split('\n').entries()) {
    const isInValue = (value: string): boolean =>
      value.includes('\n') && value.includes(line.replace(/['"`]\s*(#.*)?$/, ''));
    if (PLAIN_LINE.test(line) || Object.values(variables).some(isInValue)) continue;
    const where = `line ${String(index + 1)} of ${file}`;
    if (CUT_LOGIN.test(line))
      throw new StrandlineError(
        'PIPELINE_CONFIG',
        `The URL in ${where} has a # in its login, where it would begin a comment.`,
        'Write that # as %23.',
      );
    warn(`ignoring ${where}, or its end. Write NAME=value, and quote a value that contains #.`);
  }
  const exported = { ...process.env };
  if (!replaces) await refuseContradiction(file, variables, exported);
  for (const [name, value] of Object.entries(variables)) {
    if (isSet(exported, name)) continue;
    process.env[name] = value;
    loaded.add(name);
  }
}

/** Ends a command that shares its process, so that the next one does not take this file's variables for exported ones. */
export function unloadEnvFile(): void {
  for (const name of loaded) Reflect.deleteProperty(process.env, name);
  loaded.clear();
}

function textOf(file: string): string {
  const remedy = 'Correct the path after --dotenv. In a new clone, strandline setup writes .env.strandline.';
  return readTextFile(
    file,
    (cause) => new CliError('CLI_FILE', `${file} cannot be read.`, remedy, { cause }),
  );
}
