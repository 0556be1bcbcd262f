import { setTimeout as delay } from 'node:timers/promises';
import { adminFetch, type CommandProcess, type ShopProject } from '@strandline/test-kit';

/** Milliseconds, as with `RestartSec=1` in systemd. */
const RESTART_DELAY = 1_000;

/** `strandline run --admin` under a supervisor, which starts it again on the same port when it has failed. */
export class Replica {
  readonly port: number;
  readonly #project: ShopProject;
  readonly #runs: CommandProcess[] = [];
  #isSupervised = false;

  constructor(project: ShopProject, port: number) {
    this.#project = project;
    this.port = port;
  }

  get failures(): number {
    return this.#runs.filter(({ code }) => code === 1).length;
  }

  /** Of all its runs. */
  get log(): string {
    return this.#runs.map(({ stderr }) => stderr).join('');
  }

  start(): CommandProcess {
    const run = this.#project.start('run', '--admin', String(this.port));
    this.#runs.push(run);
    this.#isSupervised = true;
    void run.exited.then(async ({ code }) => {
      await delay(RESTART_DELAY);
      if (code === 1 && this.#isSupervised) this.start();
    });
    return run;
  }

  /** It stays dead. */
  async kill(): Promise<void> {
    this.#isSupervised = false;
    await this.#runs.at(-1)?.stop('SIGKILL');
  }

  /** The body of the response, whatever its status. Null while nothing listens. */
  get(path: string): Promise<string | null> {
    return adminFetch(`http://127.0.0.1:${String(this.port)}${path}`)
      .then((response) => response.text())
      .catch(() => null);
  }
}
