import { EventEmitter } from 'node:events';
import type { Hazard } from '@strandline/core';
import type { InboxAdapter } from '../../common/adapter.js';
import type { AroundEffect } from '../../common/database.js';
import type { Listen } from '../../common/listeners.js';
import { isOriginal, offers, type Fields } from '../../common/members.js';
import type { UseWatch } from '../../common/use-watch.js';
import { installedVersion } from '../../../installed.js';
import type { Site } from './site.js';

/**
 * All that the inbox knows of one library. We depend on none of them, so clients and transactions are recognized by public methods.
 * An adapter does not name its library, which is why most members take only the transaction.
 */
export interface Orm<Tx = Fields> {
  readonly package: string;
  /** The oldest and the newest version that the tests run, as in docs/reference/limits.md. */
  readonly tested: readonly [string, string];
  /** Each undocumented member that the module uses, with the reason. A test removes each of them. */
  readonly privateMembers: Readonly<Record<string, string>>;
  /**
   * Returns a `Library`, or null if this is not the library's client. Absent if the library needs an adapter.
   * @throws InboxError `INBOX_CONFIG`
   */
  open?(client: Fields): object | null;
  isTransaction(tx: Fields): boolean;
  /** The calls that end this transaction; null if a member is missing. Only MySQL needs them. */
  siteOf?(tx: Tx): Site | Promise<Site> | null;
  /**
   * Observes the next start of a transaction, for a library that has a timeout of its own.
   * @param earlier any transaction of the same client
   * @returns the function that ends this, and tells when the new transaction will expire, on the monotonic clock
   */
  observeStart?(earlier: Tx): (begun?: Tx) => number | undefined;
  watchUse?(tx: Tx): UseWatch;
  /** For a library in whose transaction one effect can disturb the next. */
  share?(tx: Tx): AroundEffect;
  /**
   * For a library that would still send a failed effect's statements behind its ROLLBACK. Refuses them from now on.
   * @returns the function that ends this
   */
  seal?(tx: Tx): () => void;
  /** Whether the callback of an adapter must last as long as an effect whose connection was ended. */
  readonly keepsCallback?: true;
  /** Whether this transaction or client uses the driver that the inbox refuses. */
  isPostgresJs3?(tx: Tx): boolean;
}

/** An adapter, with what the inbox knows beyond that of a client that it recognizes. */
export interface Library<Tx = unknown> extends InboxAdapter<Tx> {
  /** The size of its pool. */
  readonly connections?: number | undefined;
  /** In place of a transaction, this makes `runSql` use any connection of the pool. */
  readonly outside?: Tx;
  /** Runs a statement with `$1` parameters. Set if the library may prepare each distinct text and keep it. */
  readonly runBound?: (tx: Tx, sql: string, values: readonly string[]) => PromiseLike<unknown>;
  /** Set if the library may pass several statements to pg as one message, and return the last one's rows. That is tried first. */
  readonly runJoined?: ((tx: Tx, sql: string) => PromiseLike<unknown>) | undefined;
  /** Whether `tx.commit()` and `tx.rollback()` return the connection to the pool at once. */
  readonly endsOnCall?: true;
  /** Whether it can write between the end of `work` and its COMMIT, as a flush or a subscriber does. */
  readonly mayWriteAtCommit?: true;
  /** Whether it can end the transaction while `work` is pending, as at a timeout of its own. */
  readonly mayEndUnasked?: boolean;
  /**
   * How the pool gets its connection back from an effect that has timed out, so that no further statement of it commits.
   *
   * - `release`: by the ORM's rollback, after which `tx` or its fence refuses statements.
   * - `disconnect`: by ending it on the server, because the library would still send them.
   * - Neither: only when the effect has ended. An unknown library might send them on a new connection.
   */
  readonly atTimeout?: 'release' | 'disconnect' | undefined;
  /** Returns a view of `tx` for one effect, or null if a member is missing. `tx` itself can outlast the effect's transaction. */
  readonly fence?: (tx: Tx, gate: Gate) => Tx | null;
  /**
   * Set if the library has no hooks of its own at the beginning or end of a transaction, which would run only once in a chain. Tells
   * whether the application has added none either. A chain needs a `fence` too.
   */
  readonly lacksHooks?: () => boolean;
  /** Whether a statement of the inbox was refused because the effect is in a nested transaction. */
  readonly isBehindSavepoint?: (error: unknown) => boolean;
  readonly listen?: Listen | undefined;
  /** Set if a protection is off for this client. */
  readonly hazard?: Hazard | undefined;
}

/** What a fence tells the inbox. */
export interface Gate {
  /** Precedes each statement. It throws once the effect has ended. */
  readonly check: () => void;
  /** For an operation that can send further statements without a `check`. If it outlasts the effect, the chain ends. */
  readonly track: (operation: Promise<unknown>) => Promise<unknown>;
}

/** The type of a client's method that runs a callback in a transaction. */
export type Begin<Tx> = (work: (tx: Tx) => Promise<void>) => Promise<unknown>;

/** An executor needs its dialect only to place parameters, and the inbox's statements have none. */
export const ANY_DIALECT = 'postgres';

/** The inbox's own listeners on a pool, which send nothing. */
export const OWN_LISTENERS = new WeakSet<object>();

/** Whether a pool of pg or mysql2 may prepare or reset a connection at each checkout. */
export function hasCheckoutHooks(pool: unknown): boolean {
  if (!(pool instanceof EventEmitter)) return false;
  const listeners = [...pool.listeners('acquire'), ...pool.listeners('release')];
  const method = offers(pool, 'getConnection') ? 'getConnection' : 'connect';
  return !isOriginal(pool, method) || listeners.some((listener) => !OWN_LISTENERS.has(listener));
}

/** @param problem what a missing member has switched off */
export function unprotected(orm: Pick<Orm, 'package' | 'tested'>, problem: string): Hazard {
  const [oldest, newest] = orm.tested;
  const installed = installedVersion(orm.package) ?? 'unknown';
  return {
    problem: `${problem} The installed version of ${orm.package} is ${installed}, and the inbox is tested with ${oldest} to ${newest}.`,
    remedy: `Install a tested version of ${orm.package}, or upgrade Strandline. If you wrap the library's objects, pass the originals.`,
  };
}
