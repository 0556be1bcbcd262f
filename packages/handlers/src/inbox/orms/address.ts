import { callRecordOf, type HandlerContext } from '@strandline/core';
import type { OrmSession } from './dialect.js';
import type { ServerWatch } from '../common/server-watch.js';

/** All inboxes of a client share its connections. */
const addresses = new WeakMap<ServerWatch, OrmAddress>();

/**
 * Follows where the address of an ORM leads, so that its connections to a former primary can be ended. That server may stay up and
 * accept the effects. A pool's inbox opens a connection of its own to ask. An ORM offers none, so the rule here is that a
 * connection to another server is believed only if it is newer than what was known.
 *
 * For example, the address was found to lead to A at 10:00. A connection to B that was opened at 10:05 shows that it has moved, and
 * from then on, those to A are ended. If the SQL store has left A, nothing counts as known, so connections are ended until the pool
 * opens a new one.
 */
export class OrmAddress {
  readonly #watch: ServerWatch;
  /** Undefined before the first transaction, and null while it is in doubt. */
  #server: string | null | undefined;
  /** When that was found, on the monotonic clock. */
  #since = 0;
  #doubtedIn: string | undefined;

  static of(watch: ServerWatch): OrmAddress {
    const address = addresses.get(watch) ?? new OrmAddress(watch);
    addresses.set(watch, address);
    return address;
  }

  private constructor(watch: ServerWatch) {
    this.#watch = watch;
  }

  async isStale(ctx: HandlerContext, session: OrmSession): Promise<boolean> {
    const { server } = session;
    if (ctx.sessionId === undefined || server === null) return false;
    const isOfStore = callRecordOf(ctx)?.storeServers?.split('\n', 1)[0] === server;
    const isBelieved = this.#server === undefined || this.#server === server;
    if (isBelieved && this.#doubtedIn !== ctx.sessionId && this.#watch.isApartFromStore(ctx, server)) {
      this.#doubtedIn = ctx.sessionId;
      this.#found(null);
    }
    if (server === this.#server) return false;
    const isCurrent = isOfStore || this.#server === undefined || (await session.isNewerThan(this.#since));
    if (isCurrent && server !== this.#server) this.#found(server);
    return server !== this.#server;
  }

  #found(server: string | null): void {
    this.#server = server;
    this.#since = performance.now();
  }
}
