import { within } from '@strandline/core/timing';
import {
  ADDRESS_CHECK_INTERVAL,
  findNewPrimary,
  isBalanced,
  ReachedServers,
  type ReachedServer,
} from './address-watch.js';
import { Pool } from './pool.js';
import type { Connected, DriverSession } from './session.js';
import { View } from './view.js';

/** Milliseconds that a statement waits for an overdue check. */
const LONGEST_WAIT = 1_000;

/** Consecutive checks. One refusal is normal while a secret rotates, because the server and its file never change at the same instant. */
const LASTING_REFUSALS = 2;

/** Opens a session without settings, and does not register it. */
type Probe = (signal: AbortSignal) => Promise<DriverSession>;

/**
 * The owner of a process's sessions with one address. It lends them from pools, and keeps them on the primary that the address
 * currently reaches.
 *
 * When a DNS name or a proxy moves, open connections stay with the former primary. Its log is silent, and it may still accept writes.
 * All sessions with it are therefore closed together, and their users recover as they do from a crash. A checkpoint on the new
 * server must not cover history that was written to the old one.
 */
export class Connections {
  readonly #address: () => string;
  readonly #open: Probe;
  readonly #isRefusal: (error: unknown) => boolean;
  readonly #sessions = new Set<DriverSession>();
  readonly #pools = new Map<string, Pool<Connected>>();
  readonly #views = new WeakMap<AbortSignal, View>();
  readonly #holders = new Set<object>();
  readonly #facts = new Map<string, { readonly server: string; readonly value: unknown }>();
  #reached = this.#newSample();
  /** Both last from the first open session to the last. */
  #watching = new AbortController();
  #timer: NodeJS.Timeout | undefined;
  #checking: Promise<string | null> | null = null;
  #checkedAt = 0;
  #refused: { readonly error: unknown; readonly times: number } | null = null;

  /** @param isRefusal whether a failed probe was answered by the server */
  constructor(address: () => string, probe: Probe, isRefusal: (error: unknown) => boolean = () => false) {
    this.#address = address;
    this.#open = probe;
    this.#isRefusal = isRefusal;
  }

  /**
   * The error with which the server keeps refusing the logins of the checks, or null. Open sessions outlive a changed password and a
   * full connection limit, so nothing else shows these before a new session is needed.
   */
  get refusal(): unknown {
    return this.#refused !== null && this.#refused.times >= LASTING_REFUSALS ? this.#refused.error : null;
  }

  /** Whether the latest checks have kept reaching different servers. */
  get seemsBalanced(): boolean {
    return this.#reached.isBalanced;
  }

  /** The server that the latest check has reached. */
  get reached(): string | undefined {
    return this.#reached.latest;
  }

