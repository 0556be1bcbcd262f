import type { Pipeline } from '@strandline/pipeline/parsed';
import type { Process } from '../recovery/process.js';
import type { World } from '../recovery/world.js';

/** Milliseconds until a process is started again, and until one that does not stop is killed. */
const RESTART = 40;
const STOP_TIMEOUT = 5_000;
/** A stop waits for the commits that are running or queued, as for a rebuild, and then makes the last one. */
const COMMITS_OF_A_STOP = 4;

export interface Instance {
  readonly process: Process;
  readonly pipeline: Pipeline;
}

/** Keeps one process of an application running, until it fails for good. */
export class Supervisor {
  instance: Instance | null = null;
  crashes = 0;
  /** The processes that have ended without a shutdown. */
  readonly crashed = new Set<Process>();
  /** The code of the error that has stopped it. */
  failure: string | null = null;
  readonly #world: World;
  readonly #define: () => Instance;
  readonly #stopTimeout: number;

  /** @param commitDelay the milliseconds that the schedule adds to each commit of the offset */
  constructor(world: World, define: () => Instance, commitDelay = 0) {
    this.#stopTimeout = STOP_TIMEOUT + COMMITS_OF_A_STOP * commitDelay;
    this.#world = world;
    this.#define = define;
    this.#startAfter(RESTART);
  }

  /** @param down milliseconds until the next process starts */
  crash(down: number = RESTART): void {
    if (this.instance === null) return;
    const { process } = this.instance;
    this.#world.say(() => `${process.name} is killed`);
    process.isDead = true;
    this.crashed.add(process);
    this.instance = null;
    this.crashes += 1;
    if (this.failure === null) this.#startAfter(down);
  }

  /** Starts the pipeline again after a failure. */
  resume(): void {
    this.failure = null;
    this.#startAfter(RESTART);
  }

  /** Shuts the process down, as a deployment does. */
  async stop(down: number): Promise<void> {
    const { instance } = this;
    if (instance === null) return;
    this.instance = null;
    const outcome = await this.#world.runIn(instance, this.#stopTimeout, (pipeline) => pipeline.stop());
    if (outcome.kind !== 'done') this.#world.oracle.broken('a shutdown fails', JSON.stringify(outcome));
    this.#startAfter(down);
  }

  #startAfter(delay: number): void {
    const world = this.#world;
    world.clock.after(delay, () => {
      const instance = this.#define();
      const failed = (error: unknown): void => {
        if (this.instance !== instance || !world.isExpected(error)) return;
        world.say(() => error.message);
        if (!error.transient) this.failure = error.code;
        this.crash();
      };
      this.instance = instance;
      world.clock.answer(instance.process, 0, () => {
        instance.pipeline.finished.catch(failed);
        instance.pipeline.start().catch(failed);
      });
    });
  }
}
