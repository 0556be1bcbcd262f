/** Settles as the first of the promises does, or resolves when the signal aborts. It leaves no listener on the signal. */
export async function raceWithAbort(
  signal: AbortSignal,
  ...promises: readonly Promise<unknown>[]
): Promise<void> {
  const { promise: aborted, resolve } = Promise.withResolvers<unknown>();
  signal.addEventListener('abort', resolve);
  if (signal.aborted) resolve(undefined);
  try {
    await Promise.race([...promises, aborted]);
  } finally {
    signal.removeEventListener('abort', resolve);
  }
}

/** A condition variable. `notify` allocates nothing without a waiter, so it may be called for every event. */
export class Condition {
  #next: PromiseWithResolvers<void> | null = null;

  /** Resolves at the next `notify`. */
  wait(): Promise<void> {
    return (this.#next ??= Promise.withResolvers()).promise;
  }

  notify(): void {
    this.#next?.resolve();
    this.#next = null;
  }
}

/** Lets timers and sockets run. Uses the global `setImmediate`, which the simulation replaces. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Background work that a shutdown waits for. A task must not reject. */
export class Tasks {
  readonly #running = new Set<Promise<unknown>>();

  add(task: Promise<unknown>): void {
    const tracked = task.finally(() => this.#running.delete(tracked));
    this.#running.add(tracked);
  }

  /** Also waits for tasks that are added meanwhile. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }
}
