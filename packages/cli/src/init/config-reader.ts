/* The program that `readInChild` starts. It loads the config in its argument, and sends one `Reading`. */
import { reserveForCommand } from '@strandline/delivery/starts';
import { loadConfig } from '../config/load-config.js';
import { firstLineOf } from '../output/print-error.js';
import { factsOf } from './configured.js';
import type { Reading } from './read-in-child.js';

const [file = ''] = process.argv.splice(2);
const send = process.send?.bind(process);
const exit = process.exit.bind(process);
// An application may use it to tell its process manager that it is ready.
delete process.send;
process.once('disconnect', () => exit());
// Node then ends this process at once if the config awaits something that cannot happen.
process.channel?.unref();
// A client that connects in the background fails without its login. The pipelines can be read all the same.
process.on('uncaughtException', () => undefined);
reserveForCommand('all');

send?.(await read());

async function read(): Promise<Reading> {
  try {
    return { pipelines: (await loadConfig(file)).flatMap((pipeline) => factsOf(pipeline) ?? []) };
  } catch (error) {
    return { problem: firstLineOf(error) };
  }
}
