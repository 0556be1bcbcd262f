import { backquoteTable, isContention, mysqlErrorKind } from '@strandline/sql';
import type { Connection } from 'mysql2';
import type { Pool, PoolConnection, ResultSetHeader, RowDataPacket } from 'mysql2/promise';
import {
  ignore,
  without,
  type Database,
  type Found,
  type Pruning,
  type Records,
  type InboxConnection,
} from './database.js';
import type { InboxFacts } from './diagnose.js';
import { commitError, InboxEndedError, rolledBackError } from './errors.js';
import { insertRecords, selectExisting } from './mysql-records.js';
import { MysqlSavepoint, type DriverAccess } from './mysql-savepoint.js';
import { driverOf, send } from './mysql-send.js';
import { breakOff, kill, MysqlServers, serverAtAddress } from './mysql-servers.js';
import { inspectMysql, mysqlDdl, prepareMysql } from './mysql-table.js';
import type { ValidOptions } from './options.js';

export class MysqlDatabase implements Database<PoolConnection> {
  readonly #pool: Pool;
  readonly #options: ValidOptions;
  readonly #servers = new MysqlServers();
  readonly #access: DriverAccess = { isExposed: false };

  constructor(pool: Pool, options: ValidOptions) {
    this.#pool = pool;
    this.#options = options;
  }

  prepare(): Promise<void> {
    return prepareMysql(this.#pool, this.#options);
  }

  async open(): Promise<InboxConnection<PoolConnection>> {
    return new MysqlInboxConnection(
      await this.#pool.getConnection(),
      backquoteTable(this.#options.table),
      this.#servers,
      this.#access,
    );
  }

  get size(): number {
    const { connectionLimit = 0 } = (this.#pool.pool as Partial<Pool['pool']>).config ?? {};
    return connectionLimit > 0 ? connectionLimit : Infinity;
  }

  get waiting(): number {
    // mysql2 has no public count.
    const { _connectionQueue: queue } = this.#pool.pool as { _connectionQueue?: { length?: number } };
    return queue?.length ?? Infinity;
  }

  async inspect(): Promise<InboxFacts> {
    const { table, create } = this.#options;
    const state = await inspectMysql(this.#pool, table);
    return { table: backquoteTable(table), ddl: mysqlDdl(table), create, state };
  }
}

const NO_RECORDS: Records = { inbox: '', digests: [] };

class MysqlInboxConnection implements InboxConnection<PoolConnection> {
  needsRestore = false;
  server: string | null = null;
  /** The pool creates a new wrapper for each checkout, so this is the connection inside it. */
  readonly driverConnection: Connection;
  readonly #servers: MysqlServers;
  readonly #table: string;
  readonly #savepoint: MysqlSavepoint;
  #inserted = NO_RECORDS;

  constructor(
    readonly tx: PoolConnection,
    table: string,
    servers: MysqlServers,
    access: DriverAccess,
  ) {
    this.driverConnection = driverOf(tx);
    this.#servers = servers;
    this.#table = table;
    this.#savepoint = new MysqlSavepoint(tx, access);
  }

  async record(records: Records, also?: Records): Promise<Found> {
    this.server ??= await this.askServer();
    // Not START TRANSACTION: a deadlock ends that transaction, and if the effect catches the error and continues, each
    // further statement would commit by itself, without the record.
    if (!this.needsRestore)
      await send(this.driverConnection, 'SET @strandline_autocommit = @@autocommit, autocommit = 0');
    this.needsRestore = true;
    const found = await insertRecords(this.tx, this.#table, records, also);
    this.#savepoint.begin();
    this.#inserted = { inbox: records.inbox, digests: without(records.digests, found.existing) };
    return found;
  }

  async commit(): Promise<void> {
    const state = await this.#savepoint.release();
    if (state === 'ended' || (state === 'reported-open' && !(await this.#seesRecords()))) {
      await this.rollback();
      throw (await this.#seesRecords()) ? new InboxEndedError() : rolledBackError();
    }
    // The connection outlives the transaction.
    this.#inserted = NO_RECORDS;
    try {
      await send(this.driverConnection, 'COMMIT');
    } catch (error) {
      // The server has certainly refused these commits. A cluster reports a failed certification as a deadlock.
      const kind = mysqlErrorKind(error);
      throw isContention(kind) || kind === 'read-only' ? error : commitError(error);
    }
  }

  async rollback(): Promise<void> {
    this.#savepoint.cancel();
    await this.tx.query('ROLLBACK');
  }

  async isReadOnly(): Promise<boolean> {
    const [rows] = await this.tx.query<RowDataPacket[][]>({
      sql: "SHOW VARIABLES WHERE variable_name IN ('read_only', 'innodb_read_only', 'transaction_read_only', 'tx_read_only')",
      rowsAsArray: true,
    });
    return rows.map(String).some((row) => !row.endsWith(',OFF'));
  }

  askServer(): Promise<string | null> {
    return this.#servers.of(this.tx);
  }

  askAddress(): Promise<string | null> {
    return serverAtAddress(this.driverConnection);
  }

  async restore(): Promise<void> {
    if (!this.needsRestore) return;
    await send(
      this.driverConnection,
      'SET autocommit = @strandline_autocommit, @strandline_autocommit = NULL',
    );
  }

  async prune({ inbox, settledBefore, keep, limit }: Pruning): Promise<number> {
    const [{ affectedRows }] = await this.tx.query<ResultSetHeader>({
      sql: `DELETE FROM ${this.#table} WHERE inbox = ?
        AND recorded_at < LEAST(CAST(? AS DATETIME(6)), UTC_TIMESTAMP(6)) - INTERVAL ? MICROSECOND
        ORDER BY recorded_at LIMIT ?`,
      values: [inbox, settledBefore.replace('T', ' ').replace('Z', ''), keep * 1_000, limit],
    });
    return affectedRows;
  }

  async #seesRecords(): Promise<boolean> {
    return (await selectExisting(this.tx, this.#table, this.#inserted)).length > 0;
  }

  release(): void {
    this.tx.release();
  }

  destroy(): void {
    this.#savepoint.cancel();
    this.tx.destroy();
  }

  abandon(): void {
    this.destroy();
    breakOff(this.driverConnection);
    if (this.server !== null) kill(this.driverConnection, this.server).catch(ignore);
  }
}
