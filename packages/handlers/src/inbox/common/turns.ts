/** From this size, which is the default of both drivers, a spare connection costs at most a tenth of the concurrency. */
const LARGE_POOL = 10;

/** All inboxes of a pool share its connections. */
const turnsOfPools = new WeakMap<object, Turns>();

/** A waiting call whose records may be sent with the commit of another. `Chains` makes and reads it. */
export interface Successor {
  readonly owner: object;
}

/** A waiting turn that no other can begin, until one of the two functions is called. */
export interface Reservation {
  readonly successor: Successor;
  /** Ends the holder's turn, and begins this one in its place. False if it has ended, or the reservation was canceled. */
  readonly handOver: () => boolean;
  /** It keeps its place in the queue. Idempotent. */
  readonly cancel: () => void;
}

interface Waiter {
  readonly begin: () => void;
  readonly successor: Successor | null;
  reservation: Reservation | null;
}

/** The right to have a transaction open. */
export interface Turn {
  /** Null if the turn has begun at once. */
  readonly ready: Promise<void> | null;
  /** Reserves the next turn, if its call is a successor of this owner. */
  reserve(owner: object): Reservation | null;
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
  readonly #waiting = new Set<Waiter>();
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

  take(successor: Successor | null = null): Turn {
    let waiter: Waiter | null = null;
    let ready: Promise<void> | null = null;
    let hasEnded = false;
    let kept: Promise<void> | null = null;
    const limit = this.#limit;
    if (this.#hasRoom) this.#running += 1;
    else
      ready = new Promise((begin) => this.#waiting.add((waiter = { begin, successor, reservation: null })));
    const end = (): void => {
      if (hasEnded) return;
      hasEnded = true;
      if (kept !== null) void kept.then(this.#pass);
      else if (waiter === null || !this.#waiting.delete(waiter)) this.#pass();
    };
    const reserve = (owner: object): Reservation | null => this.#reserve(owner, () => (hasEnded = true));
    const keepUntil = (done: Promise<void>): void => {
      kept = done;
    };
    const leaveMore = (poolSize: number): void => {
      this.#limit = Math.max(Math.min(this.#limit, limit - 1, poolSize - 1), Math.ceil(poolSize / 2));
    };
    return { ready, reserve, leaveMore, keepUntil, end };
  }

  get #hasRoom(): boolean {
    return this.#running < this.#limit;
  }

  get #next(): Waiter | undefined {
    for (const waiter of this.#waiting) if (waiter.reservation === null) return waiter;
    return undefined;
  }

  #reserve(owner: object, onHandOver: () => void): Reservation | null {
    const waiter = this.#next;
    if (waiter?.successor?.owner !== owner || this.#running > this.#limit) return null;
    const reservation: Reservation = {
      successor: waiter.successor,
      handOver: () => {
        if (waiter.reservation !== reservation || !this.#waiting.delete(waiter)) return false;
        onHandOver();
        waiter.begin();
        return true;
      },
      cancel: () => {
        if (waiter.reservation !== reservation) return;
        waiter.reservation = null;
        this.#beginNext();
      },
    };
    return (waiter.reservation = reservation);
  }

  readonly #pass = (): void => {
    this.#running -= 1;
    this.#beginNext();
  };

  #beginNext(): void {
    const next = this.#next;
    if (next === undefined || !this.#hasRoom) return;
    this.#waiting.delete(next);
    this.#running += 1;
    next.begin();
  }
}
