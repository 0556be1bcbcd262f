import type { EventEmitter } from 'node:events';
import { amendInvocation } from '@strandline/core/remedy';
import { CommanderError, type Command } from 'commander';
import type { PipelineFlags } from './command-kit/options.js';
import type { CommandRunner } from './command-kit/runner.js';
import { defaultEnvFile, loadEnvFile, ROLE_VARIABLE } from './config/dotenv.js';
import { describeError } from './output/print-error.js';
import { notify } from './output/streams.js';
import { exitCodes } from './process/exit-codes.js';

/** Loads the command's env file before its action. If the file is refused, it prints why and ends the command. */
export async function loadVariables(command: Command, runner: CommandRunner): Promise<void> {
  const { config, dotenv, json, url, variables } = command.optsWithGlobals<
    PipelineFlags & { readonly url?: string; readonly variables?: string }
  >();
  const { stderr } = runner.streams;
  const say = (level: 'info' | 'warn', message: string): void => {
    if (command.name() === 'run') runner.notices.push([level, message]);
    else notify(stderr, message);
  };
  const warn = say.bind(undefined, 'warn');
  amendInvocation({ config, dotenv });
  try {
    const named = command.getOptionValueSource('variables') === 'cli' ? variables : undefined;
    const file =
      dotenv ??
      (/^(init|setup)$/.test(command.name())
        ? (await import('./init/application.js')).envFileOfSetup(named, url, warn)
        : defaultEnvFile(process.env, warn));
    if (file === undefined) return;
    await loadEnvFile(file, warn, command.name() === 'init' && command.getOptionValue('force') === true);
    runner.envFile = file;
    if ((dotenv ?? named) === undefined) say('info', `loaded ${file}, because ${ROLE_VARIABLE} is not set`);
  } catch (error) {
    stderr.write(describeError(error, { verbose: false, json }));
    throw new CommanderError(exitCodes.usage, 'strandline.dotenv', 'The env file was refused.');
  }
  // Commander has read the variables that stand for a flag, such as LOG_LEVEL, before the file was loaded.
  for (const option of command.options) {
    const value = option.envVar && process.env[option.envVar];
    if (value && command.getOptionValueSource(option.attributeName()) !== 'cli')
      (command as unknown as EventEmitter).emit(`optionEnv:${option.name()}`, value);
  }
}
