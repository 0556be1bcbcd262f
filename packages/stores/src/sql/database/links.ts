import { setMaxListeners } from 'node:events';
import { unlessAborted } from '@strandline/core/timing';
import type { Connections, Pool } from '@strandline/sql';
import type { Dialect, Link } from './dialect.js';
import { closedError, notPrimary } from './errors.js';
import type { ValidOptions } from './options.js';

/** One store's use of the process's connections to its address. Closing it leaves other stores alone. */
export class Links {
  readonly dialect: Dialect;
  readonly connections: Connections;
  readonly statementTimeout: number;
  /** The statements that create the tables, for error messages. */
  readonly ddl: readonly string[];
  /** See `Namespace`. */
  readonly createsSchema: boolean;
  /** The schema of a store that follows its source's address, if that source can read a replica. */
  readonly replicaSchema: string | undefined;
  readonly shared: Pool<Link>;
  /** For session locks. Every pipeline has its own there, so no statement on it may wait or be interrupted. */
  readonly fixed: Pool<Link>;
  readonly #closing = new AbortController();
  /** The last primary that this store has used. */
  #primary: string | null = null;
  #closed: Promise<void> | undefined;

  constructor(
    dialect: Dialect,
    { endpoint, connectTimeout, statementTimeout, createsSchema, schema }: ValidOptions,
    ddl: readonly string[],
  ) {
    const settings = `store ${String(connectTimeout)} ${String(statementTimeout)}`;
    this.dialect = dialect;
    this.connections = endpoint.connections;
    this.statementTimeout = statementTimeout;
    this.ddl = ddl;
    this.createsSchema = createsSchema === true;
    if (this.createsSchema && dialect.kind === 'mysql') this.replicaSchema = schema ?? undefined;
    this.shared = this.connections.pool(settings);
    this.fixed = this.connections.pool(settings, 'fixed');
    // Any number of commands can wait for one check of the address.
    setMaxListeners(0, this.closing);
  }

  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /**
   * Once the store has had a primary, it refuses any other server that is not one. A standby would answer reads, but may lag:
   * its checkpoint would pass for a restored one, and its dead letters may have been handled since. A process begins with a
   * write transaction, so it has had a primary before it reads either.
   */
  async take(pool: Pool<Link>): Promise<Link> {
    this.closing.throwIfAborted();
    this.connections.hold(this);
    await unlessAborted(this.connections.checkIfOverdue(), this.closing);
    const link = await pool.take((signal) => this.dialect.link(signal), this.closing);
    const { server, isPrimary } = link.session;
    this.dialect.mayBePooled ||= link.beginSingle !== undefined;
    if (isPrimary) this.#primary = server;
    if ((this.#primary ?? server) === server) return link;
    void pool.release(link, false);
    throw notPrimary(this.dialect.name, 'its address leads to a standby', this.replicaSchema);
  }

  /** See `Connections.check`. */
  async check(operation: AbortSignal | undefined): Promise<void> {
    this.closing.throwIfAborted();
    await unlessAborted(this.connections.check(this.connections.viewOf(operation)), this.closing);
  }

  /** Idempotent. Aborts the calls in progress. */
  close(): Promise<void> {
    this.#closing.abort(closedError(this.dialect.name));
    return (this.#closed ??= this.connections.leave(this));
  }
}
