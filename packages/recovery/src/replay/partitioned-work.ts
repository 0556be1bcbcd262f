import type { Position } from '@strandline/core';
import { joinPositions } from '@strandline/delivery';
import type { ReplayWork } from './replay.js';

/** Runs the replays of several partitions concurrently. It is done when all are, and an error in one stops all. */
export class PartitionedWork implements ReplayWork {
  readonly #works: ReadonlyMap<number, ReplayWork>;

  constructor(works: ReadonlyMap<number, ReplayWork>) {
    this.#works = works;
  }

  async run(): Promise<void> {
    let failure: { readonly error: unknown } | null = null;
    const run = async (work: ReplayWork): Promise<void> => {
      try {
        await work.run();
      } catch (error) {
        failure ??= { error };
        this.stop();
      }
    };
    await Promise.all([...this.#works.values()].map(run));
    const found = failure as { readonly error: unknown } | null;
    if (found !== null) throw found.error;
  }

  /** Called only when all are done: a resumed replay would start over in a partition whose offset was removed. */
  async forget(): Promise<void> {
    for (const work of this.#works.values()) await work.forget();
  }

  stop(): void {
    for (const work of this.#works.values()) work.stop();
  }

  get isDone(): boolean {
    return [...this.#works.values()].every(({ isDone }) => isDone);
  }

  get isSaved(): boolean {
    return [...this.#works.values()].every(({ isSaved }) => isSaved === true);
  }

  get position(): Position {
    return joinPositions(new Map([...this.#works].map(([partition, { position }]) => [partition, position])));
  }

  get skipped(): number {
    return this.#sum(({ skipped }) => skipped);
  }

  get passedOver(): number {
    return this.#sum(({ passedOver }) => passedOver);
  }

  get heldKeys(): number {
    return this.#sum(({ heldKeys }) => heldKeys);
  }

  get retries(): number {
    return this.#sum(({ retries }) => retries);
  }

  get insideHandler(): boolean {
    return [...this.#works.values()].some(({ insideHandler }) => insideHandler);
  }

  #sum(of: (work: ReplayWork) => number): number {
    return [...this.#works.values()].reduce((sum, work) => sum + of(work), 0);
  }
}
