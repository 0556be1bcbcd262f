import type { Connection } from './connection.js';

/** Milliseconds that a call waits for a busy connection before it opens another. */
const PATIENCE = 100;
/** Milliseconds after which such a connection is closed again if it is idle. */
const IDLE = 5_000;

/**
 * Lends connections to callers that each run one call at a time. They share one while their calls are short, and none waits behind
 * another's long or blocked call. There are never more connections than callers.
 */
export class Pool {
  readonly #create: () => Connection;
  readonly #all: Connection[];
  readonly #busy = new Set<Connection>();
  readonly #waiting = new Set<(connection: Connection) => void>();
  readonly #idleTimers = new Map<Connection, NodeJS.Timeout>();
  #isClosed = false;

  constructor(create: () => Connection) {
    this.#create = create;
    this.#all = [create()];
  }

  async use<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = this.#all.find((one) => !this.#busy.has(one)) ?? (await this.#next());
    this.#busy.add(connection);
    clearTimeout(this.#idleTimers.get(connection));
    try {
      return await connection.exclusively(() => work(connection));
    } finally {
      this.#free(connection);
    }
  }

  /** Idempotent. Aborts the calls in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#all.map((connection) => connection.close()));
  }

  #next(): Promise<Connection> {
    return new Promise((resolve) => {
      const take = (connection: Connection): void => {
        clearTimeout(timer);
        this.#waiting.delete(take);
        this.#busy.add(connection);
        resolve(connection);
      };
      const timer = setTimeout(() => {
        // The aborted call passes its connection on, which then refuses this one.
        if (this.#isClosed) return;
        const connection = this.#create();
        this.#all.push(connection);
        take(connection);
      }, PATIENCE);
      this.#waiting.add(take);
    });
  }

  #free(connection: Connection): void {
    this.#busy.delete(connection);
    const [take] = this.#waiting;
    if (take !== undefined) take(connection);
    else if (connection !== this.#all[0])
      this.#idleTimers.set(connection, setTimeout(() => void this.#retire(connection), IDLE).unref());
  }

  #retire(connection: Connection): Promise<void> {
    this.#all.splice(this.#all.indexOf(connection), 1);
    this.#idleTimers.delete(connection);
    return connection.close();
  }
}
