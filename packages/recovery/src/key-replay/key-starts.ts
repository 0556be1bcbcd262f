import { eventsIn } from '@strandline/core';
import { handleOnly, NOT_CALLED, type AnyHandler } from '@strandline/delivery';

/**
 * Runs the start hook of each key just before its first event, and keeps a failure from spreading.
 *
 * Suppose that the keys a and b have been cleared, and the handler then fails for a. The remaining events of a are
 * dropped, b is finished, and c is never cleared. Otherwise a handler that is still broken would empty every key of the
 * group.
 */
export class KeyStarts {
  /** The first error of a hook or a handler. */
  failure: Error | null = null;
  /** Keys whose hook has returned, so that their projection may be incomplete until they are finished. */
  readonly #begun = new Set<string>();
  readonly #hook: (key: string) => Promise<void>;
  readonly #running = new Map<string, Promise<void>>();
  readonly #dropped = new Set<string>();
  #firstCallAt: number | null = null;
  #lastCallAt = 0;

  constructor(hook: (key: string) => Promise<void>) {
    this.#hook = hook;
  }

  /** Milliseconds from the first handler call to the last. */
  get duration(): number {
    return this.#lastCallAt - (this.#firstCallAt ?? 0);
  }

  /** Whether the key has begun, and none of its events was dropped. */
  isIntact(key: string): boolean {
    return this.#begun.has(key) && !this.#dropped.has(key);
  }

  /** Whether the key's projection may have been changed. */
  isTouched(key: string): boolean {
    return this.#begun.has(key) || this.#running.has(key);
  }

  fail(key: string, error: Error): void {
    this.failure ??= error;
    this.#dropped.add(key);
  }

  guard(handle: AnyHandler): AnyHandler {
    const guarded: AnyHandler = (input, ctx) => {
      this.#lastCallAt = performance.now();
      this.#firstCallAt ??= this.#lastCallAt;
      const events = eventsIn(input).filter(({ key }) => !this.#dropped.has(key));
      const waiting = new Set(events.map(({ key }) => key).filter((key) => !this.#begun.has(key)));
      if (waiting.size > 0)
        return this.begin(waiting).then(() => (ctx.signal.aborted ? NOT_CALLED : guarded(input, ctx)));
      return handleOnly(handle, events, [input, ctx]);
    };
    return guarded;
  }

  /** Never rejects. */
  async begin(keys: Iterable<string>): Promise<void> {
    for (const key of keys) {
      if (this.#begun.has(key) || this.#dropped.has(key)) continue;
      if (this.failure !== null) this.#dropped.add(key);
      else await (this.#running.get(key) ?? this.#callHook(key));
    }
  }

  #callHook(key: string): Promise<void> {
    const running = this.#hook(key)
      .then(
        () => void this.#begun.add(key),
        (error: unknown) => {
          this.fail(key, error as Error);
        },
      )
      .finally(() => this.#running.delete(key));
    this.#running.set(key, running);
    return running;
  }
}
