import { waitUntil } from '@strandline/test-kit';
import type { StrandlineCommand } from '../../shared/strandline-command.js';

/** Enough for a start on a machine under load. */
export const PATIENCE = { deadlineMs: 120_000, everyMs: 50 };

const hasEnded = ({ child }: StrandlineCommand): boolean =>
  child.exitCode !== null || child.signalCode !== null;

/** The `strandline run` processes of an environment, the oldest first. */
export class Processes {
  readonly #all: StrandlineCommand[] = [];

  get count(): number {
    return this.#all.length;
  }

  /** Resolves when the process runs its pipelines, stands by, or has ended. */
  async add(command: StrandlineCommand): Promise<void> {
    this.#all.push(command);
    await waitUntil(
      'the process is ready or has ended',
      () => command.stderr.includes('"msg":"ready: ') || hasEnded(command),
      PATIENCE,
    );
  }

  /** Removes the processes that have ended by themselves, and returns the last one's message. */
  async reap(): Promise<string | null> {
    const ended = this.#all.filter(hasEnded);
    for (const command of ended) {
      await command.exitCode();
      this.#all.splice(this.#all.indexOf(command), 1);
    }
    return ended.at(-1)?.message ?? null;
  }

  /** Ends the oldest processes, by default all. */
  async stop(signal: 'SIGTERM' | 'SIGKILL', count = this.#all.length): Promise<void> {
    const stopped = this.#all.slice(0, count);
    for (const { child } of stopped) child.kill(signal);
    await waitUntil('the processes have ended', () => stopped.every(hasEnded), PATIENCE);
    this.#all.splice(0, count);
  }

  /** The latest log lines of the running processes, without their fields. */
  tail(): string {
    const lines = this.#all.flatMap(({ stderr }) => stderr.split('\n').slice(-9));
    return lines
      .map((line) => line.replace(/"time".*?"name":"strandline",|"stack":".*?[^\\]",/g, '').slice(0, 700))
      .join('\n');
  }
}
