import { millisecondsOf } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { InvalidArgumentError, type Command } from 'commander';

/** The options of every command that loads the config. */
export interface PipelineFlags {
  readonly config?: string;
  /** An option of the program, which a command has only if it has copied it from the invocation. */
  readonly dotenv?: string | undefined;
  readonly pipeline?: string;
  readonly json?: true;
  readonly verbose?: true;
}

/** @param verbose what `--verbose` adds to the command's result */
export function withPipeline(command: Command, verbose?: string): Command {
  return command
    .option('-c, --config <file>', 'the config file or its directory (default: as for strandline run)')
    .option('-p, --pipeline <name>', 'the pipeline to use, if the config defines several')
    .option('--verbose', `${verbose === undefined ? '' : `${verbose}, and `}print stack traces with errors`);
}

export function withJson(command: Command): Command {
  return command.option('--json', 'print JSON');
}

export function withYes(command: Command): Command {
  return command.option('-y, --yes', 'do not ask for confirmation');
}

export function parseLimit(text: string): number {
  const limit = /^\d{1,6}$/.test(text) ? Number(text) : 0;
  if (limit < 1) throw new InvalidArgumentError('Use a whole number from 1 to 999999.');
  return limit;
}

/** `10m` in milliseconds. A number without a unit is refused, because 10 could mean seconds as well as milliseconds. */
export function parseDuration(text: string): number {
  const milliseconds = /[a-z]/i.test(text) ? millisecondsOf(text) : NaN;
  if (Number.isNaN(milliseconds))
    throw new InvalidArgumentError('Use a number with ms, s, m, h or d, such as 10m.');
  return milliseconds;
}

/** Expands an abbreviated `--key`. */
export async function withFullKey<T extends { readonly key?: string }>(
  pipeline: Pipeline,
  options: T,
): Promise<T> {
  return options.key === undefined ? options : { ...options, key: await pipeline.resolveKey(options.key) };
}
