import type { StrandlineError } from '@strandline/core';
import { Client } from './client.js';
import type { World } from './world.js';

/** Milliseconds until a process is started again, and until one that does not stop is killed. */
const RESTART = 40;
const STOP_TIMEOUT = 2_000;

/** The supervisor of a pipeline's process. It restarts after a crash or a transient error, but not after any other. */
export class Service {
  /** The error that has stopped the pipeline until an operator steps in. */
  failure: StrandlineError | null = null;
  readonly #world: World;
  readonly #name: string;
  readonly #stopped: (error: StrandlineError) => void;
  #client: Client | null = null;
  /** The number of reasons to keep it down. */
  #down = 1;

  constructor(world: World, name: string, stopped: (error: StrandlineError) => void = () => undefined) {
    this.#world = world;
    this.#name = name;
    this.#stopped = stopped;
  }

  get isRunning(): boolean {
    return this.#client?.pipeline.status().owned === true;
  }

  /** Kills the process, and keeps it down until `resume`. */
  kill(): void {
    this.#down += 1;
    this.#end(this.#client);
  }

  /** Shuts the process down gracefully, and keeps it down until `resume`. */
  async stop(): Promise<void> {
    const client = this.#client;
    this.#down += 1;
    if (client !== null) await this.#world.runIn(client, STOP_TIMEOUT, (pipeline) => pipeline.stop());
    this.#end(client);
  }

  resume(): void {
    this.#down -= 1;
    this.#startSoon();
  }

  #startSoon(): void {
    this.#world.clock.after(RESTART, () => {
      if (this.#down > 0 || this.failure !== null || this.#client !== null) return;
      const client = new Client(this.#world, this.#name, this.#name);
      const { pipeline, process } = client;
      const failed = (error: unknown): void => {
        this.#failed(client, error);
      };
      this.#client = client;
      this.#world.clock.answer(process, 0, () => {
        pipeline.finished.catch(failed);
        pipeline.start().catch(failed);
      });
    });
  }

  #failed(client: Client, error: unknown): void {
    if (client !== this.#client) return;
    this.#world.say(() => `${client.process.name} has failed: ${String(error)}`);
    this.#end(client);
    if (!this.#world.isExpected(error) || error.transient) return;
    this.failure = error;
    this.#stopped(error);
  }

  #end(client: Client | null): void {
    if (client === null || client !== this.#client) return;
    client.process.isDead = true;
    this.#client = null;
    void this.#expireReports();
    this.#startSoon();
  }

  /** Waiting for that would put most repairs behind the last fault. */
  async #expireReports(): Promise<void> {
    const { store, offsets } = this.#world;
    for (const register of [store.state().instances, offsets.store.instances])
      for (const { id } of await register.list(this.#name)) await register.leave(this.#name, id);
  }
}
