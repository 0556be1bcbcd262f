import { setTimeout as delay } from 'node:timers/promises';
import { reasonOf, ServerError } from '../errors.js';
import { freePort } from '../process/free-port.js';
import { requireDockerEngine } from './docker-engine.js';
import type * as Launcher from './docker-launch.js';
import type { ServerProcess } from './server-process.js';

/** An image's set-up script may print a page of advice after the server's own error. */
const logLines = 60;

async function launcher(): Promise<typeof Launcher> {
  await requireDockerEngine();
  return import('./docker-launch.js');
}

/** Has an image on this machine. */
export async function pullImage(image: string): Promise<void> {
  await (await launcher()).pull(image);
}

/** The address at which clients reach containers. */
export async function dockerHost(): Promise<string> {
  return (await launcher()).engineHost();
}

/**
 * A server in a container. testcontainers' reaper removes it when this process dies.
 *
 * Only the engine knows whether it runs: a server can end by itself, as MySQL does after `SHUTDOWN`.
 */
export class DockerContainer implements ServerProcess {
  readonly origin = 'docker';
  readonly host: string;
  readonly port: number;
  readonly #engine: Launcher.EngineContainer;
  readonly #launchFailure: unknown;
  #isFirstStart = true;
  #removal: Promise<unknown> | undefined;

  static async launch(spec: Launcher.ContainerSpec): Promise<DockerContainer> {
    const { launchContainer } = await launcher();
    const port = spec.port ?? (await freePort());
    return new DockerContainer(await launchContainer(spec, port), port);
  }

  private constructor({ engine, host, failure }: Launcher.LaunchedContainer, port: number) {
    this.#engine = engine;
    this.#launchFailure = failure;
    // testcontainers removes a container that did not start.
    if (failure !== undefined) this.#removal = Promise.resolve();
    this.host = host;
    this.port = port;
  }

  async isRunning(): Promise<boolean> {
    return this.#removal === undefined && (await this.#engine.inspect()).State.Running;
  }

  /** The first call reports the start that `launch` made. An error of `launch` itself would skip the tests. */
  async start(): Promise<void> {
    if (this.#launchFailure !== undefined) {
      throw new ServerError(
        'SERVER_START_FAILED',
        `The container did not start: ${reasonOf(this.#launchFailure)}.`,
        'Correct what the engine reports.',
        this.#launchFailure,
      );
    }
    if (this.#isFirstStart) this.#isFirstStart = false;
    else if (!(await this.isRunning())) await this.#engine.start();
  }

  async signal(signal: NodeJS.Signals): Promise<void> {
    try {
      await this.#engine.kill({ signal });
    } catch (error) {
      // The engine refuses a signal to a container that has ended, or is just ending.
      if (!(await this.exited(1_000))) throw error;
    }
  }

  async exited(deadlineMs: number): Promise<boolean> {
    const giveUpAt = Date.now() + deadlineMs;
    while (await this.isRunning()) {
      if (Date.now() > giveUpAt) return false;
      await delay(50);
    }
    return true;
  }

  async kill(): Promise<void> {
    // The kernel ends every process of the container with its first one.
    await this.signal('SIGKILL');
    await this.exited(30_000);
  }

  async close(): Promise<void> {
    await (this.#removal ??= this.#engine.remove({ force: true, v: true }));
  }

  async diagnosis(): Promise<string> {
    const { Running, ExitCode } = (await this.#engine.inspect()).State;
    const state = Running ? 'It runs, but does not answer.' : `It ended: code ${String(ExitCode)}.`;
    // testcontainers' own `logs` follows the log for as long as the container runs.
    const log = await this.#engine.logs({ follow: false, stdout: true, stderr: true, tail: logLines });
    return `${state} The end of its log:\n${textOf(log)}`;
  }
}

/** The engine puts eight bytes before each piece of a log. The last four are its length. */
function textOf(log: Buffer): string {
  let text = '';
  for (let at = 0; at + 8 <= log.length;) {
    const end = at + 8 + log.readUInt32BE(at + 4);
    text += log.toString('utf8', at + 8, end);
    at = end;
  }
  return text;
}
