import { callRecordOf, warning, type HandlerContext } from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import type { EventEmitter } from 'node:events';
import { SIDE_TIMEOUT, sideTimedOut, type PooledConnection } from './database.js';
import { serverChangedError } from './errors.js';
import { oncePerPool } from './listeners.js';

/** The number of sessions to remember. The end of a session is not announced, and a process has one for each partition. */
const MAX_SESSIONS = 10_000;
/**
 * The most connections that a pool is assumed to have opened before it was watched. Beyond that, it is taken for a
 * wrapper that emits no connection events.
 */
const OLDER_CONNECTIONS = 100;
const CHANGED = Symbol('changed');

interface WatchedSession {
  /** The server of the session's first transaction. */
  server: string | typeof CHANGED | null;
  /** Connections with a lower sequence number were opened before the session began. */
  readonly since: number;
}

/** Where a new connection of the pool leads. It holds for the sessions that had begun by then. */
interface Address {
  /** A sequence number. */
  readonly askedAt: number;
  server: Promise<string | null>;
}

/** There is one watch for each pool, because a key's events can go to several inboxes. */
const watches = new WeakMap<object, ServerWatch>();

/**
 * Keeps effects off a former primary that stays writable, where they would be lost. It binds each session of a pipeline to the server
 * of its first transaction, and the next session closes the connections that lead elsewhere. Only the witnesses show a loss.
 */
export class ServerWatch {
  readonly #sessions = new Map<string, WatchedSession>();
  /** The sequence number that was current when a connection was opened, or found to lead to the right server. Each session increases it. */
  readonly #openedAt = new WeakMap<object, number>();
  /** The pipelines whose SQL store has been on the same server as this pool. */
  readonly #besideStore = new Set<string>();
  #address: Address | null = null;
  #sequence = 0;
  #unannounced = 0;

  static of(client: object): ServerWatch {
    const watch = watches.get(client) ?? new ServerWatch();
    watches.set(client, watch);
    return watch;
  }

  /** Notes the new connections of a driver's pool. An ORM has no event for them. */
  static readonly listen = oncePerPool((pool: Partial<Pick<EventEmitter, 'on' | 'off'>>) => {
    const watch = ServerWatch.of(pool);
    const event = 'getConnection' in pool ? 'connection' : 'connect';
    const note = (connection: object): void => void watch.#openedAt.set(connection, watch.#sequence);
    pool.on?.(event, note);
    return () => void pool.off?.(event, note);
  });

  /**
   * Whether a connection leads to a former server. The session may have begun with a switchover, and a former primary that
   * stays up would accept the effects. So a connection that is older than the session is compared with a new one. Closing
   * it unasked would lose what the application has set on it, such as a `search_path`. Never rejects.
   */
  isStale({ sessionId }: HandlerContext, connection: PooledConnection): boolean | Promise<boolean> {
    if (sessionId === undefined) return false;
    const { since } = this.#session(sessionId);
    const openedAt = this.#openedAt.get(connection.driverConnection);
    if (openedAt !== undefined && openedAt >= since) return false;
    if (this.#address === null || this.#address.askedAt < since)
      this.#address = { askedAt: this.#sequence, server: connection.askAddress().catch(() => null) };
    return this.#isElsewhere(connection, this.#address);
  }

  /** A connection that cannot be compared counts as stale. */
  async #isElsewhere(connection: PooledConnection, address: Address): Promise<boolean> {
    const { driverConnection } = connection;
    const current = await address.server;
    const expired = (): Error => {
      // A former server that has gone silent must not delay every one of its connections.
      address.server = Promise.resolve(null);
      return sideTimedOut();
    };
    const isCurrent =
      current !== null &&
      (await withDeadline(SIDE_TIMEOUT, connection.askServer(), expired).catch(() => null)) === current;
    if (!isCurrent && (this.#openedAt.has(driverConnection) || (this.#unannounced += 1) <= OLDER_CONNECTIONS))
      return true;
    this.#openedAt.set(driverConnection, address.askedAt);
    return false;
  }

  /**
   * @param server the server of the call's open transaction; null if there is none yet, or the server is unidentified
   * @throws InboxError `INBOX_SERVER_CHANGED`, and from then on for every call of the session
   */
  check(ctx: HandlerContext, server: string | null): void {
    if (ctx.sessionId === undefined) return;
    const session = this.#session(ctx.sessionId);
    if (session.server === null && server !== null && this.isApartFromStore(ctx, server)) {
      session.server = CHANGED;
      ctx.log.warn(
        {
          inbox: server,
          ...warning(
            'INBOX_SERVER_CHANGED',
            'Make both addresses lead to the primary. If they were separated on purpose, restart the process.',
          ),
        },
        'The inbox and the SQL store were on one server, and only one of them has followed a failover. Events wait until both addresses lead to the primary.',
      );
    }
    const first = (session.server ??= server);
    if (first === CHANGED) throw serverChangedError();
    if (server === null || server === first) return;
    session.server = CHANGED;
    ctx.log.info({ before: first, now: server }, 'The database of the inbox has failed over or restarted.');
    throw serverChangedError();
  }

  /**
   * The checkpoint covers an effect only if both are on one server. Effects on a former primary that is still writable would be
   * lost for good, and those on the new one would overtake any that the failover has lost, until the store has moved too.
   */
  isApartFromStore(ctx: HandlerContext, server: string): boolean {
    const [current, ...former] = callRecordOf(ctx)?.storeServers?.split('\n') ?? [];
    if (server === current) this.#besideStore.add(ctx.pipeline);
    if (server === current || current === undefined) return false;
    return former.includes(server) || this.#besideStore.has(ctx.pipeline);
  }

  #session(id: string): WatchedSession {
    const known = this.#sessions.get(id);
    if (known !== undefined) return known;
    const [oldest] = this.#sessions.keys();
    if (oldest !== undefined && this.#sessions.size >= MAX_SESSIONS) this.#sessions.delete(oldest);
    this.#sequence += 1;
    const session = { server: null, since: this.#sequence };
    this.#sessions.set(id, session);
    return session;
  }
}
