import { isContention, mysqlErrorKind } from '@strandline/sql';
import type { Connection } from 'mysql2';
import type { Pool, PoolConnection } from 'mysql2/promise';
import {
  DISCONNECTED,
  ignore,
  without,
  type Abandonment,
  type Database,
  type Found,
  type InboxConnection,
  type PooledConnection,
  type InboxRecords,
  type Shared,
} from '../common/database.js';
import { commitError, InboxEndedError, rolledBackError } from '../common/errors.js';
import { Expiry } from '../common/expiry.js';
import type { Sql } from '../common/sql.js';
import { deleteMark, insertMark } from '../statements/mysql-marks.js';
import {
  deleteRecords,
  firstsOf,
  insertRecords,
  refuseMarked,
  selectExisting,
  withLead,
  type RecordSession,
} from '../statements/mysql-records.js';
import { fenceMysql } from './fence.js';
import { placeOnMysql } from './home.js';
import { MysqlSavepoint } from './mysql-savepoint.js';
import { driverOf, isReadOnly, send, sqlOn } from '../statements/mysql-send.js';
import { breakOff, kill, MysqlServers, serverAtAddress } from './mysql-servers.js';
import { lacks, MYSQL_TABLE } from '../statements/mysql-table.js';
import type { ValidOptions } from '../common/options.js';
import { InboxTable, type Pruning } from '../common/table.js';

export class MysqlDatabase implements Database<PoolConnection> {
  readonly needsSpare = false;
  readonly #pool: Pool;
  readonly fence = fenceMysql;
  readonly #options: ValidOptions;
  readonly #servers = new MysqlServers();
  /** Set once the table is known to exist. */
  #table: InboxTable | null = null;
  #mayMark = true;

  constructor(pool: Pool, options: ValidOptions) {
    this.#pool = pool;
    this.#options = options;
  }

  async table(): Promise<InboxTable> {
    return this.#table ?? this.#find();
  }

