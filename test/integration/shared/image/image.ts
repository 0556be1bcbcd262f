import { bubblewrap } from '@strandline/servers';
import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { onTestFinished } from 'vitest';
import type { StrandlineCommand } from '../strandline-command.js';
import { runDockerfile, type Stage } from './build.js';
import { signalFirstProcess, startIn, type Sandbox, type Volume } from './sandbox.js';

const ROOT = path.resolve(import.meta.dirname, '..', '..', '..', '..');

export interface ContainerOptions {
  /** Replaces the image's `CMD`. */
  readonly command?: readonly string[] | undefined;
  readonly env?: Readonly<Record<string, string>>;
  readonly volumes?: readonly Volume[];
}

/** Strandline's image, built and run without an engine. Its files are removed on disposal. */
export class Image implements Disposable {
  readonly #folder: string;
  readonly #stage: Stage;
  readonly #bubblewrap: string;

  /** Runs the steps of infra/container/Dockerfile on the working tree. They download and build everything, which takes minutes. */
  static async build(): Promise<Image> {
    const program = await bubblewrap();
    const folder = mkdtempSync(path.join(tmpdir(), 'strandline-image-'));
    try {
      const dockerfile = path.join(ROOT, 'infra/container/Dockerfile');
      return new Image(folder, await runDockerfile({ dockerfile, context: ROOT, folder }), program);
    } catch (error) {
      rmSync(folder, { recursive: true });
      throw error;
    }
  }

  private constructor(folder: string, stage: Stage, program: string) {
    this.#folder = folder;
    this.#stage = stage;
    this.#bubblewrap = program;
  }

  /** Builds a Dockerfile that begins with `FROM strandline`. */
  async derive(text: string, context: string): Promise<Image> {
    const folder = mkdtempSync(path.join(this.#folder, 'derived-'));
    const dockerfile = path.join(folder, 'Dockerfile');
    writeFileSync(dockerfile, text);
    const stage = await runDockerfile({ dockerfile, context, folder, images: { strandline: this.#stage } });
    return new Image(folder, stage, this.#bubblewrap);
  }

  /** A new folder with these files, which the image's user can read but does not own. */
  folder(files: Readonly<Record<string, string>> = {}): string {
    const folder = mkdtempSync(path.join(this.#folder, 'files-'));
    chmodSync(folder, 0o755);
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(path.dirname(path.join(folder, name)), { recursive: true });
      writeFileSync(path.join(folder, name), text);
    }
    return folder;
  }

  /** A new named volume. As in Docker, it begins as a copy of the image's folder, with that one's owner. */
  volume(target: string): Volume {
    const [source, original] = [path.join(this.folder(), 'volume'), path.join(this.#stage.root, target)];
    if (existsSync(original)) execFileSync('cp', ['--archive', original, source]);
    else mkdirSync(source);
    return { source, target };
  }

  /** Like `docker run --read-only --network host`. The container is killed when the test ends. */
  run({ command = this.#stage.command, env = {}, volumes = [] }: ContainerOptions = {}): Container {
    // Bubblewrap would leave the mount point of a volume in the image, so that a later container could find it.
    const created = volumes
      .map(({ target }) => path.join(this.#stage.root, target))
      .filter((one) => !existsSync(one));
    onTestFinished(() => {
      for (const file of created) rmSync(file, { recursive: true, force: true });
    });
    const stage = { ...this.#stage, command, env: { ...this.#stage.env, ...env } };
    return new Container({ ...stage, bubblewrap: this.#bubblewrap, isWritable: false, volumes });
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true });
  }
}

export class Container {
  /** The entry point, which is process 1. */
  readonly main: StrandlineCommand;
  readonly #settings: Stage & Sandbox;

  constructor(settings: Stage & Sandbox) {
    this.#settings = settings;
    this.main = this.exec([...settings.entrypoint, ...settings.command]);
  }

  /** Like `docker exec`: with the container's user, variables, volumes and network. It does not see the container's processes. */
  exec(command: readonly string[]): StrandlineCommand {
    const started = startIn(this.#settings, command);
    onTestFinished(() => started.kill());
    return started;
  }

  /** Runs the image's `HEALTHCHECK` once. */
  async isHealthy(): Promise<boolean> {
    if (this.#settings.healthcheck === null) throw new Error('The image has no HEALTHCHECK.');
    return (await this.exec(this.#settings.healthcheck).exitCode()) === 0;
  }

  /** Sends the image's `STOPSIGNAL`, and resolves with the exit code. No SIGKILL follows. */
  stop(): Promise<number | null> {
    signalFirstProcess(this.main, this.#settings.stopSignal);
    return this.main.exitCode();
  }
}
