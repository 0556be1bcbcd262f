import { callRecordOf, type HandlerContext } from '@strandline/core';
import { isCalledByUser } from '@strandline/core/mistakes';
import type { Database, InboxRecords } from './database.js';
import { Leases, type Lease } from './leases.js';
import type { Successor, Turn } from './turns.js';

/*
 * An ORM lends its connection only to a callback, and needs several round trips to begin and end that. In a _chain_, one callback holds
 * the connection for a number of events, and each event has a database transaction of its own inside it. On Postgres:
 *
 *     BEGIN                         the ORM
 *     record a
 *     effect a
 *     COMMIT; BEGIN; record b       one round trip, after which a settles
 *     effect b
 *     COMMIT; BEGIN                 no event is waiting, and b settles
 *     COMMIT                        the ORM, unless an event arrives in the same iteration of the event loop
 *
 * The next event is chosen only when an effect has ended, so none is assigned to a slow one. A chain ends at any failure, and when
 * its connection is due back in the pool.
 */

/** Milliseconds for which a successor waits for the commit before it. A deferred constraint can make that wait for a lock. */
const LONGEST_WAIT = 100;
/** A record that exists already ends the chain with an error. So after one, this many events must be new before that is risked again. */
const NEW_IN_A_ROW = 100;

/** A call that waits for its turn. */
export interface Waiting<Tx, Plan> extends Successor {
  /** Null if the call has something else to do before its transaction. */
  readonly plan: () => Plan | null;
  /** Set when it has got its turn together with a transaction that has its records. */
  begun: { readonly lease: Lease<Tx>; readonly plan: Plan } | null;
}

export class Chains<Tx, Plan extends { readonly records: InboxRecords }> {
  /** Apart from the inbox's other leases, because not every call may continue a chain. */
  readonly leases: Leases<Tx>;
  readonly #database: Database<Tx>;
  #newInARow = NEW_IN_A_ROW;

  constructor(database: Database<Tx>) {
    this.#database = database;
    this.leases = new Leases(database);
  }

  /**
   * Whether a call may be part of a chain. A function around the inbox can give each event an async context of its own, from which the
   * application's pool takes a tenant or a role whenever it lends a connection. The next event must not inherit that.
   */
  admits(ctx: HandlerContext): false | Promise<boolean> {
    if (this.#database.mayChain !== true || callRecordOf(ctx)?.unfinished === undefined) return false;
    return isCalledByUser(ctx).then((isWrapped) => !isWrapped);
  }

  waiting(plan: () => Plan | null): Waiting<Tx, Plan> {
    return { owner: this, plan, begun: null };
  }

  /** Tells whether all records of a transaction were new. */
  recorded(areNew: boolean): void {
    this.#newInARow = areNew ? this.#newInARow + 1 : 0;
  }

  /** Commits, and passes the connection on if it can. Afterwards `lease` has none. Throws as `InboxConnection.commit`. */
  async commit({ connection, expiresAt }: Lease<Tx>, turn: Turn, ctx: HandlerContext): Promise<void> {
    const chain = connection.chain?.() ?? null;
    if (chain === null) return connection.commit();
    const reservation = chain.takesRecords && this.#newInARow >= NEW_IN_A_ROW ? turn.reserve(this) : null;
    const successor = reservation?.successor as Waiting<Tx, Plan> | undefined;
    const timer = reservation && setTimeout(reservation.cancel, LONGEST_WAIT);
    try {
      const plan = successor?.plan() ?? null;
      if (plan === null) reservation?.cancel();
      const next = await chain.commit(plan?.records ?? null, ctx);
      if (next === null) this.recorded(false);
      else if (plan === null) this.leases.keep({ connection: next, expiresAt });
      else if (successor !== undefined && reservation?.handOver() === true)
        successor.begun = { lease: { connection: next, expiresAt }, plan };
      else turn.keepUntil(this.leases.releaseAside(next));
    } finally {
      clearTimeout(timer ?? undefined);
      reservation?.cancel();
    }
  }
}
