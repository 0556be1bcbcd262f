import { Option, type Command } from 'commander';
import { atPipelines } from '../at-pipelines.js';
import { parseDuration } from '../duration.js';
import { exitCodes } from '../exit-codes.js';
import { logFrom } from '../log.js';
import { withJson, withPipeline } from '../options.js';
import { untilStopped } from '../signals.js';
import type { Streams } from '../streams.js';
import type { PruneCommandOptions } from './options.js';
import { prune } from './prune.js';

const HELP = `
Deletes outbox rows that are older than --keep and settled by every pipeline that reads the table. It uses short
transactions, and drops whole partitions where it can. The pipelines are found through the offset store, and may run
elsewhere. It prunes once a minute until SIGTERM or Ctrl-C, unless you pass --once.

Other settings come from the pipeline's prune option. You do not need this command if a running pipeline already prunes.

Exit codes:
  0    no old rows remain, or stopped by a signal
  1    failed, rows are held back, or another process is pruning
  2    invalid arguments or config
`;

/** Adds `prune`. */
export function addPrune(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  withJson(withPipeline(program.command('prune')))
    .description('delete old outbox rows that every pipeline has settled')
    .addOption(
      new Option(
        '--keep <duration>',
        'keep rows newer than this, such as 12h or 7d; overrides prune.keep',
      ).argParser(parseDuration),
    )
    .option('--dry-run', 'count the rows that would be deleted, and change nothing')
    .option('--once', 'prune once and exit')
    .addHelpText('after', HELP)
    .action(async (options: PruneCommandOptions) => {
      logFrom('warn');
      const stop = untilStopped();
      ended(
        await atPipelines(options, streams, async (pipelines) => {
          const done = await prune(pipelines, options, streams, stop);
          return done ? exitCodes.stopped : exitCodes.fault;
        }),
      );
    });
}
