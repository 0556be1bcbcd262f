import type { Database, InboxConnection } from './database.js';
import { suggestsReadOnly } from './driver-errors.js';

/** Milliseconds after which a connection returns to the pool even under load, if another user of the pool is waiting. */
const LONGEST_LEASE = 100;

/** A connection taken from the application's pool. */
export interface Lease<Tx> {
  readonly connection: InboxConnection<Tx>;
  /** On the monotonic clock. */
  readonly expiresAt: number;
}

/**
 * Takes connections from the pool and returns them as they were. Changing and restoring a connection's settings costs two
 * round trips, so a changed connection is kept until the end of the event loop iteration for a call that follows at once.
 */
export class Leases<Tx> {
  readonly #database: Database<Tx>;
  readonly #idle: Lease<Tx>[] = [];
  #isSweepScheduled = false;
  /** Connections that are being restored. The call that follows each may wait for it, which must not end further leases. */
  #returning = 0;
  readonly #releases = new Set<Promise<void>>();

  constructor(database: Database<Tx>) {
    this.#database = database;
  }

  /** @param isStale whether a connection must be closed instead of used */
  async open(isStale: (connection: InboxConnection<Tx>) => boolean | Promise<boolean>): Promise<Lease<Tx>> {
    for (;;) {
      const lease = this.#idle.pop() ?? {
        connection: await this.#database.open(),
        expiresAt: performance.now() + LONGEST_LEASE,
      };
      const stale = isStale(lease.connection);
      if (stale === false || !(await stale)) return lease;
      lease.connection.destroy();
    }
  }

  /** Returns a connection that has no open transaction. */
  done(lease: Lease<Tx>): void {
    if (!lease.connection.needsRestore) lease.connection.release();
    else if (this.#database.waiting > this.#returning && performance.now() > lease.expiresAt)
      void this.release(lease.connection);
    else this.keep(lease);
  }

  /** Never rejects: a connection that cannot be restored, or whose `lastUse` fails, is closed. */
  async release(connection: InboxConnection<Tx>, lastUse?: () => Promise<void>): Promise<void> {
    this.#returning += 1;
    try {
      await connection.restore().finally(() => (this.#returning -= 1));
      await lastUse?.();
    } catch {
      connection.destroy();
      return;
    }
    connection.release();
  }

  /** Ends a failed transaction. A read-only connection is closed, because the next one may reach the primary. Never rejects. */
  async rollBackAndRelease(
    connection: InboxConnection<Tx>,
    error: unknown,
  ): Promise<'released' | 'ended' | 'broken' | 'read-only'> {
    const outcome = await connection
      .rollback()
      .then(async (hadEnded) => {
        if (hadEnded) return 'ended';
        return suggestsReadOnly(error) && (await connection.isReadOnly()) ? 'read-only' : 'released';
      })
      .catch(() => 'broken' as const);
    if (outcome === 'released' || outcome === 'ended') await this.release(connection);
    else connection.destroy();
    return outcome;
  }

  keep(lease: Lease<Tx>): void {
    this.#idle.push(lease);
    if (this.#isSweepScheduled) return;
    this.#isSweepScheduled = true;
    setImmediate(() => {
      this.#isSweepScheduled = false;
      this.#sweep();
    });
  }

  /** Releases a connection for which no call waits. Never rejects. */
  releaseAside(connection: InboxConnection<Tx>): Promise<void> {
    const release = this.release(connection).then(() => void this.#releases.delete(release));
    this.#releases.add(release);
    return release;
  }

  /** Resolves when the pool has all idle connections back. */
  async drain(): Promise<void> {
    this.#sweep();
    await Promise.all(this.#releases);
  }

  #sweep(): void {
    for (const { connection } of this.#idle.splice(0)) void this.releaseAside(connection);
  }
}
