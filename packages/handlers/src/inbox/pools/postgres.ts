import { EventEmitter } from 'node:events';
import { invariant } from '@strandline/core';
import type { Pool, PoolClient } from 'pg';
import {
  DISCONNECTED,
  ignore,
  type Abandonment,
  type Database,
  type Found,
  type InboxConnection,
  type PooledConnection,
  type InboxRecords,
  type Shared,
} from '../common/database.js';
import { oncePerPool, type Listen } from '../common/listeners.js';
import type { ValidOptions } from '../common/options.js';
import {
  CLOSE_GUARD,
  commitFailure,
  isGuardGone,
  limitShared,
  TRIP_GUARD,
} from '../common/postgres-guard.js';
import {
  deleteRecords,
  knownServers,
  PostgresRecords,
  selectRelated,
} from '../statements/postgres-records.js';
import { fencePostgres } from './fence.js';
import { placeOnPostgres } from './home.js';
import { cancelStatement, isBusy, selectServer, serverAtAddress } from './postgres-servers.js';
import { POSTGRES_TABLE } from '../statements/postgres-table.js';
import { Expiry } from '../common/expiry.js';
import { cellsOf, type Script, type Sql } from '../common/sql.js';
import { InboxTable, type Pruning } from '../common/table.js';

export class PostgresDatabase implements Database<PoolClient> {
  readonly needsSpare = false;
  readonly listen: Listen | undefined;
  readonly #pool: Pool;
  readonly fence = fencePostgres;
  readonly #options: ValidOptions;
  /** Set once the table is known to exist. */
  #prepared: { readonly table: InboxTable; readonly records: PostgresRecords } | null = null;

  constructor(pool: Pool, options: ValidOptions) {
    this.#pool = pool;
    // A wrapper around a pool may have no events.
    if (pool instanceof EventEmitter) this.listen = () => hearErrors(pool);
    this.#options = options;
  }

  async table(): Promise<InboxTable> {
    return this.#prepared?.table ?? this.#find();
  }

