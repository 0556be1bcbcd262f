import { EventEmitter } from 'node:events';
import { codeOf, postgresErrorKind, quoteTable } from '@strandline/sql';
import type { Pool, PoolClient } from 'pg';
import {
  errorField,
  ignore,
  type Database,
  type Found,
  type Pruning,
  type Records,
  type InboxConnection,
} from './database.js';
import type { InboxFacts } from './diagnose.js';
import { commitError, InboxEndedError, rolledBackError } from './errors.js';
import type { ValidOptions } from './options.js';
import { PostgresRecords } from './postgres-records.js';
import { cancelStatement, selectServer, serverAtAddress } from './postgres-servers.js';
import { inspectPostgres, postgresDdl, preparePostgres } from './postgres-table.js';

const IN_FAILED_TRANSACTION = '25P02';
/** RELEASE ran outside a transaction, or in a transaction other than the savepoint's. */
const NO_TRANSACTION = new Set(['25P01', '3B001']);

export class PostgresDatabase implements Database<PoolClient> {
  readonly #pool: Pool;
  readonly #options: ValidOptions;
  readonly #table: string;
  readonly #records: PostgresRecords;

  constructor(pool: Pool, options: ValidOptions) {
    this.#pool = pool;
    // A wrapper around a pool may have no events.
    if (pool instanceof EventEmitter && !pool.listeners('error').includes(ignore)) hearErrors(pool);
    this.#options = options;
    this.#table = quoteTable(options.table);
    this.#records = new PostgresRecords(this.#table, options.detectFailover);
  }

  prepare(): Promise<void> {
    return preparePostgres(this.#pool, this.#options);
  }

  async open(): Promise<InboxConnection<PoolClient>> {
    return new PostgresInboxConnection(await this.#pool.connect(), this.#pool, this.#table, this.#records);
  }

  get size(): number {
    return (this.#pool as Partial<Pool>).options?.max ?? Infinity;
  }

  get waiting(): number {
    return this.#pool.waitingCount;
  }

  async inspect(): Promise<InboxFacts> {
    const { table, create } = this.#options;
    const state = await inspectPostgres(this.#pool, table);
    return { table: quoteTable(table), ddl: postgresDdl(table), create, state };
  }
}

class PostgresInboxConnection implements InboxConnection<PoolClient> {
  readonly needsRestore = false;
  server: string | null = null;
  readonly #pool: Pool;
  readonly #table: string;
  readonly #records: PostgresRecords;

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

  async record(records: Records, also?: Records): Promise<Found> {
    const { existing, server } = await this.#records.insert(this.tx, records, also);
    this.server = server;
    const isOpen = records.hasOrigins === true && existing.length > 0;
    return { existing, related: isOpen ? await this.#records.related(this.tx, records, existing) : [] };
  }

  async commit(): Promise<void> {
    try {
      // RELEASE fails if the effect has ended the transaction, and COMMIT is then not run.
      await this.tx.query('RELEASE SAVEPOINT strandline_inbox; COMMIT');
    } catch (error) {
      const code = codeOf(error);
      if (errorField(error, 'severity') === undefined) throw commitError(error);
      if (code === IN_FAILED_TRANSACTION) throw rolledBackError(error);
      if (NO_TRANSACTION.has(code)) throw new InboxEndedError(error);
      // After these, the commit may have happened. Other errors, such as a deferred constraint's, are a refusal.
      const kind = postgresErrorKind(error);
      throw kind === 'unreachable' || kind === 'server-failure' ? commitError(error) : error;
    }
  }

  async rollback(): Promise<void> {
    await this.tx.query('ROLLBACK');
  }

  async isReadOnly(): Promise<boolean> {
    const { rows } = await this.tx.query<{ transaction_read_only: string }>('SHOW transaction_read_only');
    return rows[0]?.transaction_read_only === 'on';
  }

  askServer(): Promise<string | null> {
    return selectServer(this.tx);
  }

  askAddress(): Promise<string | null> {
    return serverAtAddress(this.#pool, this.tx);
  }

  restore(): Promise<void> {
    return Promise.resolve();
  }

  async prune({ inbox, settledBefore, keep, limit }: Pruning): Promise<number> {
    const { rowCount } = await this.tx.query(
      `DELETE FROM ${this.#table} USING (
        SELECT event FROM ${this.#table}
          WHERE inbox = $1
            AND recorded_at < least($2::timestamptz, statement_timestamp()) - $3::float8 * interval '1 millisecond'
          ORDER BY recorded_at LIMIT $4 FOR UPDATE SKIP LOCKED
        ) AS old
        WHERE inbox = $1 AND ${this.#table}.event = old.event`,
      [inbox, settledBefore, keep, limit],
    );
    return rowCount ?? 0;
  }

  release(): void {
    this.#removeErrorListener();
    this.tx.release();
  }

  destroy(): void {
    this.#removeErrorListener();
    this.tx.release(true);
  }

  abandon(): void {
    cancelStatement(this.tx);
    try {
      this.destroy();
    } catch {
      // The effect has released the client itself. A throw from an abort listener would end the process.
    }
  }

  /** Waits for the next event loop iteration, because a broken client may emit its error until then. */
  #removeErrorListener(): void {
    const { tx } = this;
    setImmediate(() => tx.off('error', ignore));
  }
}

/**
 * A failover ends every connection, and an error event that nobody hears ends the process. The pool emits that of an idle connection.
 * A new one can get its error in the same packet as its login, before the caller of `connect` has resumed.
 */
function hearErrors(pool: Pool): void {
  pool.on('error', ignore);
  pool.on('connect', (client) => {
    client.on('error', ignore);
    setImmediate(() => client.off('error', ignore));
  });
}
