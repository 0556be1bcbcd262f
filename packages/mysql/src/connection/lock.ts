import { createHash } from 'node:crypto';
import { OwnershipLostError } from '@strandline/core';
import { mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { queryRows, type Connector } from './connection.js';
import { MysqlSourceError } from '../config/errors.js';

/** Longest name of a lock (MySQL 5.7.5 and newer). */
const NAME_LIMIT = 64;
/** Seconds of each GET_LOCK wait. Repeating the query shows that the server is still reachable. */
const WAIT_SECONDS = 20;
/** The upper limit of the heartbeat timeout, in milliseconds, whatever the configuration. */
const MAX_HEARTBEAT_TIMEOUT = 10_000;

/**
 * Owns a pipeline through GET_LOCK on a dedicated connection. The server releases the lock when the connection ends for
 * any reason, so losing the connection means losing the pipeline.
 *
 * A connection can also die silently. The server drops the holder after twice `timeout` without a query. The holder
 * gives up when a heartbeat is unanswered for one `timeout`, so it notices the loss first.
 */
export class OwnershipLock {
  readonly #session: MysqlClient;
  readonly #timeout: number;
  readonly #loss = new AbortController();
  #timer: NodeJS.Timeout | undefined;
  /** When the unanswered heartbeat was sent. */
  #heartbeatSentAt: number | null = null;
  #released = false;

  private constructor(session: MysqlClient, timeout: number) {
    this.#session = session;
    this.#timeout = timeout;
    session.onEnd((error) => {
      this.#lose(error);
    });
    this.#timer = setInterval(() => {
      this.#heartbeat();
    }, timeout / 4);
  }

  /** Waits for the lock. Calls `standby` if another process holds it. */
  static async take(
    connector: Connector,
    silenceTimeout: number,
    table: string,
    pipeline: string,
    mode: 'wait' | 'fail',
    standby: (owner: string) => void,
    signal: AbortSignal,
  ): Promise<OwnershipLock> {
    const timeout = Math.min(silenceTimeout, MAX_HEARTBEAT_TIMEOUT);
    const session = await connector.connect();
    const abort = (): void => {
      session.destroy();
    };
    signal.addEventListener('abort', abort, { once: true });
    try {
      const name = lockName(table, pipeline);
      // Set before waiting: a process that is partitioned or suspended during the wait still gets the lock, and would
      // keep it.
      const lease = Math.ceil((2 * timeout) / 1_000);
      await session.run(`set session wait_timeout = ${String(lease)}`, timeout);
      if (!(await tryLock(session, name, 0, timeout))) {
        const owner = `connection ${String((await lockHolder(session, name)) ?? '?')}`;
        if (mode === 'fail') throw lockHeld(pipeline, owner);
        standby(owner);
        // GET_LOCK returns as soon as the lock is free, so this does not poll.
        while (!(await tryLock(session, name, WAIT_SECONDS, timeout).catch(unlessTimeLimit)))
          signal.throwIfAborted();
      }
      return new OwnershipLock(session, timeout);
    } catch (error) {
      session.destroy();
      signal.throwIfAborted();
      throw error;
    } finally {
      signal.removeEventListener('abort', abort);
    }
  }

  /** Aborts when the connection is lost, with an `OwnershipLostError` as its reason; not when it is released. */
  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  /** The connection that holds the lock. */
  get session(): MysqlClient {
    return this.#session;
  }

  /**
   * Resolves when the server confirms that the lock is still held.
   * @throws the reason of `lost`
   */
  async confirm(): Promise<void> {
    await this.#session.run('do 0', this.#timeout).catch((error: unknown) => {
      this.#lose(error);
    });
    this.lost.throwIfAborted();
  }

  /** Releases the lock, and aborts `lost` with the error. */
  forfeit(error: OwnershipLostError): void {
    if (this.#released || this.lost.aborted) return;
    clearInterval(this.#timer);
    this.#session.destroy();
    this.#loss.abort(error);
  }

  release(): void {
    this.#released = true;
    clearInterval(this.#timer);
    this.#session.destroy();
  }

  #heartbeat(): void {
    const sentAt = this.#heartbeatSentAt;
    if (sentAt === null) {
      this.#heartbeatSentAt = performance.now();
      this.#session.run('do 0', Infinity).then(
        () => {
          this.#heartbeatSentAt = null;
        },
        (error: unknown) => {
          this.#lose(error);
        },
      );
    } else if (performance.now() - sentAt > this.#timeout) {
      // If this process was suspended, the reply is already in the socket and is read before this callback runs.
      setImmediate(() => {
        if (this.#heartbeatSentAt === sentAt)
          this.#lose(new Error('Connection lost: no response from the server'));
      });
    }
  }

  #lose(cause: unknown): void {
    this.forfeit(
      new OwnershipLostError("The connection that held the pipeline's lock was closed.", { cause }),
    );
  }
}

/** @param timeout milliseconds after the end of the wait at which the connection counts as lost */
async function tryLock(
  session: MysqlClient,
  name: string,
  seconds: number,
  timeout: number,
): Promise<boolean> {
  const sql = 'select get_lock(?, ?) as locked';
  const [row] = await queryRows(session, sql, [name, seconds], seconds * 1_000 + timeout);
  return Number(row?.['locked']) === 1;
}

/** Behind a proxy that ignores the session's settings, the server's limit on a query only shortens each wait. */
function unlessTimeLimit(error: unknown): false {
  if (mysqlErrorKind(error) !== 'time-limit') throw error;
  return false;
}

/** The id of the connection that holds a lock; null if the lock is free. */
export async function lockHolder(sql: MysqlClient, name: string): Promise<number | null> {
  const [row] = await queryRows(sql, 'select is_used_lock(?) as id', [name]);
  const id = row?.['id'] ?? null;
  return id === null ? null : Number(id);
}

/**
 * Lock names are server-wide, so the name includes the table: pipelines of the same name in two applications must not
 * block each other. The hash also preserves case, which the server ignores in lock names.
 */
export function lockName(table: string, pipeline: string): string {
  const hash = createHash('sha256').update(`${table}/${pipeline}`).digest('hex').slice(0, 24);
  return `${`strandline/${pipeline}`.slice(0, NAME_LIMIT - hash.length - 1)}/${hash}`;
}

function lockHeld(pipeline: string, owner: string): Error {
  return new MysqlSourceError(
    'MYSQL_LOCK_HELD',
    `The pipeline ${pipeline} is owned by another process (${owner}).`,
    "Stop that process, or let this one wait: set standby: 'wait' on the source.",
  );
}
