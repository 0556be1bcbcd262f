import { readFileSync } from 'node:fs';
import { registerReloadable } from '@strandline/core';
import { pipelineError } from '../support/errors.js';

/**
 * A secret or a setting from the environment: of `NAME`, or of the file that `NAME_FILE` names, as Docker and Kubernetes
 * mount secrets (a newline at its end is left out). Throws `PIPELINE_CONFIG` when neither is set, or the file can't be
 * read; the value is in no message. Connections read a credential's file again when they reconnect.
 */
export function env(name: string, fallback?: string): string {
  const value = process.env[name];
  if (value !== undefined && value !== '') return value;
  const file = process.env[`${name}_FILE`];
  if (file !== undefined && file !== '') {
    const secret = secretIn(file, name);
    registerReloadable(secret, () => secretIn(file, name));
    return secret;
  }
  if (fallback !== undefined) return fallback;
  throw pipelineError(
    'PIPELINE_CONFIG',
    `The environment variable ${name} is not set.`,
    `Set ${name}, or ${name}_FILE to the path of a file that holds it.`,
  );
}

function secretIn(file: string, name: string): string {
  try {
    return readFileSync(file, 'utf8').replace(/\r?\n$/, '');
  } catch (cause) {
    throw pipelineError(
      'PIPELINE_CONFIG',
      `${name}_FILE names ${file}, which can not be read.`,
      'Correct the path, or let this user read the file.',
      { cause },
    );
  }
}
