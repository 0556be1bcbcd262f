import { StrandlineError } from '@strandline/core';

export type CliErrorCode =
  /** This version of Node cannot run the command. Install a [supported one](limits.md). */
  | 'CLI_NODE_VERSION'
  /** No config file was found. Run `strandline init`, or pass `--config`. */
  | 'CLI_CONFIG_MISSING'
  /** The config file does not define a valid pipeline. Export a pipeline, or a list of them, as the default export. */
  | 'CLI_CONFIG_INVALID'
  /** The config file cannot be read, compiled or run. Fix the error shown. `--verbose` prints its stack. */
  | 'CLI_CONFIG_FAILED'
  /** The config has no such pipeline, or has several that the command cannot cover at once. Pass `--pipeline` with one of the listed names. */
  | 'CLI_PIPELINE'
  /** The pipeline has no dead-letter store. Add `deadLetters` to its config. */
  | 'CLI_NO_DEAD_LETTERS'
  /** The command needs confirmation, and there is no terminal. Pass `--yes`. */
  | 'CLI_CONFIRMATION'
  /** The confirmation was declined or interrupted, and nothing was changed. Run the command again and answer yes. */
  | 'CLI_CANCELLED'
  /** The dead letter, bookmark or hold does not exist. List them, and check the id or name. */
  | 'CLI_NOTHING_FOUND'
  /** The time is invalid. Use one of the accepted forms. */
  | 'CLI_TIME'
  /** A file named in the arguments cannot be read. Check the path and its permissions. */
  | 'CLI_FILE'
  /** `run` stopped without saving its final offset, and its log says why. No event is lost, but some are delivered again. */
  | 'CLI_UNSAVED'
  /** The result cannot be written to stdout. Changes that the command made remain. Free space on the disk, or send the output elsewhere. */
  | 'CLI_OUTPUT'
  /** The admin server did not answer. Check its address, and that the process runs with `--admin`. */
  | 'CLI_NO_ANSWER'
  /** `init` needs an answer, and there is no terminal. Pass the flag that the message names. */
  | 'CLI_INIT_MISSING'
  /** `init` cannot read or write a file, or the file has other contents. Check the path and free space, or name other files with `--out` and `--variables`. */
  | 'CLI_INIT_FILE'
  /** `init --apply` found a config that it would not write. Run `strandline setup` for that config, or replace it with `--force`. */
  | 'CLI_INIT_CONFIG'
  /** After `init --apply`, a check of the database fails. Apply the printed remedies, and run `strandline doctor`. */
  | 'CLI_INIT_CHECKS';

export class CliError extends StrandlineError<CliErrorCode> {
  override readonly name = 'CliError';
}
