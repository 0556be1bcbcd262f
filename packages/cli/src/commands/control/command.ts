import type { Command } from 'commander';
import { withJson, withPipeline, type PipelineFlags } from '../../command-kit/options.js';
import type { CommandRunner } from '../../command-kit/runner.js';
import { hold, list, pause, release, resume, type AttributionOptions } from './actions.js';
import { addRetryAll } from './retry-all.js';

const HELP = `
Pauses and holds survive restarts and takeovers. They are saved in the SQL store. While that is down, stop the processes to stop delivery.
The owner applies a change within two seconds. Running handlers finish.

Exit codes:
  0    success, or already in that state
  1    failed, or the key is not held
  2    invalid arguments or config
`;

export function addControl(program: Command, runner: CommandRunner): void {
  const spec = { needs: 'control' } as const;

  withAttribution(withJson(withPipeline(program.command('pause'))))
    .description('pause a pipeline: start no more handlers')
    .addHelpText('after', HELP)
    .action((options: AttributionOptions) => runner.run(options, spec, (context) => pause(context, options)));

  withJson(withPipeline(program.command('resume')))
    .description('resume a paused pipeline')
    .addHelpText('after', HELP)
    .action((options: PipelineFlags) => runner.run(options, spec, (context) => resume(context, options)));

  addRetryAll(program, runner);

  const keys = program
    .command('keys')
    .description('hold and release individual keys')
    .addHelpText('after', HELP);

  withAttribution(withJson(withPipeline(keys.command('hold'))))
    .description('start no handler for a key; its events wait in order')
    .argument('<key>', 'the event key')
    .action((key: string, options: AttributionOptions) =>
      runner.run(options, spec, (context) => hold(context, key, options)),
    );

  withJson(withPipeline(keys.command('release')))
    .description('release a held key')
    .argument('<key>', 'the event key')
    .action((key: string, options: PipelineFlags) =>
      runner.run(options, spec, (context) => release(context, key, options)),
    );

  withJson(withPipeline(keys.command('list')))
    .description('list held keys: who holds them and why, and how they resume')
    .action((options: PipelineFlags) => runner.run(options, spec, (context) => list(context, options)));
}

function withAttribution(command: Command): Command {
  return command
    .option('--note <text>', 'the reason, shown to other operators')
    .option('--by <name>', 'your name (default: user@host)');
}