  async prepare(): Promise<void> {
    const table = await this.#find();
    await table.prepare(this.#options.create);
    this.#prepared = { table, records: new PostgresRecords(table.name, this.#options.detectFailover) };
  }

  async open(): Promise<PostgresInboxConnection> {
    invariant(this.#prepared !== null, 'the table is prepared before it is used');
    const { table, records } = this.#prepared;
    return new PostgresInboxConnection(await this.#pool.connect(), this.#pool, table.name, records);
  }

  async #find(): Promise<InboxTable> {
    const { table } = this.#options;
    const placed = table.schema === null ? await placeOnPostgres(this.#pool, table) : table;
    return new InboxTable(POSTGRES_TABLE, sqlOn(this.#pool), placed);
  }

  async tryLock(records: InboxRecords): Promise<void> {
    const connection = await this.open();
    try {
      await connection.tx.query('BEGIN');
      await POSTGRES_TABLE.tryLock(sqlOn(connection.tx), (await this.table()).name, records);
    } finally {
      await connection
        .rollback()
        .then(connection.release.bind(connection), connection.destroy.bind(connection));
    }
  }

  within<T>(work: (sql: Sql) => Promise<T>): Promise<T> {
    return work(sqlOn(this.#pool));
  }

  get size(): number {
    return (this.#pool as Partial<Pool>).options?.max ?? Infinity;
  }

  get waiting(): number {
    return this.#pool.waitingCount;
  }
}

/** The statements of one message run in one transaction. */
function sqlOn(client: Pool | PoolClient): Script {
  return async (...statements) => cellsOf(await client.query(statements.join(';')));
}

class PostgresInboxConnection implements InboxConnection<PoolClient>, PooledConnection {
  readonly pooled = this;
  readonly needsRestore = false;
  server: string | null = null;
  readonly #pool: Pool;
  readonly #table: string;
  readonly #records: PostgresRecords;
  /** The effect's statements that have ended outside a transaction. */
  #outside = 0;
  #isShared = false;

  constructor(
    readonly tx: PoolClient,
    pool: Pool,
    table: string,
    records: PostgresRecords,
  ) {
    this.#pool = pool;
    this.#table = table;
    this.#records = records;
    // The pool has no error listener on a client that is checked out, and an unhandled error event ends the process.
    tx.on('error', ignore);
  }

  get driverConnection(): object {
    return this.tx;
  }

  async record(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    const { server, ...found } = await this.#records.insert(this.tx, records, also);
    this.server = server;
    if (found.existing.length === 0) return { ...found, related: [] };
    return { ...found, related: await selectRelated(sqlOn(this.tx), this.#table, records, found.existing) };
  }

  run(effect: (tx: PoolClient) => unknown): unknown {
    this.tx.on('drain', this.#count);
    return effect(this.tx);
  }

  async share(longest: number): Promise<Shared> {
    this.#isShared = true;
    return {
      limit: await limitShared(sqlOn(this.tx), longest),
      around: async (effect) => {
        await effect();
        // Waits for the status that follows the effect's last statement.
        if (isBusy(this.tx)) await this.tx.query('SELECT');
      },
    };
  }

  get hasEnded(): boolean {
    return this.#outside > 0;
  }

  unrecord(records: InboxRecords): Promise<void> {
    return deleteRecords(sqlOn(this.tx), this.#table, records);
  }

  /** Older versions of pg do not tell the status. */
  readonly #count = (): void => {
    if ((this.tx as Partial<PoolClient>).getTransactionStatus?.() === 'I') this.#outside += 1;
  };

  async commit(): Promise<void> {
    this.tx.off('drain', this.#count);
    try {
      // CLOSE fails if the effect has ended the transaction, and COMMIT is then not run.
      await this.tx.query(`${CLOSE_GUARD}; COMMIT`);
    } catch (error) {
      throw commitFailure(error);
    }
  }

  /** An effect that only sends ROLLBACK before it throws has committed nothing. Any further statement has. */
  async rollback(): Promise<boolean> {
    const hasGoneOn = this.#outside > 1;
    // Without the status, an earlier effect of a shared transaction may have ended it unseen.
    const mustAsk = this.#isShared && !('getTransactionStatus' in (this.tx as object));
    const isGone = mustAsk && (await this.tx.query(TRIP_GUARD).then(() => false, isGuardGone));
    await this.tx.query('ROLLBACK');
    return hasGoneOn || isGone;
  }

  async isReadOnly(): Promise<boolean> {
    return String(await sqlOn(this.tx)('SHOW transaction_read_only')) === 'on';
  }

  async askServer(): Promise<string | null> {
    const server = await selectServer(this.tx);
    knownServers.set(this.tx, server);
    return server;
  }

  askAddress(): Promise<string | null> {
    return serverAtAddress(this.#pool, this.tx);
  }

  restore(): Promise<void> {
    return Promise.resolve();
  }

  prune(pruning: Pruning): Promise<number> {
    return new Expiry(POSTGRES_TABLE, sqlOn(this.tx), this.#table, pruning).prune(pruning);
  }

  release(): void {
    this.#removeListeners();
    this.tx.release();
  }

  destroy(): void {
    this.#removeListeners();
    this.tx.release(true);
  }

  abandon(): Abandonment {
    cancelStatement(this.tx);
    try {
      this.destroy();
    } catch {
      // The effect has released the client itself. A throw from an abort listener would end the process.
    }
    return DISCONNECTED;
  }

  #removeListeners(): void {
    const { tx } = this;
    tx.off('drain', this.#count);
    // A broken client may emit its error until the next event loop iteration.
    setImmediate(() => tx.off('error', ignore));
  }
}

/**
 * A failover ends every connection, and an error event that nobody hears ends the process. The pool emits that of an idle connection.
 * A new one can get its error in the same packet as its login, before the caller of `connect` has resumed.
 */
const hearErrors = oncePerPool((pool: Pool) => {
  const onConnect = (client: PoolClient): void => {
    client.on('error', ignore);
    setImmediate(() => client.off('error', ignore));
  };
  pool.on('error', ignore).on('connect', onConnect);
  return () => void pool.off('error', ignore).off('connect', onConnect);
});
