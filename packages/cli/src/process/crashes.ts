import { stderrQueue } from '@strandline/delivery/stderr';
import { exitCodes } from './exit-codes.js';
import { describeError } from '../output/print-error.js';

/**
 * Exits at once on an uncaught error, without draining: the state is unknown, and unsaved events are redelivered.
 * Node's default handler would print every field of the error, unescaped, and drivers keep statements, parameters and
 * passwords there.
 */
export function exitOnCrash(): void {
  // Unhandled rejections also arrive here.
  process.on('uncaughtException', (error: unknown) => {
    stderrQueue().write(describeError(error, { verbose: true }));
    process.exit(exitCodes.fault);
  });
}
