import { Option, type Command } from 'commander';
import { exitCodes } from '../exit-codes.js';
import type { Streams } from '../streams.js';
import { atDesk, type Desk } from './at-desk.js';
import { isConfirmable } from '../confirm.js';
import { discard } from './discard.js';
import { exportLetters, type ExportOptions } from './export.js';
import { list, type ListOptions } from './list.js';
import { withPipeline, withJson, withYes, type PipelineOptions } from '../options.js';
import { parseLimit, withFilter, withState } from './options.js';
import { isEverything, retry, type RetryOptions } from './retry.js';
import { show } from './show.js';
import { skip, type KeyOptions } from './skip.js';

const HELP = `
These commands need only access to the dead-letter table; the pipeline may be running or stopped. A running pipeline
picks up released keys within parking.poll (default 1 s). Only show and export print payloads.

Exit codes:
  0    success
  1    failed, not found or not confirmed
  2    invalid arguments or config
`;

/** Adds `dead-letters` and the commands below it. */
export function addDeadLetters(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  const group = program
    .command('dead-letters')
    .description('inspect, retry, skip or discard dead letters')
    .addHelpText('after', HELP);
  const run = async <Options extends PipelineOptions>(
    options: Options,
    command: (desk: Desk, options: Options) => Promise<void>,
  ): Promise<void> => {
    ended(await atDesk(options, streams, command));
  };
  const confirmed = async <Options extends PipelineOptions & { readonly yes?: true }>(
    what: string | null,
    options: Options,
    command: (desk: Desk, options: Options) => Promise<void>,
  ): Promise<void> => {
    if (what === null || isConfirmable(what, options.yes, streams)) await run(options, command);
    else ended(exitCodes.usage);
  };

  withState(withFilter(withJson(withPipeline(group.command('list')))))
    .description('list dead letters, without payloads')
    .addOption(
      new Option('--limit <count>', 'maximum number of dead letters').argParser(parseLimit).default(50),
    )
    .option('--after <number>', 'start after this dead letter')
    .action((options: ListOptions) => run(options, list));

  withJson(withPipeline(group.command('show')))
    .description('show a dead letter with its payload and stack trace')
    .argument('<number>', 'the number shown by dead-letters list')
    .action((id: string, options: PipelineOptions) => run(options, (desk) => show(desk, id, options)));

  withYes(withFilter(withJson(withPipeline(group.command('retry')))))
    .description('retry the matching keys: their dead letters run in order, before newer events')
    .addOption(
      new Option('--state <state>', 'only dead letters in this state').choices(['waiting', 'skipped']),
    )
    .action((options: RetryOptions) =>
      confirmed(isEverything(options) ? 'Retrying all dead letters' : null, options, retry),
    );

  withYes(withJson(withPipeline(group.command('skip'))))
    .description('skip the first dead letter of a key, and release the key')
    .requiredOption('-k, --key <key>', 'the event key')
    .action((options: KeyOptions) => confirmed('Skipping a dead letter', options, skip));

  withYes(withJson(withPipeline(group.command('discard'))))
    .description('discard all waiting and skipped dead letters of a key')
    .requiredOption('-k, --key <key>', 'the event key')
    .action((options: KeyOptions) => confirmed('Discarding dead letters', options, discard));

  withState(withFilter(withPipeline(group.command('export'))))
    .description('print full dead letters as JSON lines, in order within each key')
    .addOption(new Option('--limit <count>', 'maximum number of dead letters').argParser(parseLimit))
    .option('--json', 'no effect: the output is always JSON')
    .action((options: ExportOptions) => run(options, exportLetters));
}
