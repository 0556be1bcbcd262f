import { Option, type Command } from 'commander';
import { atPipeline } from '../at-pipeline.js';
import { parseLimit } from '../dead-letters/options.js';
import { endAtCrash } from '../crashes.js';
import { logFrom } from '../log.js';
import { withJson, withPipeline } from '../options.js';
import { parsePlace, PLACES } from '../place.js';
import { replayable } from '../replayable.js';
import { untilStopped } from '../signals.js';
import type { Streams } from '../streams.js';
import { tail, type TailCommandOptions } from './tail.js';

const HELP = `
Prints one line per event: commit time, key, type, id and position. It does not read or save an offset, and calls no
handler. Press Ctrl-C to stop.
${PLACES}
Exit codes:
  0    stopped by Ctrl-C, --limit or a closed pipe
  1    failed
  2    invalid arguments or config
`;

/** Adds `tail`. */
export function addTail(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  withJson(withPipeline(program.command('tail')))
    .description('show outbox rows as they commit, in commit order')
    .addOption(new Option('--from <point>', 'start after this point (default: now)').argParser(parsePlace))
    .option('-k, --key <key>', 'only this key')
    .option('--type <type>', 'only this event type')
    .option('--payload', 'include payloads')
    .addOption(new Option('--limit <count>', 'exit after this many events').argParser(parseLimit))
    .addHelpText('after', HELP)
    .action(async (options: TailCommandOptions) => {
      logFrom('warn');
      endAtCrash();
      ended(
        await atPipeline(options, streams, replayable, (pipeline) =>
          tail(pipeline, options, streams, untilStopped()),
        ),
      );
    });
}
