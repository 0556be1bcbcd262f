import { setImmediate as nextTurn } from 'node:timers/promises';
import { errnoOf, isContention, MYSQL_INSTANCE } from '@strandline/sql';
import { ignore, transactionOver, without, type Found, type InboxRecords } from '../common/database.js';
import { errorKind, unwrapped } from '../common/driver-errors.js';
import { ormCommitError, rolledBackError } from '../common/errors.js';
import { deleteMark } from '../statements/mysql-marks.js';
import {
  deleteRecords,
  firstsOf,
  insertRecords,
  refuseMarked,
  withLead,
  type RecordSession,
} from '../statements/mysql-records.js';
import { isReadOnly, literal } from '../statements/mysql-send.js';
import type { FindConnection } from './libraries/mysql2.js';
import type { OrmSession } from './dialect.js';
import type { OrmTransaction } from './transactions.js';
import type { Sql } from '../common/sql.js';

const READ_ONLY_TRANSACTION = 1792;
const WRONG_VALUE = 1231;

/** Naming the server reads its status variables, which is slow. So the name is kept in a variable of the connection. */
const IDENTIFY = `SELECT CAST(@strandline_server AS CHAR) AS server, CONNECTION_ID() AS id, @@autocommit AS autocommit,
  CAST(UTC_TIMESTAMP(6) AS CHAR) AS began`;

/** The highest connection id that a server had given out by some time. MySQL does not tell when a connection was opened. */
interface NewestId {
  readonly id: number;
  /** On the monotonic clock. */
  readonly at: number;
}

/** What the sessions on one client share. */
export interface MysqlOrm {
  /** The server's name for `transaction_read_only`. */
  readonly readOnly: string;
  readonly newestIds: Map<string, NewestId>;
  /** As in `Library`. */
  readonly mayEndUnasked: boolean;
  readonly findConnection: FindConnection;
  readonly begin: () => Promise<OrmTransaction<unknown>>;
}

const ROLLBACK = 'ROLLBACK NO RELEASE';
const RESTART = 'ROLLBACK AND CHAIN NO RELEASE';
export const COMMIT_AND_CHAIN = 'COMMIT AND CHAIN NO RELEASE';
const CLOSE_AT_END = "SET @strandline_completion = @@completion_type, completion_type = 'RELEASE'";
const RESTORE_COMPLETION = 'completion_type = @strandline_completion, @strandline_completion = NULL';

/**
 * Two settings keep an effect from committing anything by itself once the transaction has ended under it. Neither affects the
 * open transaction. Without `autocommit`, statements after a caught deadlock form a new one, which is rolled back. With
 * `transaction_read_only`, writes after a COMMIT or ROLLBACK fail.
 *
 * The connection goes back to the application, so both must be restored before the ORM releases it. Restoring `autocommit`
 * commits, so that statement is the real commit, and the ORM's own finds nothing to do.
 *
 * An adapter can end the transaction without asking, as Prisma does after five seconds, and then accepts no statement that could
 * restore them. So it gets a third setting, `completion_type`, with which the server closes the connection at such a COMMIT or
 * ROLLBACK. That one is changed first and restored last.
 *
 * In a chain, the settings stay, because the next transaction inherits the access mode of the last one and not that of the session.
 * Each event then needs three statements: its records, the deletion of its mark, and the commit.
 */
export class MysqlSession implements OrmSession {
  server: string | null = null;
  /** The connection has kept the server's name since an earlier checkout. Both drivers have an option that resets it. */
  mayChain = false;
  protected readonly transaction: OrmTransaction<unknown>;
  protected readonly orm: MysqlOrm;
  #records: RecordSession;
  #inserted: InboxRecords = { inbox: '', digests: [] };
  /** The records after which the marks are named. */
  #marked: readonly string[] = [];
  #id = 0;
  /** The connection's own settings, while they are changed. */
  #own: { readonly autocommit: string; readonly readOnly: string } | null = null;
  #closesAtEnd = false;
  /** The server's time, and about the same moment on the monotonic clock. A chain asks only once, and ends if the answer was slow. */
  #clock: { readonly began: string; readonly at: number } | null = null;

  constructor(transaction: OrmTransaction<unknown>, table: string, orm: MysqlOrm) {
    this.transaction = transaction;
    this.orm = orm;
    this.#records = { table, sql: this.sql, send: this.sql, restart: RESTART, now: '', marksAtOnce: true };
  }

