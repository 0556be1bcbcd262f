import { registerReloadable, rememberVariable } from '@strandline/core';
import { readTextFile } from '@strandline/core/files';
import { PipelineError } from '../support/errors.js';

/**
 * Reads the environment variable `NAME`, or else the file that `NAME_FILE` names, as Docker and Kubernetes mount secrets.
 * A byte order mark and blank lines around the file's content are dropped. Connections read a credential's file again when
 * they reconnect.
 *
 * @throws PipelineError `PIPELINE_CONFIG` if neither is set and there is no fallback, or the file cannot be read
 */
export function env(name: string, fallback?: string): string {
  const value = variable(name);
  if (value !== '') {
    rememberVariable(name, value);
    return value;
  }
  const file = variable(`${name}_FILE`);
  if (file !== '') {
    const secret = secretIn(file, name);
    registerReloadable(secret, () => secretIn(file, name));
    return secret;
  }
  if (fallback !== undefined) return fallback;
  throw new PipelineError(
    'PIPELINE_CONFIG',
    `The environment variable ${name} is not set.`,
    `Set ${name}, or ${name}_FILE to the path of a file that holds it. ` +
      'A command loads one env file: that of --dotenv FILE or, unless STRANDLINE_DATABASE_URL is set, the first of .env.strandline and .env that has STRANDLINE_DATABASE_URL.',
  );
}

/** Neither a URL nor a signing secret can begin with a quote. Any other value can, such as a password. */
const QUOTED = /^(['"])((?:[a-z][\w+:.-]*:\/\/|whsec_|whsk_).*)\1$/i;

/** A shell that sources an env file with CRLF line endings leaves the CR in each value. `docker --env-file` leaves the quotes. */
function variable(name: string): string {
  return (process.env[name] ?? '').replace(/\r$/, '').replace(QUOTED, '$2');
}

function secretIn(file: string, name: string): string {
  const [problem, remedy] = [
    `${name}_FILE names ${file}, which cannot be read.`,
    'Correct the path, or let this user read the file.',
  ];
  const lines = readTextFile(
    file,
    (cause) => new PipelineError('PIPELINE_CONFIG', problem, remedy, { cause }),
  ).split('\n');
  // Spaces on a line with content are kept: they can be part of a password.
  const hasContent = (line: string): boolean => line.trim() !== '';
  return lines.slice(lines.findIndex(hasContent), lines.findLastIndex(hasContent) + 1).join('\n');
}
