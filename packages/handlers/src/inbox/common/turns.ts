/** From this size, which is the default of both drivers, a spare connection costs at most a tenth of the concurrency. */
const LARGE_POOL = 10;

/** All inboxes of a pool share its connections. */
const turnsOfPools = new WeakMap<object, Turns>();

/** The right to have a transaction open. */
export interface Turn {
  /** Null if the turn has begun at once. */
  readonly ready: Promise<void> | null;
  /**
   * The turn has found the pool exhausted. Turns that were taken together leave one more connection, up to half of them.
   * @param poolSize as it is known now
   */
  leaveMore(poolSize: number): void;
  /** Delays the end of a turn that has begun. */
  keepUntil(done: Promise<void>): void;
  /** Ends the turn, or the wait for it. Idempotent. */
  end(): void;
}

/**
 * Keeps one connection of a pool out of the inboxes' transactions. An effect that also queries the pool needs a second
 * connection, and in a backlog every effect would otherwise hold one and wait for another. A small pool has no spare
 * connection until that has happened, and one whose spare the application holds needs another.
 */
export class Turns {
  /** In order of arrival. */
  readonly #waiting = new Set<() => void>();
  #limit: number;
  #running = 0;

  static of(pool: object, poolSize: number, needsSpare: boolean): Turns {
    const hasSpare = poolSize >= (needsSpare ? 2 : LARGE_POOL);
    const turns = turnsOfPools.get(pool) ?? new Turns(hasSpare ? poolSize - 1 : poolSize);
    turnsOfPools.set(pool, turns);
    return turns;
  }

  private constructor(limit: number) {
    this.#limit = limit;
  }

  take(): Turn {
    let begin: (() => void) | null = null;
    let ready: Promise<void> | null = null;
    let hasEnded = false;
    let kept: Promise<void> | null = null;
    const limit = this.#limit;
    if (this.#hasRoom) this.#running += 1;
    else ready = new Promise((resolve) => this.#waiting.add((begin = resolve)));
    const end = (): void => {
      if (hasEnded) return;
      hasEnded = true;
      if (kept !== null) void kept.then(this.#pass);
      else if (begin === null || !this.#waiting.delete(begin)) this.#pass();
    };
    const keepUntil = (done: Promise<void>): void => {
      kept = done;
    };
    const leaveMore = (poolSize: number): void => {
      this.#limit = Math.max(Math.min(this.#limit, limit - 1, poolSize - 1), Math.ceil(poolSize / 2));
    };
    return { ready, leaveMore, keepUntil, end };
  }

  get #hasRoom(): boolean {
    return this.#running < this.#limit;
  }

  readonly #pass = (): void => {
    this.#running -= 1;
    const [next] = this.#waiting;
    if (next === undefined || !this.#hasRoom) return;
    this.#waiting.delete(next);
    this.#running += 1;
    next();
  };
}
