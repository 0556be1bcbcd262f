import type { Offset, PipelineOffsets } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';

type Change = (store: PipelineOffsets) => Promise<unknown>;

/** An offset store that can go back in time, by repeating an earlier part of its changes on an empty one. */
export class OffsetServer {
  /** Grows with each loss. */
  generation = 0;
  #storage = new Map<string, Offset>();
  #current: PipelineOffsets = memoryOffsets({ storage: this.#storage });
  #changes: Change[] = [];
  #replaced = new Map<string, Offset | undefined>();

  /** Its parts change with each loss, so a client must not keep them. */
  store: PipelineOffsets = this.#recording();

  saved(pipeline: string): Offset | undefined {
    return this.#storage.get(pipeline);
  }

  /** The offset that the last replacement of the pipeline's offset has put aside. */
  replaced(pipeline: string): Offset | undefined {
    return this.#replaced.get(pipeline);
  }

  /** Returns a function that restores the present contents. */
  backUp(): () => void {
    const changes = [...this.#changes];
    const replaced = new Map(this.#replaced);
    return () => {
      this.#rebuild(changes);
      this.#replaced = replaced;
    };
  }

  /** `OffsetStore.remove`, which `store` lacks. */
  remove(pipeline: string): Promise<void> {
    const change = async (store: PipelineOffsets): Promise<void> => store.remove?.(pipeline);
    this.#changes.push(change);
    return change(this.#current);
  }

  lose(): void {
    this.#rebuild([]);
    this.#replaced.clear();
  }

  #rebuild(changes: Change[]): void {
    this.generation += 1;
    this.#storage = new Map();
    this.#current = memoryOffsets({ storage: this.#storage });
    this.#changes = changes;
    for (const change of changes) void change(this.#current);
    this.store = this.#recording();
  }

  #recording(): PipelineOffsets {
    const current = this.#current;
    const record = <T>(change: (store: PipelineOffsets) => Promise<T>): Promise<T> => {
      this.#changes.push(change);
      return change(current);
    };
    return {
      name: 'simulated',
      load: (pipeline) => current.load(pipeline),
      claim: (pipeline, seed, revision) => record((store) => store.claim(pipeline, seed, revision)),
      commit: (pipeline, offset) => record((store) => store.commit(pipeline, offset)),
      replace: async (pipeline, read, by) => {
        const storage = (): Offset | null => this.#storage.get(pipeline) ?? null;
        const before = storage();
        const result = current.replace(pipeline, read, by);
        if (storage() === before) return result;
        this.#replaced.set(pipeline, before ?? undefined);
        // When it is repeated, the offset that it replaces has another `savedAt`.
        this.#changes.push((store) => store.replace(pipeline, storage(), by));
        return result;
      },
      replaced: (pipeline) => current.replaced(pipeline),
      list: () => current.list(),
      bookmarks: current.bookmarks,
      instances: current.instances,
      controls: {
        load: (pipeline) => current.controls.load(pipeline),
        newer: (pipeline, revision) => current.controls.newer(pipeline, revision),
        change: (pipeline, read, by) => record((store) => store.controls.change(pipeline, read, by)),
      },
      close: () => Promise.resolve(),
    };
  }
}
