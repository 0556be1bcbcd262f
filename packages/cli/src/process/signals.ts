import type { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import { STOP_SIGNALS, stopExitingAtSignals } from './first-process.js';

/** Milliseconds between checks of the parent process id. */
const PARENT_POLL_INTERVAL = 500;
/** Taken before a config loads, because the parent may exit meanwhile. */
const FIRST_PARENT = process.ppid;

/**
 * Aborts when the npm process that started this command exits. Undefined if npm did not start it. `npx` and `npm run`
 * forward SIGTERM only to their shell, which dies without forwarding it. Without this check the pipelines would keep
 * running unnoticed, and their replacements would stay on standby.
 */
export function npmGone(): AbortSignal | undefined {
  if (process.env['npm_lifecycle_event'] === undefined) return undefined;
  const gone = new AbortController();
  const timer = setInterval(() => {
    if (process.ppid === FIRST_PARENT) return;
    clearInterval(timer);
    gone.abort('the parent npm process exited');
  }, PARENT_POLL_INTERVAL);
  timer.unref();
  return gone.signal;
}

/**
 * A repeated signal within this many milliseconds counts as the same one: Ctrl-C reaches the whole process group, and
 * npm also forwards it to its child.
 */
const DUPLICATE_SIGNAL_WINDOW = 500;

export interface Host {
  /** Where signals arrive: `process`. */
  readonly signals: Pick<EventEmitter, 'on'>;
  exit(code: number): void;
  /** Milliseconds of a monotonic clock. */
  now(): number;
}

const thisProcess: Host = {
  signals: process,
  exit: (code) => process.exit(code),
  now: () => performance.now(),
};

/** Aborts on SIGTERM or SIGINT, when the parent npm process exits, or with the given signal. */
export function untilStopped(also?: AbortSignal): AbortSignal {
  return AbortSignal.any([stopSignal(), npmGone(), also].filter((signal) => signal !== undefined));
}

/**
 * Aborts on the first SIGTERM or SIGINT, with the signal's name as the reason. A second signal exits without draining.
 */
export function stopSignal(host: Host = thisProcess): AbortSignal {
  const stop = new AbortController();
  let firstAt = 0;
  for (const name of STOP_SIGNALS) {
    host.signals.on(name, () => {
      if (!stop.signal.aborted) {
        firstAt = host.now();
        stop.abort(name);
      } else if (host.now() - firstAt > DUPLICATE_SIGNAL_WINDOW) {
        host.exit(128 + constants.signals[name]);
      }
    });
  }
  stopExitingAtSignals();
  return stop.signal;
}
