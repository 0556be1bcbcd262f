import { fork } from 'node:child_process';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { Logger } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { reportLoadedFilesTo } from '@strandline/delivery/modules';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { WATCHED, WATCHER_PIPE } from '../../process/watched.js';

/*
 * `run --watch` starts the same command as a child process, because only a new process forgets its modules and their connections.
 * The watcher asks the child to drain by closing their channel. That also works on Windows, and when the watcher is killed.
 */

/** Milliseconds. Polling survives editors that replace a file, and mounts that send no events. */
const POLL_INTERVAL = 200;

export interface WatchedChild {
  /** Aborts when the child should drain. */
  readonly drain: AbortSignal;
  /** The same for every child, so that an open console outlasts a restart. */
  readonly generatedToken: string;
}

/** Null unless this process is the child of a watcher. */
export function asWatchedChild(): WatchedChild | null {
  const generatedToken = process.env[WATCHED];
  if (generatedToken === undefined) return null;
  Reflect.deleteProperty(process.env, WATCHED);
  reportLoadedFilesTo(WATCHER_PIPE);
  const drain = new AbortController();
  const abort = (): void => {
    drain.abort('--watch');
  };
  if (process.connected) process.once('disconnect', abort);
  else abort();
  return { drain: drain.signal, generatedToken };
}

/**
 * Runs one child after the other until `stop` aborts. Resolves with the exit code of the last.
 *
 * @param exported the environment without the env file's variables, whose former values would contradict an edited file
 */
export async function watch(
  stop: AbortSignal,
  log: Logger,
  generatedToken: string,
  exported: NodeJS.ProcessEnv,
): Promise<ExitCode> {
  const files = new Files();
  const [, command = '', ...args] = process.argv;
  for (;;) {
    files.begin();
    const env = { ...exported, [WATCHED]: generatedToken };
    const child = fork(command, args, { env, stdio: ['inherit', 'inherit', 'inherit', 'ipc', 'pipe'] });
    // A second signal ends this process at once.
    const kill = (): void => void child.kill('SIGKILL');
    process.once('exit', kill);
    createInterface(child.stdio[WATCHER_PIPE] as Readable).on('line', (line) => {
      files.add(line);
    });
    const draining = new AbortController();
    const exited = once(child, 'exit').then(() => {
      if (draining.signal.aborted || stop.aborted) return;
      files.addFolders();
      log.warn({ exitCode: child.exitCode }, 'stopped; waiting for a file to change, or for a set-up');
    });
    const file = await files.nextChange(stop);
    draining.abort();
    if (file !== null) log.info({ file: path.relative('', file) || '.' }, 'restarting after a change');
    if (child.connected) child.disconnect();
    await exited;
    process.off('exit', kill);
    if (stop.aborted) return (child.exitCode ?? exitCodes.stopped) as ExitCode;
  }
}

/** The files that any child has loaded. One that fails early reports only a few. */
class Files {
  readonly #loaded = new Set<string>();
  /** By path, the time of its last change before the child started. */
  #times = new Map<string, number>();
  #begunAt = 0;

  begin(): void {
    this.#begunAt = Date.now();
    this.#times = new Map([...this.#loaded].map((file) => [file, changedAt(file)]));
  }

  add(file: string): void {
    if (this.#loaded.has(file)) return;
    this.#loaded.add(file);
    // It may have been saved since the child read it.
    this.#times.set(file, Math.min(changedAt(file), this.#begunAt + 1));
  }

  /** After a failure, which the creation of a missing file may cure. */
  addFolders(): void {
    for (const folder of [process.cwd(), ...[...this.#loaded].map((file) => path.dirname(file))])
      this.#times.set(folder, changedAt(folder));
  }

  /** Null if the signal aborts first. */
  async nextChange(signal: AbortSignal): Promise<string | null> {
    while (!signal.aborted) {
      for (const [file, time] of this.#times) if (changedAt(file) !== time) return file;
      await pause(POLL_INTERVAL, signal);
    }
    return null;
  }
}

function changedAt(file: string): number {
  try {
    return statSync(file).ctimeMs;
  } catch {
    return 0;
  }
}
