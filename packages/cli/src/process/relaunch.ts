/* A command starts itself again, to try an env file. It then only passes on signals and the exit code, unless the trial declines. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { exitCodes } from './exit-codes.js';
import { startExitingAtSignals, stopExitingAtSignals } from './first-process.js';
import { npmGone } from './signals.js';
import { WATCHED, WATCHER_PIPE } from './watched.js';

/** Gives the trial the name of its file. */
const TRIAL = 'STRANDLINE_TRIAL';
const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;
/** Limits a cyclic chain of causes. */
const MAX_CAUSE_DEPTH = 5;

export interface Declined {
  /** Null if the source does not get its address from this file. */
  readonly error: Error | null;
  /** The file is known to be the source's, so no other may be tried. */
  readonly isFinal: boolean;
}

/** Resolves only if the trial declines. Otherwise this process ends as the trial does. */
export async function relaunch(
  file: string,
  args: readonly string[],
  exported: NodeJS.ProcessEnv,
  exit: (code: number) => never,
): Promise<Declined> {
  const isWatched = WATCHED in exported;
  const child = fork(process.argv[1] ?? '', args, {
    env: { ...exported, [TRIAL]: file },
    stdio: ['inherit', 'inherit', 'inherit', 'ipc', ...(isWatched ? [WATCHER_PIPE] : [])],
  });
  let declined: Declined | undefined;
  let isStopped = false;
  // An application may send messages of its own.
  child.on('message', (message: { readonly [TRIAL]?: Declined } | null) => {
    declined ??= message?.[TRIAL];
  });
  const stop = (signal: NodeJS.Signals): void => {
    isStopped = true;
    // On Windows the console has told the trial too, and `kill` would end it without a drain.
    if (process.platform !== 'win32' || signal === 'SIGTERM') child.kill(signal);
  };
  for (const signal of SIGNALS) process.on(signal, stop);
  stopExitingAtSignals();
  npmGone(exported)?.addEventListener('abort', () => {
    stop('SIGTERM');
  });
  const drain = (): void => {
    if (child.connected) child.disconnect();
  };
  if (isWatched && process.connected) process.once('disconnect', drain);
  else if (isWatched) drain();

  // The last message precedes the end of the channel. `close` would say the same, but does not follow a call of `disconnect()`.
  await Promise.all([once(child, 'exit'), once(child, 'disconnect')]);
  startExitingAtSignals();
  for (const signal of SIGNALS) process.off(signal, stop);
  if (declined === undefined)
    return exit(child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL']);
  return { error: declined.error && revived(declined.error), isFinal: declined.isFinal || isStopped };
}

/** In a trial, returns the name of its file, and ties this process to the one that has started it. */
export function takeTrial(): string | undefined {
  const file = process.env[TRIAL];
  if (file === undefined) return undefined;
  Reflect.deleteProperty(process.env, TRIAL);
  // Under a watcher, the end of the channel is the request to drain.
  if (WATCHED in process.env) return file;
  // Only a signal that cannot be passed on ends the parent first.
  const die = (): void => void process.kill(process.pid, 'SIGKILL');
  if (!process.connected) die();
  process.once('disconnect', die);
  process.channel?.unref();
  return file;
}

/** Ends a trial. The parent prints the error, unless another file works. */
export function decline(error: unknown, isFinal: boolean): Promise<never> {
  return new Promise(() => {
    process.send?.({ [TRIAL]: { error: fieldsOf(error), isFinal } }, () => process.exit(exitCodes.usage));
  });
}

/** What `describeError` prints. */
function fieldsOf(error: unknown, depth = 0): object | null {
  if (!(error instanceof Error) || depth > MAX_CAUSE_DEPTH) return null;
  const { name, message, stack, code, remedy, commands } = error as Error & Record<string, unknown>;
  const own = depth === 0 ? { code, remedy, commands } : {};
  return { name, message, stack, ...own, cause: fieldsOf(error.cause, depth + 1) ?? undefined };
}

function revived(fields: Error): Error {
  const cause = fields.cause === undefined ? undefined : revived(fields.cause as Error);
  return Object.assign(new Error(fields.message), fields, { cause });
}
