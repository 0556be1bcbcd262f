import { currentInvocation } from '@strandline/core/remedy';
import type { Pipeline } from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import { exitCodes } from '../../process/exit-codes.js';
import { withJson, withPipeline, withYes } from '../../command-kit/options.js';
import { collect } from '../../command-kit/keys.js';
import { LOG_TARGET_HELP } from '../../command-kit/log-target.js';
import type { CommandRunner } from '../../command-kit/runner.js';
import type { Streams } from '../../output/streams.js';
import { untilStopped } from '../../process/signals.js';
import {
  parseFrom,
  parseSince,
  parseTo,
  type RebuildCommandOptions,
  type ReplayCommandOptions,
} from './options.js';
import { rebuild, replay, type ReplayOutcome } from './replay.js';

const REBUILD_HELP = `
Clears all keys, or the selected ones, and gives the handler each key's whole sequence: the older rows of the outbox, the
history and the log. A key is cleared only if all its events will follow, once and in order. Any other is left as it is,
and listed with the reason. The live pipeline may be running or stopped.

A webhook or relay needs the option clearsOnRebuild, which declares that its destination clears a key when a new run
begins. For a handler of your own, the config's onReplayStart clears.

The plan is shown first, and fixes the keys. If the rebuild fails or is interrupted, run the same command again: its keys
stay held until then.
--keys-changed-since takes a bookmark, a time such as 2h, or a position.

Exit codes:
  0    completed
  1    refused, or failed
  2    invalid arguments or config, or not confirmed
  3    interrupted; run the same command again
  5    completed, except for the keys that are listed as incomplete
`;

const HELP = `
Delivers past events again, in order per key. The live pipeline may be running or stopped. A replay has its own name
(<pipeline>-replay, or --as) and offset, and does not change the pipeline's offset or dead letters. Its events are
marked as replayed. It stops at the first event that fails permanently, unless the live pipeline skipped that event.

A replay clears nothing, and an inbox applies only the events that it lacks. To restore a projection, use strandline
rebuild. The plan is shown first.

A destination that has lost events, and has accepted newer ones since, applies the lost ones last. To keep the order, run
strandline pause before you restore it, and strandline resume after the replay.

Ctrl-C or SIGTERM lets running handlers finish and saves the progress. Run the same command to resume, or add --restart
to start over.
${LOG_TARGET_HELP}
Progress and JSON logs (LOG_LEVEL, default warn) go to stderr. The summary goes to stdout.

Exit codes:
  0    completed
  1    failed
  2    invalid arguments or config, or not confirmed
  3    interrupted; run the same command to resume
  5    completed, but the range or some keys may lack events; --allow-incomplete accepts that
`;

export function addRebuild(program: Command, runner: CommandRunner): void {
  const command = withYes(withJson(withPipeline(program.command('rebuild'))));
  withSelection(command.description('clear a projection, or some of its keys, and build it again'))
    .option('--from-table', 'begin with the outbox rows that are older than the history (the default)')
    .option('--allow-incomplete', 'also clear keys that lack events, and lose the effects of those')
    .option('--accept-order', 'deliver rows that are older than the history even if their order is unknown')
    .option('--dry-run', 'show the plan, and change nothing')
    .addHelpText('after', REBUILD_HELP)
    .action((options: RebuildCommandOptions) => run(runner, 'rebuild', options, rebuild));
}

export function addReplay(program: Command, runner: CommandRunner): void {
  const command = withYes(withJson(withPipeline(program.command('replay'))))
    .description('deliver past events again')
    .addOption(
      new Option('--from <point>', 'start after this point').argParser(parseFrom).makeOptionMandatory(),
    )
    .addOption(new Option('--to <point>', 'end at this point, inclusive (default: now)').argParser(parseTo));
  withSelection(command)
    .option('--type <type>', 'only this event type')
    .option(
      '--from-table',
      'with --from earliest: begin with the outbox rows that are older than the history',
    )
    .option('--allow-incomplete', 'replay even if the range lacks events')
    .option('--accept-order', 'deliver rows that are older than the history even if their order is unknown')
    .option('--dry-run', 'show the plan, and call no handler')
    .addHelpText('after', HELP)
    .action((options: ReplayCommandOptions) => run(runner, 'replay', options, replay));
}

function withSelection(command: Command): Command {
  return command
    .option('-k, --key <key>', 'only this key; repeat it for several', collect)
    .addOption(
      new Option(
        '--keys-changed-since <point>',
        'only the keys that have had an event handled after this point, a few at a time',
      )
        .argParser(parseSince)
        .conflicts(['key', 'keysFile', 'type', 'to']),
    )
    .addOption(
      new Option(
        '--keys-file <file>',
        'only the keys in this file, one on each line, a few at a time',
      ).conflicts(['key', 'type', 'to']),
    )
    .option('--handler <name>', "use this entry of the pipeline's handlers option")
    .option('--as <name>', 'the name of the replay (default: <pipeline>-replay)')
    .option('--restart', 'discard an interrupted replay of the same name, and start over');
}

function run<Options extends RebuildCommandOptions>(
  runner: CommandRunner,
  name: 'rebuild' | 'replay',
  options: Options,
  action: (
    pipeline: Pipeline,
    options: Options,
    streams: Streams,
    stop: AbortSignal,
  ) => Promise<ReplayOutcome>,
): Promise<void> {
  const confirms = options.dryRun === true ? undefined : `A ${name}`;
  return runner.run(options, { confirms, checksEnvironment: true }, async ({ streams }, [pipeline]) => {
    const outcome = await action(
      pipeline,
      { ...options, dotenv: currentInvocation().dotenv },
      streams,
      untilStopped(),
    );
    return outcome === 'completed' ? exitCodes.stopped : exitCodes[outcome];
  });
}
