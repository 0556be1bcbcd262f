import type { Command } from 'commander';
import { exitCodes } from '../process/exit-codes.js';
import { describeError, isStrandlineError } from '../output/print-error.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { compositeIdError } from '../init/given-field.js';
import { init } from '../init/init.js';
import { withInitOptions, type InitFlags } from '../init/options.js';

const HELP = `
Finds the outbox, proposes a mapping from its columns, constraints and sample rows, previews the keys and types, writes the
config, and lists the statements that the server needs. On a terminal it asks; otherwise it stops at anything uncertain and
prints the flag to add. The password can come from --url, DATABASE_URL, DATABASE_URL_FILE, PGPASSWORD or MYSQL_PWD, and is
never printed or written to the config.

A <field> is a column (order_id), a JSON path in a column (payload.order.id), or a binary column shown as a UUID or text (id:uuid, key:text).
Fields that you do not give are detected.

It recognizes Prisma, Drizzle, TypeORM, MikroORM, Django and SQLAlchemy from the files in this directory, and prints the model and the
setting that keep that tool from dropping the outbox and the SQL store. In the JSON they are "application".

With --apply it then runs the checks of doctor as the pipeline's role, and says whether the setup is finished. Statements
that this user may not run are manual steps: do them in the order printed. In the JSON a step has "text", "why", "by" (what a
manual step requires, or null), "as" (a role that can run it), "optional" and "done".

An existing config is kept unless you give --force, and no other is written beside it unless you give --out. init never loads it.
If it is the config that these flags would write, init continues, so you can repeat the command after a manual step. For any other
config it changes nothing, and names strandline setup.

For a second pipeline, add it to the config and run strandline setup. For one with its own config and role, give another --name and
--role, and in the same folder also --out and --variables.

Exit codes:
  0    the config exists; with --apply, the statements that this user may run have run. Manual steps may remain, and Redis
       or the receiver may not be running yet: the last line says so, and "complete" in the JSON is true only if nothing is left to do
  1    the server is unreachable or refused a statement, a file cannot be written, or a check of the database fails
       although no manual step remains
  2    invalid or missing arguments; the message names the flag. Or --apply beside another config
`;

/** Error codes that mean invalid arguments. */
const USAGE: ReadonlySet<string> = new Set([
  'CLI_INIT_MISSING',
  'CLI_INIT_CONFIG',
  'SETUP_URL',
  'SETUP_TABLE',
  'SETUP_COLUMN',
  'SETUP_CHOICE',
  'PIPELINE_CONFIG',
]);

export function addInit(program: Command, runner: CommandRunner): void {
  const { streams } = runner;
  withInitOptions(program.command('init'))
    .description('find the outbox, write a config and set up the database')
    .addHelpText('after', HELP)
    .action(async ({ id: ids = [], ...flags }: InitFlags, command: Command) => {
      const options = { ...flags, hasStart: command.getOptionValueSource('start') !== 'default' };
      try {
        const [id, ...others] = new Set(ids);
        if (others.length > 0) throw compositeIdError();
        await init(id === undefined ? options : { ...options, id }, streams, async (...args) =>
          (await import('../setup/apply-plan.js')).applyPlan(...args),
        );
      } catch (error) {
        streams.stderr.write(describeError(error, { verbose: options.verbose === true }));
        runner.exitCode =
          isStrandlineError(error) && USAGE.has(error.code) ? exitCodes.usage : exitCodes.fault;
      }
    });
}
