import { StrandlineError } from '@strandline/core';

export type CliErrorCode =
  /** No config file was found. */
  | 'CLI_CONFIG_MISSING'
  /** The config file loads, but its default export is not a pipeline. */
  | 'CLI_CONFIG_INVALID'
  /** The config file can't be read, compiled or run. */
  | 'CLI_CONFIG_FAILED'
  /** The config has no such pipeline, or several to choose from. */
  | 'CLI_PIPELINE'
  /** The pipeline has no dead-letter store. */
  | 'CLI_NO_DEAD_LETTERS'
  /** A destructive command needs confirmation, but has neither `--yes` nor a terminal. */
  | 'CLI_CONFIRMATION'
  /** The user declined the confirmation, or interrupted the command. */
  | 'CLI_CANCELLED'
  /** No such dead letter or bookmark exists, or the key is not held. */
  | 'CLI_NOTHING_FOUND'
  /** The given date or time does not exist. */
  | 'CLI_TIME'
  /** A file given as an argument cannot be read. */
  | 'CLI_FILE'
  /** The result cannot be written to stdout. */
  | 'CLI_OUTPUT'
  /** The admin server does not respond. */
  | 'CLI_NO_ANSWER'
  /** `init` cannot infer a value, and neither a flag nor a terminal can supply it. */
  | 'CLI_INIT_MISSING'
  /** `init` cannot read or write a file, or the file has conflicting content. */
  | 'CLI_INIT_FILE'
  /** After `init --apply`, a check of the database fails. */
  | 'CLI_INIT_CHECKS';

export class CliError extends StrandlineError<CliErrorCode> {
  override readonly name = 'CliError';
}
