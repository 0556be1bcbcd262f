/**
 * Yields the values of several streams as they arrive. A stream's next value is requested only after its previous one
 * was consumed. Ends when all streams have ended, or with the first error. Leaving the iteration ends the streams too.
 */
export async function* mergeStreams<T>(streams: readonly AsyncIterable<T>[]): AsyncGenerator<T> {
  const merger = new StreamMerger<T>(streams);
  try {
    for (let next = await merger.next(); next !== null; next = await merger.next()) {
      yield next.value;
      next.taken();
    }
  } finally {
    merger.end();
  }
}

interface Arrival<T> {
  readonly value: T;
  /** Lets the value's stream produce the next one. */
  readonly taken: () => void;
}

class StreamMerger<T> {
  /** The values that have not been yielded, at most one per stream. */
  readonly #queue: Arrival<T>[] = [];
  #open: number;
  #failure: { readonly error: unknown } | null = null;
  #isClosed = false;
  #wake: () => void = () => undefined;

  constructor(streams: readonly AsyncIterable<T>[]) {
    this.#open = streams.length;
    for (const stream of streams) void this.#drain(stream);
  }

  /** Null when all streams have ended. Throws the first error of any stream. */
  async next(): Promise<Arrival<T> | null> {
    for (;;) {
      if (this.#failure !== null) throw this.#failure.error;
      const first = this.#queue.shift();
      if (first !== undefined) return first;
      if (this.#open === 0) return null;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  end(): void {
    this.#isClosed = true;
    for (const { taken } of this.#queue) taken();
  }

  async #drain(stream: AsyncIterable<T>): Promise<void> {
    try {
      for await (const value of stream) {
        if (this.#isClosed) break;
        await new Promise<void>((taken) => {
          this.#queue.push({ value, taken });
          this.#wake();
        });
      }
    } catch (error) {
      this.#failure ??= { error };
    }
    this.#open -= 1;
    this.#wake();
  }
}
