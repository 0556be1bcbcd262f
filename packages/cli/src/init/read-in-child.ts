import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { firstLineOf } from '../output/print-error.js';
import type { PipelineFacts } from './configured.js';

/** The pipelines of a config that read an outbox table, or why it could not be loaded. */
export type Reading = { readonly pipelines: readonly PipelineFacts[] } | { readonly problem: string };

/** Milliseconds. A config may compile and boot a whole application. */
const LOAD_TIMEOUT = 30_000;

/**
 * Loads a config in a process of its own, which has only these variables, none of the command's arguments and no terminal.
 * Whatever the config's code does there, such as exit, print or keep a connection open, the command goes on.
 */
export async function readInChild(
  file: string,
  env: NodeJS.ProcessEnv,
  timeout = LOAD_TIMEOUT,
): Promise<Reading> {
  try {
    const program = createRequire(import.meta.url).resolve('@strandline/cli/config-reader');
    const child = fork(program, [file], {
      env,
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      timeout,
      killSignal: 'SIGKILL',
    });
    let reading: Reading | undefined;
    child.once('message', (message: Reading) => {
      reading = message;
      child.kill('SIGKILL');
    });
    // Unlike `exit`, this follows the last message.
    await once(child, 'close');
    if (reading !== undefined) return reading;
    const end = child.signalCode ?? `code ${String(child.exitCode)}`;
    return {
      problem: child.killed
        ? `It was still loading after ${String(timeout / 1000)} seconds.`
        : `Its process ended with ${end} while it was loading.`,
    };
  } catch (error) {
    return { problem: firstLineOf(error) };
  }
}
