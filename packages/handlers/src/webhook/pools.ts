import { Permits } from '@strandline/core';
import { Renewal } from '@strandline/core/timing';
import type * as Undici from 'undici';
import { publicLookup, refusingPrivateAddresses, type TlsSettings } from './connector.js';
import type { ProxySettings } from './proxy-options.js';
import { proxyAgent } from './proxy.js';

/** The number of origins whose connections are kept. A `url` function may return any number of origins. */
const MAX_ORIGINS = 100;
/** Milliseconds after which an origin's name is resolved again, even if its former host still accepts requests. */
const MAX_AGE = 60_000;

interface PoolOptions {
  /** The limit for each origin; null for one connection for each concurrent request. */
  readonly connections: number | null;
  /** Milliseconds. */
  readonly connectTimeout: number;
  readonly refusePrivateAddresses: boolean;
  readonly proxy: ProxySettings;
  readonly tls: TlsSettings;
}

interface PoolEntry {
  pool: Undici.Dispatcher;
  readonly renewal: Renewal;
  /** A replaced pool finishes its requests beside the new one, so the limit on connections must span both. */
  readonly permits: Permits | null;
  /** Requests that use the pool, including queued ones. */
  users: number;
}

/** Keeps a connection pool for each origin, and evicts the least recently used. */
export class Pools {
  readonly #options: PoolOptions;
  /** Least recently used first. */
  readonly #pools = new Map<string, PoolEntry>();
  #undici: typeof Undici | null = null;

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Loads undici, which takes longer than many requests do. */
  async load(): Promise<typeof Undici> {
    return (this.#undici ??= await import('undici'));
  }

  /** Runs `work` with the origin's pool, which stays open meanwhile. `signal` ends the wait for a connection. */
  async use<T>(
    origin: string,
    work: (pool: Undici.Dispatcher) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const undici = this.#undici ?? (await this.load());
    const entry = this.#pools.get(origin) ?? {
      pool: this.#open(undici, origin),
      renewal: new Renewal(MAX_AGE),
      permits: this.#options.connections === null ? null : new Permits(this.#options.connections),
      users: 0,
    };
    if (this.#pools.size > 1) this.#pools.delete(origin);
    this.#pools.set(origin, entry);
    entry.users += 1;
    this.#closeOldest();
    let held: Permits | null = null;
    try {
      held = entry.permits && (await acquire(entry.permits, signal));
      // The pools were closed while it waited.
      if (this.#pools.get(origin) !== entry) return await this.use(origin, work, signal);
      if (entry.renewal.take()) {
        entry.pool.close().catch(() => undefined);
        entry.pool = this.#open(undici, origin);
      }
      return await work(entry.pool);
    } finally {
      held?.release();
      held?.serve();
      entry.users -= 1;
      this.#closeOldest();
    }
  }

  /** The receiver has refused a request, so later ones get new connections. One without a response has lost its own. */
  failed(origin: string): void {
    this.#pools.get(origin)?.renewal.failed();
  }

  /**
   * Closes the pools. Later requests open new connections.
   *
   * @param graceful lets the requests in progress finish
   */
  async close(graceful: boolean): Promise<void> {
    const all = [...this.#pools.values()];
    this.#pools.clear();
    await Promise.allSettled(all.map(({ pool }) => (graceful ? pool.close() : pool.destroy())));
  }

  /** Pools in use are never closed, so their number can exceed the limit for a while. */
  #closeOldest(): void {
    if (this.#pools.size <= MAX_ORIGINS) return;
    for (const [origin, { pool, users }] of this.#pools) {
      if (this.#pools.size <= MAX_ORIGINS) return;
      if (users > 0) continue;
      this.#pools.delete(origin);
      // Nothing waits for the pool to close.
      pool.close().catch(() => undefined);
    }
  }

  #open(undici: typeof Undici, origin: string): Undici.Dispatcher {
    const { connections, connectTimeout, refusePrivateAddresses, tls } = this.#options;
    const pool = {
      connections,
      // A pipelined request would belong to another key, and would have to wait for the response before it.
      pipelining: 1,
      // With HTTP/2 all keys would share one connection, and `connections` would no longer limit the requests.
      allowH2: false,
      // The exchange has its own, more precise timeout.
      headersTimeout: 0,
      bodyTimeout: 0,
    };
    const receiver = new URL(origin);
    const proxy = this.#options.proxy.proxyFor(receiver);
    if (proxy !== null) return proxyAgent(undici, receiver, proxy, { pool, tls, connectTimeout });
    const connect = undici.buildConnector({
      ...tls,
      allowH2: false,
      timeout: connectTimeout,
      ...(refusePrivateAddresses ? { lookup: publicLookup } : {}),
    });
    return new undici.Pool(origin, {
      ...pool,
      connect: refusePrivateAddresses ? refusingPrivateAddresses(connect) : connect,
    });
  }
}

/** Waits for a permit, in order of arrival. */
function acquire(permits: Permits, signal: AbortSignal | undefined): Promise<Permits> {
  return new Promise((resolve, reject) => {
    const wake = (): void => {
      if (signal?.aborted === true) reject(signal.reason as Error);
      else if (permits.acquire(waiter)) resolve(permits);
      else return;
      signal?.removeEventListener('abort', wake);
    };
    const waiter = { wake };
    signal?.addEventListener('abort', wake);
    wake();
  });
}
