import type { Pipeline } from '@strandline/pipeline';
import { CliError } from '../errors.js';

const UPDATE = 'Update the strandline package that the config imports.';

export const unsupported =
  (feature: string): ((name: string) => CliError) =>
  (name: string) =>
    new CliError(
      'CLI_PIPELINE',
      `Pipeline ${name} was defined with an older release, which does not support ${feature}.`,
      UPDATE,
    );

const uninspectable = (name: string): CliError =>
  new CliError(
    'CLI_CONFIG_INVALID',
    `Pipeline ${name} was defined with an older release of strandline, which this command cannot inspect.`,
    UPDATE,
  );

/** The error for each member that a pipeline can lack. */
const MISSING = {
  source: uninspectable,
  offsets: uninspectable,
  offset: unsupported('the offsets commands'),
  bookmarks: unsupported('bookmarks'),
  control: unsupported('pausing or holding keys'),
  replay: unsupported('replay or tail'),
  rebuild: unsupported('rebuild'),
  verify: unsupported('verify'),
  prune: unsupported('pruning'),
  erase: unsupported('erase'),
  deadLetters: (name) =>
    new CliError(
      'CLI_NO_DEAD_LETTERS',
      `Pipeline ${name} has no dead-letter store.`,
      'Add deadLetters to the config, with the options { postgres: { url } } or { mysql: { url } }.',
    ),
  history: (name) =>
    new CliError(
      'CLI_PIPELINE',
      `Pipeline ${name} has no history.`,
      'Add history: {} to the config. It requires deadLetters. Recording begins at the next start.',
    ),
} satisfies Partial<Record<keyof Pipeline, (name: string) => CliError>>;

export type Capability = keyof typeof MISSING;

/**
 * Returns a member of the pipeline, or throws if it has none: the config has not enabled the feature, or imports an
 * older release of strandline than the one that runs this command.
 */
export function requireCapability<K extends Capability>(
  pipeline: Pipeline,
  capability: K,
): NonNullable<Pipeline[K]> {
  const member = pipeline[capability] ?? null;
  if (member === null) throw MISSING[capability](pipeline.name);
  return member;
}
