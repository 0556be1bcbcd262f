// The entry `@strandline/core/timing`: the only file of the core that waits or uses timers. The main entry does not import it.
// These helpers call the global setTimeout, which the simulation and fake timers replace; `node:timers/promises` bypasses both.

/** Between half the delay and all of it, so that processes do not reconnect together. */
export function withJitter(delay: number): number {
  return delay * (0.5 + Math.random() / 2);
}

/** Resolves after `milliseconds`, or as soon as `signal` aborts. It never rejects. */
export function pause(milliseconds: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, milliseconds);
    signal?.addEventListener('abort', end, { once: true });
  });
}

/**
 * Waits at most `milliseconds` for `work`, then rejects with the result of `expired`. The work is not cancelled, and a later
 * rejection is ignored. Work given as a function receives a signal that aborts at the deadline. `Infinity` sets no deadline.
 */
export async function withDeadline<T>(
  milliseconds: number,
  work: Promise<T> | ((signal: AbortSignal) => Promise<T>),
  expired: () => Error,
): Promise<T> {
  const abort = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const deadline = new Promise<never>((_, reject) => {
    if (milliseconds === Infinity) return;
    timer = setTimeout(() => {
      const error = expired();
      reject(error);
      abort.abort(error);
    }, milliseconds);
  });
  try {
    return await Promise.race([deadline, typeof work === 'function' ? work(abort.signal) : work]);
  } finally {
    clearTimeout(timer);
  }
}

/** Whether `work` resolved within `milliseconds`. A rejection within that time is passed on. */
export async function within(milliseconds: number, work: Promise<unknown>): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<false>((resolve) => {
    timer = setTimeout(resolve, milliseconds, false);
  });
  try {
    return await Promise.race([work.then(() => true), late]);
  } finally {
    clearTimeout(timer);
  }
}

/** Waits for `work`, or rejects with the signal's reason as soon as it aborts. The work is not cancelled. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      reject(signal.reason as Error);
    };
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
    void work.then(resolve, reject).finally(() => {
      signal.removeEventListener('abort', abort);
    });
  });
}

/** Milliseconds between renewals after failures. One poison event must not cost a handshake for each of its attempts. */
const LEAST_INTERVAL = 5_000;

/**
 * Says when to replace a destination's connections. An open connection stays with its address when the DNS name moves, and
 * a former host that still answers, such as a drained load balancer, would keep it for ever.
 */
export class Renewal {
  readonly #maxAge: number;
  /** On the monotonic clock. */
  #dueAt: number;
  #renewedAt = -Infinity;

  /** @param maxAge milliseconds after which connections are replaced although nothing has failed */
  constructor(maxAge = Infinity) {
    this.#maxAge = maxAge;
    this.#dueAt = performance.now() + maxAge;
  }

  failed(): void {
    this.#dueAt = Math.min(this.#dueAt, this.#renewedAt + LEAST_INTERVAL);
  }

  /** Whether the caller must replace the connections now. */
  take(): boolean {
    if (this.#dueAt === Infinity) return false;
    const now = performance.now();
    if (now < this.#dueAt) return false;
    this.#renewedAt = now;
    this.#dueAt = now + this.#maxAge;
    return true;
  }
}

/** Asks for the next page before it yields one, so that the server reads while the caller works. It never closes `pages`. */
export async function* readAhead<Page>(pages: AsyncGenerator<Page>): AsyncGenerator<Page> {
  for (let page = await pages.next(); page.done !== true;) {
    const next = pages.next();
    // A caller that stops early never sees its error.
    next.catch(() => undefined);
    yield page.value;
    page = await next;
  }
}
