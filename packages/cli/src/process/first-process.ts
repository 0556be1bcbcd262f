/*
 * The kernel drops a signal to process 1, such as a container's command, unless it has a handler for it. So there a listener stands in
 * for the default action, and ends the process. A command that can drain takes over from it.
 *
 * Other processes get no listener, because the default action also ends code that never returns to the event loop.
 */
import { constants } from 'node:os';

export const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/** The config's own listeners get their turn first, but cannot keep the process up. */
function exitAtSignal(signal: NodeJS.Signals): void {
  setImmediate(() => process.exit(128 + constants.signals[signal]));
}

export function startExitingAtSignals(): void {
  if (process.pid === 1) for (const signal of STOP_SIGNALS) process.on(signal, exitAtSignal);
}

/** Add your own listeners first. A signal that arrives while there is none is lost. */
export function stopExitingAtSignals(): void {
  for (const signal of STOP_SIGNALS) process.off(signal, exitAtSignal);
}
