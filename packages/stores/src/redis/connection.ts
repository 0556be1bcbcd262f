import { isDeepStrictEqual } from 'node:util';
import { within } from '@strandline/core/timing';
import { OffsetsError } from '../offsets-error.js';
import type * as Client from './client.js';
import { canRotate, reloadableEndpoint, type Endpoint } from './endpoint.js';
import { closedError } from './errors.js';
import { explain, reasonOf } from './failures.js';
import { disconnectTimeout, type ValidOptions } from './options.js';

type RedisClient = Client.RedisClient;

interface Waiter {
  resolve(client: RedisClient): void;
  reject(error: OffsetsError): void;
}

/**
 * Manages the ioredis client. The library is loaded and the client created on first use, so that programs that use
 * another store do not load it.
 *
 *     none ──ready()──► connecting ──► ready ◄──► disconnected (ioredis reconnects in the background)
 *       ▲                   │            │
 *       ├── refused, or the first connection timed out: a failed start leaves nothing running
 *       └────────────────────────────────┴── abandon(): a command timed out, or was refused
 *
 *     any ──close()──► closed
 */
export class Connection {
  /** With the credentials that the current client uses. */
  #endpoint: Endpoint;
  readonly #reload: () => Endpoint;
  readonly #options: ValidOptions;
  readonly #waiters = new Set<Waiter>();
  readonly #disconnecting = new Set<Promise<void>>();
  #loading: Promise<typeof Client> | undefined;
  #client: RedisClient | undefined;
  /** The client accepts commands. On a cluster, its nodes must be connected too. */
  #isReady = false;
  /** Whether any client of this store has been ready. From then on, ioredis reconnects in the background. */
  #wasReady = false;
  #lastError: Error | undefined;
  #closed: Promise<void> | undefined;

  constructor(endpoint: Endpoint, options: ValidOptions) {
    this.#endpoint = endpoint;
    this.#reload = reloadableEndpoint(endpoint, options);
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#closed !== undefined;
  }

