import type { Command } from 'commander';
import { exitCodes } from '../exit-codes.js';
import { describeError, isStrandlineError } from '../print-error.js';
import type { Streams } from '../streams.js';
import { init } from './init.js';
import { withInitOptions, type InitOptions } from './options.js';

const HELP = `
Finds the outbox, proposes a mapping from its columns, constraints and sample rows, previews the keys and types, writes the
config, and lists the statements that the server needs. On a terminal it asks; otherwise it stops at anything uncertain and
prints the flag to add. The password can come from --url, DATABASE_URL, DATABASE_URL_FILE, PGPASSWORD or MYSQL_PWD, and is
never printed or written to the config.

A <field> is a column (order_id), a JSON path in a column (payload.order.id), or a binary column shown as a UUID or text (id:uuid, key:text).

Exit codes:
  0    the config exists; with --apply, the statements that this user may run have run
  1    the server is unreachable or refused a statement, or a file cannot be written
  2    invalid or missing arguments; the message names the flag
`;

/** Errors that say: these arguments will not do. */
const USAGE: ReadonlySet<string> = new Set([
  ...['CLI_INIT_MISSING', 'SETUP_URL', 'SETUP_TABLE', 'SETUP_COLUMN', 'SETUP_CHOICE', 'PIPELINE_CONFIG'],
]);

/** Adds `init`. */
export function addInit(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  withInitOptions(program.command('init'))
    .description('find the outbox, write a config and set up the database')
    .addHelpText('after', HELP)
    .action(async (options: InitOptions) => {
      // Every write is awaited, and fails by itself.
      streams.stdout.on?.('error', () => undefined);
      try {
        await init(options, streams);
        ended(exitCodes.stopped);
      } catch (error) {
        streams.stderr.write(describeError(error, { verbose: options.verbose === true }));
        ended(isStrandlineError(error) && USAGE.has(error.code) ? exitCodes.usage : exitCodes.fault);
      }
    });
}