  /** Takes a new sample. */
  isBalanced(signal: AbortSignal = new AbortController().signal): Promise<boolean> {
    return isBalanced(() => this.#probe(signal));
  }

  /** @param settings names everything in which sessions can differ, and so also `T` */
  pool<T extends Connected>(settings: string, size: 'growing' | 'fixed' = 'growing'): Pool<T> {
    const key = `${size} ${settings}`;
    const pool = this.#pools.get(key) ?? new Pool(size === 'fixed', () => this.#holders.size > 0);
    this.#pools.set(key, pool);
    return pool as Pool<T>;
  }

  /** The pools keep idle sessions until the last holder leaves. Both calls are idempotent. */
  hold(holder: object): void {
    this.#holders.add(holder);
  }

  async leave(holder: object): Promise<void> {
    if (!this.#holders.delete(holder) || this.#holders.size > 0) return;
    this.#reached = this.#newSample();
    this.#facts.clear();
    await Promise.all([...this.#pools.values()].map((pool) => pool.close()));
  }

  /** @param operation aborts when the operation has ended. There is no view from then on. */
  viewOf(operation: AbortSignal | undefined): View | undefined {
    if (operation === undefined || operation.aborted) return undefined;
    if (!this.#views.has(operation)) {
      this.#views.set(operation, new View());
      this.hold(operation);
      operation.addEventListener('abort', () => void this.leave(operation), { once: true });
    }
    return this.#views.get(operation);
  }

  /** Reads a fact that cannot change while a server runs, also for pipelines that ask together. It is kept as long as the pools are. */
  once<T>(name: string, server: string, read: () => Promise<T>): Promise<T> {
    const known = this.#facts.get(name);
    // The first caller reads on its own session, so its failure may be only its own stop.
    if (known?.server === server)
      return (known.value as Promise<T>).catch(() => this.once(name, server, read));
    const value = read().catch((error: unknown) => {
      this.#facts.delete(name);
      throw error;
    });
    if (this.#holders.size > 0) this.#facts.set(name, { server, value });
    return value;
  }

  /** Registers a new session. If it has reached another server than the open ones, the address is checked. Never rejects. */
  async add(session: DriverSession): Promise<void> {
    if (session.socket.destroyed) return;
    if (this.#sessions.size === 0) this.#watch();
    this.#sessions.add(session);
    session.socket.once('close', () => {
      this.#sessions.delete(session);
      if (this.#sessions.size > 0) return;
      clearInterval(this.#timer);
      this.#watching.abort();
      this.#refused = null;
    });
    if (!this.#isInUse(session.server)) await this.check();
  }

  /**
   * Closes the sessions that the address no longer leads to. An operation whose source is pinned to the server of all sessions needs no
   * further login for that: its log and its checkpoint come from one server. Never rejects.
   */
  async check(view?: View): Promise<void> {
    if (view?.hasSource === true && view.server !== null && this.#isInUse(view.server)) return;
    // A check in progress may have connected before the address moved.
    await this.#checking;
    const server = await this.#start();
    if (view !== undefined && !(view.hasSource && view.server !== null)) view.server = server;
  }

  /** A process that was suspended has missed its checks. An address that accepts no new connections does not block the open ones. */
  async checkIfOverdue(): Promise<void> {
    if (this.#sessions.size === 0 || performance.now() - this.#checkedAt < 3 * ADDRESS_CHECK_INTERVAL) return;
    await within(LONGEST_WAIT, this.#start());
    this.#checkedAt = performance.now();
  }

  #watch(): void {
    this.#watching = new AbortController();
    this.#checkedAt = performance.now();
    this.#timer = setInterval(() => {
      for (const pool of this.#pools.values()) pool.shrink();
      void this.#start();
    }, ADDRESS_CHECK_INTERVAL).unref();
  }

  #start(): Promise<string | null> {
    return (this.#checking ??= this.#closeFormer().finally(() => {
      this.#checking = null;
      this.#checkedAt = performance.now();
    }));
  }

  /** Returns the server that the last probe has reached. */
  async #closeFormer(): Promise<string | null> {
    if (this.#sessions.size === 0) return null;
    let last: string | null = null;
    const probe = async (): Promise<ReachedServer> => {
      const reached = await this.#reached.probe();
      last = reached.server;
      return reached;
    };
    const primary = await findNewPrimary(probe, (server) => this.#isInUse(server));
    for (const session of primary === null ? [] : this.#sessions)
      if (session.server !== primary)
        session.fail(new Error(`Connection closed: ${this.#address()} now leads to another primary`));
    return last;
  }

  #isInUse(server: string): boolean {
    return [...this.#sessions].every((session) => session.server === server || session.socket.destroyed);
  }

  #newSample(): ReachedServers {
    return new ReachedServers(() => this.#probe(this.#watching.signal));
  }

  async #probe(signal: AbortSignal): Promise<ReachedServer> {
    const session = await this.#open(signal).catch((error: unknown) => {
      // Without open sessions, no later check would withdraw the refusal.
      const counts = this.#sessions.size > 0 && this.#isRefusal(error);
      this.#refused = counts ? { error, times: (this.#refused?.times ?? 0) + 1 } : null;
      throw error;
    });
    this.#refused = null;
    await session.end();
    return session;
  }
}