  async prepare(): Promise<void> {
    const table = await this.#find();
    const { sql, name } = table;
    await table.prepare(this.#options.create);
    this.#table = table;
    // An inbox has always worked without this privilege, apart from its pruning. Another failure says nothing about it.
    this.#mayMark = !(await lacks(sql, name, 'delete').catch(() => false));
  }

  async open(): Promise<InboxConnection<PoolConnection>> {
    const { name } = await this.table();
    return new MysqlInboxConnection(await this.#pool.getConnection(), name, this.#servers, this.#mayMark);
  }

  async #find(): Promise<InboxTable> {
    const { table } = this.#options;
    const placed = table.schema === null ? await placeOnMysql(this.#pool, table) : table;
    return new InboxTable(MYSQL_TABLE, sqlOn(this.#pool), placed);
  }

  async tryLock(records: InboxRecords): Promise<void> {
    const { name } = await this.table();
    const tx = await this.#pool.getConnection();
    try {
      await MYSQL_TABLE.tryLock(sqlOn(tx), name, records);
    } finally {
      // The pool's sessions may be without `autocommit`.
      await tx.query('ROLLBACK').then(tx.release.bind(tx), tx.destroy.bind(tx));
    }
  }

  async within<T>(work: (sql: Sql) => Promise<T>): Promise<T> {
    const tx = await this.#pool.getConnection();
    try {
      const result = await work(sqlOn(tx));
      // The pool's sessions may be without `autocommit`.
      await tx.query('COMMIT');
      tx.release();
      return result;
    } catch (error) {
      await tx.query('ROLLBACK').then(tx.release.bind(tx), tx.destroy.bind(tx));
      throw error;
    }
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
}

const NO_RECORDS: InboxRecords = { inbox: '', digests: [] };

class MysqlInboxConnection implements InboxConnection<PoolConnection>, PooledConnection {
  readonly pooled = this;
  needsRestore = false;
  server: string | null = null;
  /** The pool creates a new wrapper for each checkout, so this is the connection inside it. */
  readonly driverConnection: Connection;
  readonly #servers: MysqlServers;
  readonly #session: RecordSession;
  readonly #savepoint: MysqlSavepoint;
  readonly #mayMark: boolean;
  #inserted = NO_RECORDS;
  /** The records whose marks the transaction holds. */
  #marked: readonly string[] = NO_RECORDS.digests;

  constructor(
    readonly tx: PoolConnection,
    table: string,
    servers: MysqlServers,
    mayMark: boolean,
  ) {
    this.driverConnection = driverOf(tx);
    this.#servers = servers;
    this.#savepoint = new MysqlSavepoint(tx);
    this.#mayMark = mayMark;
    this.#session = {
      table,
      // A wrapper of its own, because the effect's is watched.
      sql: (text) => sqlOn(this.driverConnection.promise())(text),
      send: (text) => send(this.driverConnection, text),
      restart: 'ROLLBACK',
      now: MYSQL_TABLE.now,
      marksAtOnce: false,
    };
  }

  async record(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    this.server ??= await this.askServer();
    // Not START TRANSACTION: a deadlock ends that transaction, and if the effect catches the error and continues, each
    // further statement would commit by itself, without the record.
    if (!this.needsRestore)
      await send(this.driverConnection, 'SET @strandline_autocommit = @@autocommit, autocommit = 0');
    this.needsRestore = true;
    const found = await insertRecords(withLead(this.#session, records), records, also);
    this.#inserted = { inbox: records.inbox, digests: without(records.digests, found.existing) };
    this.#marked = NO_RECORDS.digests;
    this.#savepoint.begin(this.#mark);
    return found;
  }

  readonly #mark = (): string[] => {
    if (this.#mayMark) this.#marked = firstsOf(this.#inserted);
    return this.#marked.map((digest) => insertMark(this.#session.table, this.#inserted.inbox, digest));
  };

  run(effect: (tx: PoolConnection) => unknown): unknown {
    return effect(this.tx);
  }

  /** Without a mark, an effect that commits would leave the records of events that have not run. */
  share(): Promise<Shared | null> {
    this.#savepoint.isShared = true;
    const around = async (effect: () => Promise<void>): Promise<void> => {
      await effect();
      if (this.#savepoint.refusal !== null) throw this.#savepoint.refusal;
    };
    return Promise.resolve(this.#mayMark ? { around } : null);
  }

  async unrecord(records: InboxRecords): Promise<void> {
    await deleteRecords(this.#session, records);
    this.#inserted = { ...this.#inserted, digests: without(this.#inserted.digests, records.digests) };
  }

  async commit(): Promise<void> {
    const state = await this.#savepoint.release();
    if (state === 'ended' || (state === 'reported-open' && !(await this.#seesRecords()))) {
      await this.rollback();
      await refuseMarked(this.#session, this.#inserted);
      throw (await this.#seesRecords()) ? new InboxEndedError() : rolledBackError();
    }
    const { table, send: sendOwn } = this.#session;
    for (const digest of this.#marked) await sendOwn(deleteMark(table, this.#inserted.inbox, digest));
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

  /** If the effect has committed, the next attempt finds the mark. */
  async rollback(): Promise<boolean> {
    this.#savepoint.cancel();
    await this.#session.send('ROLLBACK');
    return false;
  }

  isReadOnly(): Promise<boolean> {
    return isReadOnly(this.#session.sql);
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

  prune(pruning: Pruning): Promise<number> {
    return new Expiry(MYSQL_TABLE, this.#session.sql, this.#session.table, pruning).prune(pruning);
  }

  async #seesRecords(): Promise<boolean> {
    return (await selectExisting(this.#session, this.#inserted)).length > 0;
  }

  release(): void {
    this.tx.release();
  }

  destroy(): void {
    this.#savepoint.cancel();
    this.tx.destroy();
  }

  abandon(): Abandonment {
    this.destroy();
    breakOff(this.driverConnection);
    if (this.server !== null) kill(this.driverConnection, this.server).catch(ignore);
    return DISCONNECTED;
  }
}
