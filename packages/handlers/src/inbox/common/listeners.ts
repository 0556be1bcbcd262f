import type { HandlerDiagnosisRequest } from '@strandline/core';

/** Adds listeners to the application's pool, and returns the function that removes them. */
export type Listen = () => () => void;

/** Lets any number of inboxes share one set of listeners on a pool. The last one removes it. */
export function oncePerPool<Pool extends object>(add: (pool: Pool) => () => void): typeof add {
  const pools = new WeakMap<Pool, { users: number; readonly remove: () => void }>();
  return (pool) => {
    const added = pools.get(pool) ?? { users: 0, remove: add(pool) };
    pools.set(pool, added);
    added.users += 1;
    return () => {
      if ((added.users -= 1) > 0) return;
      pools.delete(pool);
      added.remove();
    };
  };
}

/** The listeners of one inbox, from its creation until all pipelines that have opened it have stopped. */
export class Listeners {
  readonly #all: readonly Listen[];
  readonly #pipelines = new Set<AbortSignal>();
  #removals: (() => void)[] | null = null;

  constructor(all: readonly (Listen | undefined)[]) {
    this.#all = all.filter((listen) => listen !== undefined);
    this.add();
  }

  /** Also called by each event, because a wrapper around the inbox hides the start from it. */
  add(): void {
    this.#removals ??= this.#all.map((listen) => listen());
  }

  open(request: HandlerDiagnosisRequest): void {
    this.#pipelines.add(request.signal);
    this.add();
  }

  readonly close = (): void => {
    if (this.#pipelines.size === 0) return;
    for (const stopping of this.#pipelines) if (stopping.aborted) this.#pipelines.delete(stopping);
    if (this.#pipelines.size > 0) return;
    for (const remove of this.#removals ?? []) remove();
    this.#removals = null;
  };
}
