import { InvalidArgumentError, Option, type Command } from 'commander';
import { withJson, withPipeline, withYes } from '../../command-kit/options.js';
import type { CommandRunner } from '../../command-kit/runner.js';
import { untilStopped } from '../../process/signals.js';
import { verify, type VerifyCommandOptions } from './verify.js';

const HELP = `
Compares the outbox table with the history and the dead letters, and lists the committed rows that were never delivered.
It changes nothing, and is exact even while the pipeline and the application are running.

--repair delivers those rows through the pipeline's handler, and exits. Stop the pipeline first. After a lost slot, a purged
binlog or a move to another server, it also sets the position for the next start. The same command, or the next start,
resumes an interrupted repair. It asks for confirmation before it abandons a log that still exists, if two rows of one key
have no known order, and if it may deliver a row twice or after newer events of its key.

--failover declares first that this database has replaced the one at another address from which the pipeline's offset is being
saved. It stops the processes there, and keeps them from starting again. It asks for confirmation. Never run it on a copy.

After a gap in the log of an outbox that deletes its rows, nobody can tell which events were lost. verify says so until
you run it with --accept. That also accepts a doubt about the log with which a start or setup has stopped, such as a privilege
that the host withholds. It works before the first start too, and then compares no row.

After a gap, a row that differs from the event with its id is listed as missing and changed. A repair delivers it as a new
event. If it is the recorded event, and was only updated, run --accept-changed first, with the number of such rows.

After a change such as json to jsonb, rows differ from their recorded checksums. --accept-reformatted confirms that no
payload was updated, so that rebuilds and repairs take the rows as they are. It refuses any row whose id may have been reused.

After a stop with HISTORY_IDS_REUSED, --accept-reused delivers the rows that reuse ids under new idempotency keys.
--accept-moved instead leaves out the rows that an update has moved to another partition so far.

Exit codes:
  0    nothing is missing, the repair is complete, or the doubts are accepted
  1    failed, cannot verify, or not confirmed
  2    invalid arguments or config
  3    the repair is not finished; run the same command to resume
  4    rows are missing, or the log has a gap
  5    cannot tell: no row is known to be missing, but events may have been lost; or reformatted rows were refused
`;

function parseRows(text: string): number {
  if (!/^\d+$/.test(text))
    throw new InvalidArgumentError('Use the number of changed rows that verify has printed.');
  return Number(text);
}

export function addVerify(program: Command, runner: CommandRunner): void {
  withYes(withJson(withPipeline(program.command('verify'))))
    .description('list outbox rows that were never delivered, and deliver them')
    .option('--repair', 'deliver the missing rows, and continue after a gap in the log')
    .addOption(
      new Option(
        '--failover',
        'declare that this database has replaced the one at another address, and repair',
      )
        .implies({ repair: true })
        .conflicts(['acceptChanged', 'acceptReformatted']),
    )
    .option('--accept', 'accept that events may have been lost, and stop reporting it')
    .addOption(
      new Option(
        '--accept-changed <rows>',
        'accept that the rows which differ from their records, this many, are the recorded events',
      )
        .argParser(parseRows)
        .conflicts(['repair', 'acceptReformatted']),
    )
    .addOption(
      new Option(
        '--accept-reformatted',
        "accept the rows that a change of the payload column's type has rewritten",
      ).conflicts('repair'),
    )
    .addOption(
      new Option(
        '--accept-reused',
        'have rows that reuse ids delivered under new idempotency keys',
      ).conflicts(['repair', 'failover']),
    )
    .addOption(
      new Option('--accept-moved', 'have rows that were moved to another partition left out').conflicts([
        'repair',
        'failover',
        'acceptReused',
      ]),
    )
    .addHelpText('after', HELP)
    .action((options: VerifyCommandOptions) => {
      // One Ctrl-C also ends the comparisons that have not begun.
      let stop: AbortSignal | undefined;
      return runner.run(options, { checksEnvironment: true }, ({ streams }, [pipeline]) =>
        verify(pipeline, options, streams, (stop ??= untilStopped())),
      );
    });
}
