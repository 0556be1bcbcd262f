import { readFileSync } from 'node:fs';
import { printable, setInvocation } from '@strandline/core/remedy';
import { reserveForCommand } from '@strandline/delivery/starts';
import { Command, CommanderError } from 'commander';
import { programOf } from './command-kit/invocation.js';
import { changesSomething } from './command-kit/merely-reads.js';
import { refuseDroppedValues } from './command-kit/repeated-flags.js';
import type { CommandRunner } from './command-kit/runner.js';
import { exitCodes, exitCodesHelp, type ExitCode } from './process/exit-codes.js';
import { startExitingAtSignals } from './process/first-process.js';
import { escaping } from './output/escaping.js';
import { processStreams } from './output/process-streams.js';
import type { Streams } from './output/streams.js';

type AddCommands = (program: Command, runner: CommandRunner) => void;
type CommandModule = readonly [names: readonly string[], load: () => Promise<AddCommands>];

/**
 * Each module with the commands that it adds, under the headings and in the order of `--help`. Loading all of them takes several
 * times as long as starting Node, so this file imports none of them, nor the main entry of another package of ours, until it is needed.
 */
const COMMANDS: Readonly<Record<string, readonly CommandModule[]>> = {
  'Set up and run:': [
    [['init'], async () => (await import('./commands/init.js')).addInit],
    [['setup'], async () => (await import('./commands/setup.js')).addSetup],
    [['doctor'], async () => (await import('./commands/doctor/command.js')).addDoctor],
    [['run'], async () => (await import('./commands/run/command.js')).addRun],
  ],
  'Observe:': [
    [['status'], async () => (await import('./commands/status/command.js')).addStatus],
    [['health'], async () => (await import('./commands/health/command.js')).addHealth],
    [['tail'], async () => (await import('./commands/tail.js')).addTail],
    [['history'], async () => (await import('./commands/history/command.js')).addHistory],
  ],
  'Handle failures:': [
    [
      ['pause', 'resume', 'retry-all', 'keys'],
      async () => (await import('./commands/control/command.js')).addControl,
    ],
    [['dead-letters'], async () => (await import('./commands/dead-letters/command.js')).addDeadLetters],
  ],
  'Deliver events again:': [
    [['rebuild'], async () => (await import('./commands/replay/command.js')).addRebuild],
    [['replay'], async () => (await import('./commands/replay/command.js')).addReplay],
    [['verify'], async () => (await import('./commands/verify/command.js')).addVerify],
    [['bookmark'], async () => (await import('./commands/bookmark/command.js')).addBookmark],
    [['offsets'], async () => (await import('./commands/offsets/command.js')).addOffsets],
  ],
  'Maintain:': [
    [['prune'], async () => (await import('./commands/prune.js')).addPrune],
    [['erase'], async () => (await import('./commands/erase/command.js')).addErase],
    [['migrate'], async () => (await import('./commands/migrate.js')).addMigrate],
    [['destroy'], async () => (await import('./commands/destroy.js')).addDestroy],
  ],
};

const ENV_FILES_HELP = `
Every command loads one env file before the config: that of --dotenv or, unless STRANDLINE_DATABASE_URL is set, the first of
.env.strandline and .env that has this variable. It refuses a URL that is exported with another value than the file's, unless
that is another login to the same database. A command that changes something first names its database on stderr.
`;

/** Runs the command with the arguments after its name; resolves with the exit code. */
export async function main(args: readonly string[], given?: Streams): Promise<ExitCode> {
  // A caller that brings its own streams shares the process, and may run pipelines beside the command.
  if (given === undefined) {
    reserveForCommand('all');
    startExitingAtSignals();
  }
  const streams = escaping(given ?? processStreams());
  // Commander does not wait for its writes, so the help and the version are printed afterwards.
  let answer = '';
  const program = createProgram(streams, (text) => (answer += text));
  const [first] = args;
  const runner =
    first === '--version' || first === '-V' ? undefined : await addCommands(program, streams, first);
  program.hook('preAction', async (_, action) => {
    if (given === undefined) (await import('./process/crashes.js')).exitOnCrash();
    if (runner === undefined) return;
    runner.changesSomething = changesSomething(action);
    await (await import('./load-variables.js')).loadVariables(action, runner);
  });
  setInvocation({ program: programOf(), hasSeveral: false });
  try {
    await program.parseAsync(args, { from: 'user' });
    return runner?.exitCode ?? exitCodes.stopped;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? await print(answer, streams) : exitCodes.usage;
  } finally {
    if (given !== undefined) {
      setInvocation(undefined);
      (await import('./config/dotenv.js')).unloadEnvFile();
    }
  }
}

/** Resolves with the exit code. */
async function print(text: string, { stdout, stderr }: Streams): Promise<ExitCode> {
  const { written } = await import('./output/streams.js');
  try {
    await written(stdout, text);
    return exitCodes.stopped;
  } catch (error) {
    const { describeError } = await import('./output/print-error.js');
    stderr.write(describeError(error, { verbose: false }));
    return exitCodes.fault;
  }
}

/** Adds the named command. For any other name it adds all of them, which help and suggestions need. */
export async function addCommands(program: Command, streams: Streams, name = ''): Promise<CommandRunner> {
  const all = Object.entries(COMMANDS).flatMap(([heading, modules]) =>
    modules.map(([names, load]) => ({ heading, names, load })),
  );
  const named = all.filter(({ names }) => names.includes(name));
  const [{ CommandRunner }, adders] = await Promise.all([
    import('./command-kit/runner.js'),
    Promise.all(
      (named.length > 0 ? named : all).map(async ({ heading, load }) => ({ heading, add: await load() })),
    ),
  ]);
  const runner = new CommandRunner(streams);
  for (const { heading, add } of adders) add(program.commandsGroup(heading), runner);
  return runner;
}

/** The program with its global options, and without commands. */
export function createProgram(streams: Streams, writeOut: (text: string) => void): Command {
  const program = new Command('strandline')
    .description('Delivers outbox events in commit order: one at a time per key, with keys in parallel.')
    .version(version(), '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .commandsGroup('Help:')
    .helpCommand('help [command]', 'show help for a command')
    // Subcommands inherit these settings.
    .exitOverride()
    .configureOutput({
      writeOut,
      writeErr: (text) => streams.stderr.write(text),
      // Commander quotes an argument as it is. Its only line of its own is a suggestion.
      outputError: (text, write) => {
        write(
          text
            .split(/\n(?=\(Did you mean |$)/)
            .map(printable)
            .join('\n'),
        );
      },
    })
    .showHelpAfterError('(run with --help for usage)')
    // The flag is not called --env-file, because Node intercepts that anywhere on the command line.
    .option('--dotenv <file>', 'the env file to load (default: .env.strandline or .env; see below)');
  return refuseDroppedValues(program).addHelpText('after', ENV_FILES_HELP + exitCodesHelp);
}

function version(): string {
  // The root manifest is the only one that an installed package has.
  const manifest = readFileSync(new URL('../../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(manifest) as { version: string }).version;
}