  /** After the end, some libraries would still send the statement, on a connection that the application may be using. */
  protected readonly sql: Sql = (text) =>
    this.transaction.hasEnded() ? Promise.reject(unwrapped(transactionOver())) : this.send(text);

  protected send(text: string): Promise<string[][]> {
    return this.transaction.sql(text);
  }

  /** False after the commit or rollback, and outside a chain if all events were recorded before. */
  protected get isGuarding(): boolean {
    return this.#own !== null;
  }

  async record(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    if (this.#clock !== null) {
      const { began, at } = this.#clock;
      const elapsed = Math.ceil((performance.now() - at) * 1_000);
      return this.#record(`${literal(began)} + INTERVAL ${String(elapsed)} MICROSECOND`, records, also);
    }
    this.#closesAtEnd = this.orm.mayEndUnasked;
    if (this.#closesAtEnd) await this.sql(CLOSE_AT_END);
    const askedAt = performance.now();
    const { columns, wasKnown } = await identify(this.sql, this.orm);
    const [server, id, autocommit = '1', began = '', readOnly = '0'] = columns;
    this.mayChain = wasKnown;
    this.#clock = { began, at: (askedAt + performance.now()) / 2 };
    this.server = server ?? null;
    this.#id = Number(id);
    const found = await this.#record(literal(began), records, also);
    if (this.#inserted.digests.length === 0) return found;
    this.#own = { autocommit, readOnly };
    await this.sql(`SET ${this.orm.readOnly} = 1, autocommit = 0`);
    return found;
  }

  async #record(now: string, records: InboxRecords, also?: InboxRecords): Promise<Found> {
    this.#records = withLead({ ...this.#records, now }, records);
    const found = await this.insert(records, also);
    this.#inserted = { inbox: records.inbox, digests: without(records.digests, found.existing) };
    this.#marked = firstsOf(this.#inserted);
    return found;
  }

  async unrecord(records: InboxRecords): Promise<void> {
    await deleteRecords(this.#records, records);
    this.#inserted = { ...this.#inserted, digests: without(this.#inserted.digests, records.digests) };
  }

  protected insert(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    return insertRecords(this.#records, records, also);
  }

  async isNewerThan(time: number): Promise<boolean> {
    const newest = this.orm.newestIds.get(this.server ?? '');
    if (newest !== undefined && newest.at >= time) return this.#id > newest.id;
    const id = Number(await this.sql('SELECT MAX(ID) AS id FROM information_schema.PROCESSLIST'));
    this.orm.newestIds.set(this.server ?? '', { id, at: performance.now() });
    return false;
  }

  async beforeCommit(): Promise<void> {
    if (this.isGuarding) await this.#commit(() => this.deleteMarks(), this.#lastSettings);
    else if (this.#closesAtEnd) await this.sql(`SET ${RESTORE_COMPLETION}`);
    this.#closesAtEnd = false;
  }

  async chain(): Promise<OrmSession> {
    const { table, now } = this.#records;
    let isIntact = true;
    try {
      // The mark is missing if the server has rolled back. The deletion fails as read-only if the effect has committed.
      for (const digest of this.#marked)
        isIntact &&=
          (await this.transaction.count(
            `${deleteMark(table, this.#inserted.inbox, digest)} AND recorded_at = ${now}`,
          )) === 1;
      if (isIntact) await this.sql(COMMIT_AND_CHAIN);
    } catch (error) {
      if (errnoOf(error) !== READ_ONLY_TRANSACTION) throw this.commitFailure(error);
      isIntact = false;
    }
    if (!isIntact) return this.#refuseEnded();
    const next = new MysqlSession(this.transaction, table, this.orm);
    [next.server, next.#id, next.#clock, next.#own] = [this.server, this.#id, this.#clock, this.#own];
    next.mayChain = true;
    this.#own = null;
    return next;
  }

  /** Leaves `completion_type` to `beforeCommit`. */
  protected commitWithMarks(): Promise<void> {
    return this.#commit(() => this.sql(`DELETE FROM ${this.#records.table} WHERE inbox = '' LIMIT 0`), '');
  }

  /**
   * @param write fails as read-only if the effect has committed
   * @param settings further assignments, each after a comma
   */
  async #commit(write: () => Promise<unknown>, settings: string): Promise<void> {
    if (this.#own === null) return;
    const { autocommit, readOnly } = this.#own;
    try {
      await write();
      // If the record is gone, the value is invalid, and the statement fails without committing.
      await this.sql(`SET ${this.orm.readOnly} = ${readOnly},
        autocommit = COALESCE((SELECT ${autocommit} ${this.#fromRecord}), 2)${settings}`);
      this.#own = null;
    } catch (error) {
      if (errnoOf(error) !== WRONG_VALUE && errnoOf(error) !== READ_ONLY_TRANSACTION)
        throw this.commitFailure(error);
      await this.#refuseEnded();
    }
  }

  /** The transaction has ended under the effect. */
  async #refuseEnded(): Promise<never> {
    await this.sql(ROLLBACK);
    await this.refuseMarked(this.sql);
    throw rolledBackError();
  }

  /** Empty at the end of a chain. */
  get #fromRecord(): string {
    const { table, now } = this.#records;
    const { inbox, digests } = this.#inserted;
    if (digests.length === 0) return '';
    return `FROM ${table} WHERE inbox = ${literal(inbox)} AND event = x'${digests[0] ?? ''}' AND recorded_at = ${now}`;
  }

  get #lastSettings(): string {
    return this.#closesAtEnd ? `, ${RESTORE_COMPLETION}` : '';
  }

  protected async deleteMarks(): Promise<void> {
    for (const digest of this.#marked)
      await this.sql(deleteMark(this.#records.table, this.#inserted.inbox, digest));
  }

  /** @throws `INBOX_ENDED` if `sql` sees the records of this session with their mark */
  protected refuseMarked(sql: Sql, cause?: unknown): Promise<void> {
    return refuseMarked({ ...this.#records, sql }, this.#inserted, cause);
  }

  commitFailure(error: unknown): unknown {
    const cause = unwrapped(error);
    // The server has certainly refused these commits. A cluster reports a failed certification as a deadlock.
    const kind = errorKind(cause);
    return isContention(kind) || kind === 'read-only' || kind === 'privilege' ? cause : ormCommitError(cause);
  }

  /**
   * Part of a failed effect may go on, as in `Promise.all`. So the settings are restored in steps, between which no write is
   * possible, and the last leaves a read-only transaction to the ORM. If the effect has committed, the next attempt finds the mark.
   */
  async beforeRollback(): Promise<boolean> {
    if (this.#own !== null) {
      const steps = [
        ROLLBACK,
        `SET autocommit = ${this.#own.autocommit}`,
        RESTART,
        `SET ${this.orm.readOnly} = ${this.#own.readOnly}${this.#lastSettings}`,
      ];
      for (const statement of steps) {
        // Prisma silently skips a statement behind a failed one of the same tick, and a user's adapter does not repeat it.
        if (this.#closesAtEnd) await nextTurn();
        await this.sql(statement);
      }
    } else if (this.#closesAtEnd) await this.sql(`SET ${RESTORE_COMPLETION}`);
    this.#own = null;
    this.#closesAtEnd = false;
    return false;
  }

  isReadOnly(): Promise<boolean> {
    return isReadOnly(this.sql);
  }

  async disarm(): Promise<void> {
    await this.sql(ROLLBACK);
    // The MariaDB driver sends a ROLLBACK only within a transaction, and without one the connection would stay open.
    if (this.#closesAtEnd) await this.sql(RESTART);
  }

  async disconnect(): Promise<void> {
    await this.sql('KILL CONNECTION CONNECTION_ID()').catch(ignore);
  }

  /** The connection's id may be somebody else's on another server. */
  async interrupt(other: Sql, what: 'statement' | 'connection'): Promise<void> {
    const [server] = (await identify(other, this.orm)).columns;
    if (server === this.server)
      await other(`KILL ${what === 'statement' ? 'QUERY' : 'CONNECTION'} ${String(this.#id)}`);
  }
}

/** `columns` are those of `IDENTIFY`, and whether the session is read-only. */
async function identify(
  sql: Sql,
  { readOnly }: MysqlOrm,
): Promise<{ readonly columns: readonly string[]; readonly wasKnown: boolean }> {
  const query = `${IDENTIFY}, @@${readOnly} + 0 AS refuses`;
  const [known = []] = await sql(query);
  if (known[0] !== '') return { columns: known, wasKnown: true };
  await sql(`SET @strandline_server = ${MYSQL_INSTANCE}`);
  return { columns: (await sql(query))[0] ?? [], wasKnown: false };
}
