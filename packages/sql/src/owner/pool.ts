import { connectionLimitRemedy } from '../errors/connection-limit.js';
import { ADDRESS_CHECK_INTERVAL } from './address-watch.js';
import type { Connected } from './session.js';
import type { View } from './view.js';

/** Milliseconds that a call waits for its turn before a second session is opened, and before any further one. */
const PATIENCE = { second: 100, further: 300 };
/** Milliseconds between attempts to grow, while the server refuses that. */
const AFTER_REFUSAL = 1_000;
/** The idle sessions that operations may leave behind. */
const MAX_SPARE = 3;
/** Milliseconds of one call that count as load. A longer one was blocked, which says nothing about the next. */
const LONGEST_COUNTED = 500;

interface Waiter<T> {
  readonly since: number;
  readonly open: (signal: AbortSignal) => Promise<T>;
  resolve(item: T): void;
  reject(error: unknown): void;
}

/**
 * The sessions of one address that have the same settings. Short calls of all pipelines take turns on one of them. A call that has
 * waited too long gets another, so a blocked query holds up nobody else. It never opens a session while one is idle, so the
 * callers' queues, which each run one call at a time, bound its size.
 */
export class Pool<T extends Connected> {
  readonly #isFixed: boolean;
  readonly #isHeld: () => boolean;
  /** The last one was used most recently. */
  #idle: T[] = [];
  /** Those from `take`, and since when. They will be back soon, unlike those from `borrow`. */
  readonly #taken = new Map<T, number>();
  readonly #waiting = new Set<Waiter<T>>();
  #login: AbortController | null = null;
  #mayGrowAt = 0;
  #timer: NodeJS.Timeout | undefined;
  /** The milliseconds for which sessions were taken since the last `shrink`, and one for each that was borrowed. */
  #load = 0;

  /**
   * @param isFixed it has one session, which stays open while idle because it holds locks
   * @param isHeld whether anyone will close the pool. Otherwise it keeps nothing.
   */
  constructor(isFixed: boolean, isHeld: () => boolean) {
    this.#isFixed = isFixed;
    this.#isHeld = isHeld;
  }

  /** Waits for a turn. The caller must hold no other session of this pool, and must `release` this one even if it is lost. */
  take(open: Waiter<T>['open'], signal: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const leaving =
        <Value>(settle: (value: Value) => void) =>
        (value: Value): void => {
          this.#waiting.delete(waiter);
          signal.removeEventListener('abort', abort);
          settle(value);
        };
      const abort = (): void => {
        waiter.reject(signal.reason);
      };
      const waiter: Waiter<T> = {
        since: performance.now(),
        open,
        resolve: leaving(resolve),
        reject: leaving(reject),
      };
      signal.addEventListener('abort', abort);
      this.#waiting.add(waiter);
      this.#serve();
    });
  }

  /**
   * An idle session with the view's server and grants, or else a new one. It never waits for another user, so the caller may hold several,
   * and may keep one for a lock or a stream. Without a view, only a new login shows where the address leads.
   */
  async borrow(open: () => Promise<T>, view: View | undefined): Promise<T> {
    const item =
      this.#takeIdle(({ session, grants }) => session.server === view?.server && grants === view.grants) ??
      (await this.#openBeside(open));
    if (view === undefined) return item;
    view.hasSource = true;
    view.grants = item.grants;
    view.admit(item.session);
    return item;
  }

  /** @param isReusable it runs no statement or transaction, and has the pool's settings */
  async release(item: T, isReusable = true): Promise<void> {
    const takenAt = this.#taken.get(item);
    const hasRoom = takenAt !== undefined || this.#idle.length < MAX_SPARE;
    const isKept = isReusable && !item.session.socket.destroyed && this.#isHeld() && hasRoom;
    this.#taken.delete(item);
    this.#load += takenAt === undefined ? 1 : Math.min(1 + performance.now() - takenAt, LONGEST_COUNTED);
    if (isKept) this.#idle.push(item);
    this.#serve();
    if (!isKept) await item.session.end();
  }

  /** Called with each check of the address. It keeps enough idle sessions for twice the recent load: one, unless the server is far away. */
  shrink(): void {
    void this.closeIdle(this.#isFixed ? 1 : Math.ceil((2 * this.#load) / ADDRESS_CHECK_INTERVAL));
    this.#load = 0;
  }

  async closeIdle(keep = 0): Promise<void> {
    await Promise.all(this.#idle.splice(0, this.#idle.length - keep).map(({ session }) => session.end()));
  }

  /** The pool can be used again afterwards. */
  close(): Promise<void> {
    const reason = new Error('Connection closed');
    clearTimeout(this.#timer);
    this.#login?.abort(reason);
    this.#login = null;
    for (const waiter of this.#waiting) waiter.reject(reason);
    for (const { session } of this.#taken.keys()) session.fail(reason);
    return this.closeIdle();
  }

  /** The idle sessions do not suit the caller. They must neither pile up, nor use up a connection limit. */
  async #openBeside(open: () => Promise<T>): Promise<T> {
    void this.closeIdle(1);
    try {
      return await open();
    } catch (error) {
      if (this.#idle.length === 0 || connectionLimitRemedy(error) === null) throw error;
      await this.closeIdle();
      return open();
    }
  }

  #takeIdle(suits: (item: T) => boolean): T | undefined {
    this.#idle = this.#idle.filter(({ session }) => !session.socket.destroyed);
    const index = this.#idle.findLastIndex(suits);
    return index < 0 ? undefined : this.#idle.splice(index, 1)[0];
  }

  readonly #serve = (): void => {
    clearTimeout(this.#timer);
    for (const waiter of this.#waiting) {
      const item = this.#takeIdle(() => true);
      if (item === undefined) {
        this.#growFor(waiter);
        return;
      }
      this.#taken.set(item, performance.now());
      waiter.resolve(item);
    }
  };

  #growFor({ since, open }: Waiter<T>): void {
    const { size } = this.#taken;
    if (this.#login !== null || (this.#isFixed && size > 0)) return;
    const dueAt = Math.max(since + (size < 2 ? PATIENCE.second : PATIENCE.further), this.#mayGrowAt);
    if (size > 0 && dueAt > performance.now())
      this.#timer = setTimeout(this.#serve, dueAt - performance.now());
    else void this.#grow(open);
  }

  /** The login belongs to the pool, so it survives the stop of the pipeline that has caused it. */
  async #grow(open: Waiter<T>['open']): Promise<void> {
    const login = new AbortController();
    this.#login = login;
    try {
      const item = await open(login.signal);
      if (login.signal.aborted) {
        await item.session.end();
        return;
      }
      this.#mayGrowAt = performance.now() + PATIENCE.second;
      if (item.session.socket.destroyed) throw new Error('Connection closed directly after the login');
      this.#idle.push(item);
    } catch (error) {
      if (login.signal.aborted) return;
      this.#mayGrowAt = performance.now() + AFTER_REFUSAL;
      // At a connection limit, the calls make do with the sessions that there are.
      if (this.#taken.size === 0) for (const waiter of this.#waiting) waiter.reject(error);
    }
    this.#login = null;
    this.#serve();
  }
}
