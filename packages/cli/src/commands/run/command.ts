import { InvalidArgumentError, Option, type Command } from 'commander';
import { configNames } from '../../config/find-config.js';
import { defaultLevel, parseLevel, type LogLevel } from '../../output/log.js';
import { parseDuration } from '../../command-kit/options.js';
import type { CommandRunner } from '../../command-kit/runner.js';

const HELP = `
--config and STRANDLINE_CONFIG name a file or a directory. In a directory, by default the working one, the first of
these files is used:
  ${configNames.join('\n  ')}
A config module must default-export the result of definePipeline({ … }), or a list of pipelines.

The console and the API need the token in STRANDLINE_ADMIN_TOKEN. If it is not set, a token is generated and shown on the
terminal. Without a terminal, they are not served.

Ctrl-C or SIGTERM stops reading, waits for running handlers, saves the offsets and exits. A second signal exits
immediately. Logs go to stderr: as text on a terminal, and otherwise as JSON lines.

Exit codes:
  0    every pipeline stopped cleanly
  1    a pipeline failed to start, stopped with an error, or could not save its final offset
  2    invalid arguments or config; restarting will not help
  130  ended by Ctrl-C while loading, or by a second one during shutdown (143 for SIGTERM)
`;

interface RunCommandOptions {
  readonly config?: string;
  readonly pipeline?: readonly string[];
  readonly admin?: string;
  readonly stalledAfter: number;
  readonly adminReadOnly?: true;
  readonly logLevel: LogLevel;
  readonly verbose?: true;
  readonly watch?: true;
}

export function addRun(program: Command, runner: CommandRunner): void {
  program
    .command('run')
    .description('run the pipelines of a config until SIGTERM or Ctrl-C')
    .option(
      '-c, --config <file>',
      `the config file or its directory (default: STRANDLINE_CONFIG, or ${configNames[0]}; see below)`,
    )
    .option('-p, --pipeline <name>', 'run only this pipeline; can be repeated', append)
    .addOption(
      new Option(
        '--admin <address>',
        'serve health, metrics, the console and the API: 9464 for loopback, 0.0.0.0:9464 for all interfaces',
      ).env('STRANDLINE_ADMIN'),
    )
    .option('--watch', 'for development: drain and restart when the config or a file that it imports changes')
    .option('--admin-read-only', 'reject HTTP requests that change state')
    .addOption(
      new Option(
        '--stalled-after <duration>',
        'fail /healthz when a stall, failures or backlog growth last this long',
      )
        .argParser(parseStalledAfter)
        .default(60_000, '1m'),
    )
    .addOption(
      new Option('--log-level <level>', 'trace, debug, info, warn, error, fatal or silent')
        .env('LOG_LEVEL')
        .argParser(parseLevel)
        .default(defaultLevel),
    )
    .option('--verbose', 'same as --log-level debug; prints stack traces with errors')
    .addHelpText('after', HELP)
    .action(
      async ({
        config,
        pipeline,
        admin,
        stalledAfter,
        adminReadOnly,
        logLevel,
        verbose,
        watch,
      }: RunCommandOptions) => {
        // Imported lazily, because the admin server would double the load time of every other command.
        const { run } = await import('./run.js');
        const level = verbose === true ? 'debug' : logLevel;
        const readOnly = adminReadOnly === true;
        runner.exitCode = await run(
          {
            config,
            pipelines: pipeline ?? [],
            admin,
            stalledAfter,
            readOnly,
            level,
            watch: watch === true,
          },
          runner,
        );
      },
    );
}

function append(name: string, names: readonly string[] = []): readonly string[] {
  return [...names, name];
}

function parseStalledAfter(text: string): number {
  const milliseconds = parseDuration(text);
  if (milliseconds < 1_000)
    throw new InvalidArgumentError('Use at least 1s: health is checked once a second.');
  return milliseconds;
}
