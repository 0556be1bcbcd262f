import type { StrandlineError } from '@strandline/core';
import { Client } from './client.js';
import type { World } from './world.js';

/** Milliseconds until a process is started again, and until one that does not stop is killed. */
const RESTART = 40;
const STOP_TIMEOUT = 2_000;

/** The supervisor of a pipeline's processes. It restarts after a crash or a transient error, but not after any other. */
export class Service {
  /** The error that has stopped the pipeline until an operator steps in. */
  failure: StrandlineError | null = null;
  readonly #world: World;
  readonly #name: string;
  readonly #stopped: (error: StrandlineError) => void;
  readonly #size: number;
  readonly #clients = new Set<Client>();
  /** The number of reasons to keep it down. */
  #down = 1;

  constructor(
    world: World,
    name: string,
    size: number,
    stopped: (error: StrandlineError) => void = () => undefined,
  ) {
    this.#world = world;
    this.#name = name;
    this.#stopped = stopped;
    this.#size = size;
  }

  get isRunning(): boolean {
    return [...this.#clients].some(({ pipeline }) => pipeline.status().owned);
  }

  /** Kills the processes, and keeps them down until `resume`. */
  kill(): void {
    this.#down += 1;
    for (const client of this.#clients) this.#end(client);
  }

  /** Shuts the processes down gracefully, and keeps them down until `resume`. */
  async stop(): Promise<void> {
    this.#down += 1;
    for (const client of this.#clients) {
      await this.#world.runIn(client, STOP_TIMEOUT, (pipeline) => pipeline.stop());
      this.#end(client);
    }
  }

  resume(): void {
    this.#down -= 1;
    this.#startSoon();
  }

  #startSoon(): void {
    this.#world.clock.after(RESTART, () => {
      if (this.#down > 0 || this.failure !== null || this.#clients.size >= this.#size) return;
      const client = new Client(this.#world, this.#name, this.#name);
      const { pipeline, process } = client;
      const failed = (error: unknown): void => {
        this.#failed(client, error);
      };
      this.#clients.add(client);
      if (this.#clients.size < this.#size) this.#startSoon();
      this.#world.clock.answer(process, 0, () => {
        pipeline.finished.catch(failed);
        pipeline.start().catch(failed);
      });
    });
  }

  #failed(client: Client, error: unknown): void {
    if (!this.#clients.has(client)) return;
    this.#world.say(() => `${client.process.name} has failed: ${String(error)}`);
    this.#end(client);
    if (!this.#world.isExpected(error) || error.transient || this.failure !== null) return;
    this.failure = error;
    this.#stopped(error);
  }

  #end(client: Client): void {
    if (!this.#clients.delete(client)) return;
    client.process.isDead = true;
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
