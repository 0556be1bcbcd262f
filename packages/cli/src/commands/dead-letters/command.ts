import { isSameKey } from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import {
  withPipeline,
  withJson,
  withYes,
  parseLimit,
  withFullKey,
  type PipelineFlags,
} from '../../command-kit/options.js';
import type { CommandRunner, CommandSpec } from '../../command-kit/runner.js';
import { CliError } from '../../errors.js';
import { explainKeys } from '../../inspect/explain-keys.js';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { exportLetters, type ExportOptions } from './export.js';
import { list, type ListOptions } from './list.js';
import { withFilter, withState, type DeadLetterContext } from './options.js';
import { isEverything, retry, type RetryFlags } from './retry.js';
import { show } from './show.js';
import { discard, skip, type DiscardOptions, type KeyOptions } from './skip-discard.js';

const HELP = `
These commands need only access to the dead-letter table; the pipeline may be running or stopped. A running pipeline
picks up released keys within parking.poll (default 1 s). Only show and export print payloads.
list and show also say why each key waits, whether it resumes by itself, and what to do.

skip, discard and retry --state skipped show a plan with the keys and the number of events, and then carry out exactly that.
They never touch an event that came later, and refuse with PLAN_CHANGED if someone has acted on the key meanwhile.

Exit codes:
  0    success
  1    failed, not found or not confirmed, or the plan no longer holds
  2    invalid arguments or config
  5    a skipped or discarded event may still have reached the handler
`;

/** A dead letter's number, or an abbreviated key, usually belongs to one pipeline. */
const NOT_HERE = ['CLI_NOTHING_FOUND', 'PIPELINE_KEY_UNKNOWN'];

export function addDeadLetters(program: Command, runner: CommandRunner): void {
  const group = program
    .command('dead-letters')
    .description('inspect, retry, skip or discard dead letters')
    .addHelpText('after', HELP);
  const run = <Options extends PipelineFlags & { readonly key?: string; readonly group?: string }>(
    options: Options,
    command: (context: DeadLetterContext, options: Options) => Promise<ExitCode> | Promise<void>,
    spec: CommandSpec<'deadLetters'> = {},
  ): Promise<void> =>
    runner.run(
      options,
      { needs: 'deadLetters', keepLogLevel: true, notHere: NOT_HERE, ...spec },
      async (context, [pipeline]) => {
        if (options.group !== undefined && context.client.groupOf === undefined)
          throw new CliError(
            'CLI_PIPELINE',
            `Pipeline ${pipeline.name} has no groups. Nothing was changed.`,
            'Select the dead letters with --key.',
          );
        const explain = explainKeys(pipeline);
        const heldAmong = async (keys: readonly string[]): Promise<string[]> => {
          const { held } = await pipeline.control.controls();
          return keys.filter((key) => held.some((one) => isSameKey(one.key, key)));
        };
        const full = await withFullKey(pipeline, options);
        return (await command({ ...context, explain, heldAmong }, full)) ?? exitCodes.stopped;
      },
    );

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
    .action((id: string, options: PipelineFlags) => run(options, (context) => show(context, id, options)));

  withYes(withFilter(withJson(withPipeline(group.command('retry')))))
    .description('retry the matching keys: their waiting dead letters run in order, before newer events')
    .addOption(
      new Option('--state <state>', 'waiting, or skipped to deliver skipped events out of order').choices([
        'waiting',
        'skipped',
      ]),
    )
    .action((options: RetryFlags) =>
      run(options, retry, { confirms: isEverything(options) ? 'Retrying all dead letters' : undefined }),
    );

  withYes(withJson(withPipeline(group.command('skip'))))
    .description('skip the first dead letter of a key, and release the key')
    .requiredOption('-k, --key <key>', 'the event key')
    .action((options: KeyOptions) => run(options, skip, { confirms: 'Skipping a dead letter' }));

  withYes(withFilter(withJson(withPipeline(group.command('discard')))))
    .description('discard the matching waiting and skipped dead letters of a key or a group')
    .addOption(
      new Option('--state <state>', 'only dead letters in this state').choices(['waiting', 'skipped']),
    )
    .action((options: DiscardOptions, command: Command) => {
      if ((options.key ?? options.group) === undefined)
        command.error("error: required option '-k, --key <key>' not specified, nor '--group <name>'");
      return run(options, discard, { confirms: 'Discarding dead letters' });
    });

  withState(withFilter(withPipeline(group.command('export'))))
    .description('print full dead letters as JSON lines, in order within each key')
    .addOption(new Option('--limit <count>', 'maximum number of dead letters').argParser(parseLimit))
    .option('--json', 'no effect: the output is always JSON')
    .action((options: ExportOptions) => run(options, exportLetters, { format: 'lines' }));
}