  /**
   * Converts an error to an `OffsetsError`. A refused login is transient if the credentials can rotate and worked
   * before.
   */
  explain(error: unknown): OffsetsError {
    const failure = explain(error, this.#endpoint, this.#lastError);
    const isRotating =
      failure.code === 'OFFSETS_AUTH' && this.#wasReady && canRotate(this.#endpoint, this.#options);
    return isRotating ? Object.assign(failure, { transient: true }) : failure;
  }

  /**
   * Returns a client that is ready for commands.
   *
   * @throws OffsetsError if none is ready within `timeout` milliseconds, or immediately if the server refuses the
   * login.
   */
  async ready(timeout: number): Promise<RedisClient> {
    const library = await (this.#loading ??= import('./client.js'));
    if (this.isClosed) throw closedError(this.#endpoint.name);
    const client = (this.#client ??= this.#open(library));
    if (this.#isReady && client.status === 'ready') return client;
    return new Promise((resolve, reject) => {
      const stopWaiting = (): void => {
        clearTimeout(timer);
        this.#waiters.delete(waiter);
      };
      const waiter: Waiter = {
        resolve: (ready) => {
          stopWaiting();
          resolve(ready);
        },
        reject: (error) => {
          stopWaiting();
          reject(error);
        },
      };
      const timer = setTimeout(() => {
        waiter.reject(this.#unreachable(timeout));
        if (!this.#wasReady && this.#waiters.size === 0) this.#drop(this.#client ?? client);
      }, timeout);
      this.#waiters.add(waiter);
    });
  }

  /** Returns the nodes that currently hold keys. */
  async keyspace(client: RedisClient): Promise<Client.Keyspace> {
    const { keyspaceOf } = await (this.#loading ??= import('./client.js'));
    return keyspaceOf(client, this.#options.commandTimeout);
  }

  /**
   * Discards a client that timed out or was refused. Its connection may be half open, which TCP takes many
   * minutes to detect, and later commands would wait behind the lost one.
   */
  abandon(client: RedisClient): void {
    if (client === this.#client) this.#drop(client);
  }

  /** Idempotent. Finishes within a second even if Redis is unreachable, and leaves no socket or timer. */
  close(): Promise<void> {
    return (this.#closed ??= this.#shutDown());
  }

  async #shutDown(): Promise<void> {
    this.#rejectWaiters(closedError(this.#endpoint.name));
    if (this.#client !== undefined) this.#drop(this.#client);
    await Promise.all(this.#disconnecting);
  }

  #open(library: typeof Client): RedisClient {
    const { createClient, nodesConnected } = library;
    this.#endpoint = this.#reload();
    const client = createClient(this.#endpoint, this.#options);
    this.#lastError = undefined;
    this.#isReady = false;
    client.on('ready', () => {
      // Shorter than `connectTimeout`, so that one unresponsive node does not block the others.
      const timeout = Math.min(this.#options.connectTimeout / 2, this.#options.commandTimeout);
      void nodesConnected(client, timeout).then(() => {
        this.#onReady(client);
      });
    });
    client.on('close', () => {
      if (client === this.#client) this.#isReady = false;
    });
    client.on('end', () => {
      this.#onEnd(client);
    });
    // A cluster client reports the errors of its nodes with a separate event.
    for (const event of ['error', 'node error']) {
      client.on(event, (error) => {
        this.#onError(client, error, library);
      });
    }
    client.connect().catch(() => undefined); // reported by the events above, with the reason
    return client;
  }

  #onReady(client: RedisClient): void {
    if (client !== this.#client || client.status !== 'ready') return;
    this.#isReady = true;
    this.#wasReady = true;
    this.#lastError = undefined;
    for (const waiter of [...this.#waiters]) waiter.resolve(client);
  }

  /** ioredis has stopped reconnecting, as it does when the options are unusable. The next call creates a new client. */
  #onEnd(client: RedisClient): void {
    if (client !== this.#client) return;
    this.#client = undefined;
    this.#rejectWaiters(explain(this.#lastError ?? new Error('the connection ended'), this.#endpoint));
  }

  #onError(client: RedisClient, error: Error, library: typeof Client): void {
    if (client !== this.#client) return;
    // ioredis would reconnect with the old credentials forever.
    if (!isDeepStrictEqual(this.#reload().connection, this.#endpoint.connection)) {
      this.#drop(client);
      this.#client = this.#open(library);
      return;
    }
    this.#lastError = error;
    const failure = this.explain(error);
    if (failure.code !== 'OFFSETS_AUTH' && failure.code !== 'OFFSETS_CONFIG') return;
    this.#rejectWaiters(failure);
    // When SELECT fails, ioredis emits an error and continues in database 0, where no command may run.
    if (failure.code === 'OFFSETS_CONFIG' || !this.#wasReady) this.#drop(client);
  }

  #rejectWaiters(error: OffsetsError): void {
    for (const waiter of [...this.#waiters]) waiter.reject(error);
  }

  #drop(client: RedisClient): void {
    if (this.#client === client) this.#client = undefined;
    const done = disconnect(client).finally(() => this.#disconnecting.delete(done));
    this.#disconnecting.add(done);
  }

  #unreachable(timeout: number): OffsetsError {
    const { name } = this.#endpoint;
    const cause = this.#lastError ?? new Error('no response');
    const failure = this.explain(cause);
    if (failure.code !== 'OFFSETS_UNAVAILABLE') return failure;
    return new OffsetsError(
      failure.code,
      `No connection to ${name} within ${String(timeout)} ms: ${reasonOf(cause, this.#endpoint)}.`,
      failure.remedy,
      {
        cause: failure.cause,
      },
    );
  }
}

/**
 * Disconnects, and waits a limited time for `end`. ioredis does not emit it while it waits to reconnect. It destroys a
 * socket that the server leaves open after `disconnectTimeout`.
 */
async function disconnect(client: RedisClient): Promise<void> {
  if (client.status === 'end') return;
  const ended = new Promise<void>((resolve) => void client.once('end', resolve));
  client.disconnect();
  await within(disconnectTimeout + 50, ended);
}
