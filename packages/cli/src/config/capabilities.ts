import { KEEP_HISTORY } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { CliError } from '../errors.js';

/** The clients of a pipeline that a command can ask for. */
export type Capability = 'offset' | 'bookmarks' | 'control' | 'deadLetters' | 'history';

/** Returns a client of the pipeline. Only `deadLetters` and `history` can be null, and then it throws. */
export function requireCapability<K extends Capability>(
  pipeline: Pipeline,
  capability: K,
): NonNullable<Pipeline[K]> {
  const client = pipeline[capability];
  if (client !== null) return client;
  throw capability === 'history'
    ? new CliError('CLI_PIPELINE', `Pipeline ${pipeline.name} has no history.`, KEEP_HISTORY)
    : new CliError(
        'CLI_NO_DEAD_LETTERS',
        `Pipeline ${pipeline.name} has no dead-letter store.`,
        'Add deadLetters to the config, with the options { postgres: { url } } or { mysql: { url } }.',
      );
}
