import { Option, type Command } from 'commander';
import { atPipeline } from '../at-pipeline.js';
import { mustBeConfirmable } from '../confirm.js';
import { endAtCrash } from '../crashes.js';
import { exitCodes } from '../exit-codes.js';
import { logFrom } from '../log.js';
import { withJson, withPipeline, withYes } from '../options.js';
import { PLACES } from '../place.js';
import { describeError } from '../print-error.js';
import { replayable } from '../replayable.js';
import { untilStopped } from '../signals.js';
import type { Streams } from '../streams.js';
import { parseFrom, parseTo, type ReplayCommandOptions } from './options.js';
import { replay, type ReplayOutcome } from './replay.js';

const HELP = `
Delivers past events again, in order per key. The live pipeline may be running or stopped. A replay has its own name
(<pipeline>-replay, or --as) and offset, and does not change the pipeline's offset or dead letters. Handlers see
ctx.replay. The replay stops at the first event that fails permanently, unless the live pipeline skipped that event. It
waits for keys that an operator holds.

Ctrl-C or SIGTERM lets running handlers finish and saves the progress. Run the same command to resume, or add --restart
to start over.
${PLACES}
Progress and JSON logs (LOG_LEVEL, default warn) go to stderr. The summary goes to stdout.

Exit codes:
  0    completed
  1    failed
  2    invalid arguments or config, or not confirmed
  3    interrupted; run the same command to resume
  5    completed, but the history does not cover the range; --allow-incomplete accepts that
`;

/** Adds `replay`. */
export function addReplay(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  withYes(withJson(withPipeline(program.command('replay'))))
    .description('deliver past events again')
    .addOption(
      new Option('--from <point>', 'start after this point').argParser(parseFrom).makeOptionMandatory(),
    )
    .addOption(new Option('--to <point>', 'end at this point, inclusive (default: now)').argParser(parseTo))
    .option('-k, --key <key>', 'only this key')
    .option('--type <type>', 'only this event type')
    .option('--handler <name>', "use this entry of the pipeline's handlers option")
    .option('--as <name>', 'the name of the replay (default: <pipeline>-replay)')
    .option('--restart', 'discard an interrupted replay of the same name, and start over')
    .option(
      '--from-table',
      'with --from earliest: begin with the outbox rows that are older than the history',
    )
    .option('--allow-incomplete', 'replay even if the range lacks events')
    .option('--dry-run', 'count the events without calling a handler')
    .addHelpText('after', HELP)
    .action(async (options: ReplayCommandOptions) => {
      ended(await run(options, streams));
    });
}

async function run(options: ReplayCommandOptions, streams: Streams): Promise<number> {
  try {
    if (options.dryRun !== true) mustBeConfirmable('A replay', options.yes, streams);
  } catch (error) {
    streams.stderr.write(describeError(error, { verbose: false }));
    return exitCodes.usage;
  }
  // The news of the pipeline's logger would tear up the line of the progress.
  logFrom('warn');
  endAtCrash();
  // Whoever reads the progress may go away before the end.
  streams.stderr.on?.('error', () => undefined);
  const outcome: { ended?: ReplayOutcome } = {};
  const code = await atPipeline(options, streams, replayable, async (pipeline) => {
    outcome.ended = await replay(pipeline, options, streams, untilStopped());
  });
  return outcome.ended === undefined || outcome.ended === 'completed' ? code : exitCodes[outcome.ended];
}
