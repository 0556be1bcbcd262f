import { backquoteTable, errnoOf, isContention, MYSQL_INSTANCE, ownDatabaseOf } from '@strandline/sql';
import { ignore, without, type Found, type Records } from './database.js';
import { PRIVILEGES } from './diagnose.js';
import { errorKind, unwrapped } from './driver-errors.js';
import { commitError, rolledBackError } from './errors.js';
import { deleteMark } from './mysql-marks.js';
import { firstsOf, insertRecords, refuseMarked, type RecordSession } from './mysql-records.js';
import { literal } from './mysql-send.js';
import { isReadOnly } from './mysql-servers.js';
import { MYSQL_TABLE } from './mysql-table.js';
import type { OrmDialect, OrmSession } from './orm-dialect.js';
import type { Sql } from './sql.js';

const IN_TRANSACTION = 1568;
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

export async function ormMysql(ask: Sql): Promise<OrmDialect> {
  // MariaDB has the standard name from 11.1.
  const hasName = (await ask("SHOW VARIABLES LIKE 'transaction_read_only'")).length > 0;
  const newestIds = new Map<string, NewestId>();
  return {
    kind: 'mysql',
    table: MYSQL_TABLE,

    isInTransaction: (sql) =>
      sql('SET TRANSACTION READ WRITE').then(
        () => false,
        (error: unknown) => {
          if (errnoOf(error) === IN_TRANSACTION) return true;
          throw error;
        },
      ),

    async schemas(sql, { schema, name }) {
      const [[database = '', login = ''] = []] = await sql(
        'SELECT DATABASE() AS db, CURRENT_USER() AS login',
      );
      const target = schema ?? ownDatabaseOf(database);
      const exists = async (where: string): Promise<boolean> =>
        (await sql(`SELECT 1 AS found FROM information_schema.${where}`)).length > 0;
      const hasTable = (within: string): Promise<boolean> =>
        exists(`TABLES WHERE TABLE_SCHEMA = ${literal(within)} AND TABLE_NAME = ${literal(name)}`);
      const at = login.lastIndexOf('@');
      return {
        visible: (await hasTable(database)) ? database : null,
        target,
        targetExists: await exists(`SCHEMATA WHERE SCHEMA_NAME = ${literal(target)}`),
        targetHasTable: await hasTable(target),
        user: `'${login.slice(0, at)}'@'${login.slice(at + 1)}'`,
      };
    },

    grants: (table, user) => [
      `GRANT ${PRIVILEGES.join(', ').toUpperCase()} ON ${backquoteTable(table)} TO ${user}`,
    ],

    move: (from, to) => `RENAME TABLE ${backquoteTable(from)} TO ${backquoteTable(to)}`,

    session: (sql, table) =>
      new MysqlSession(sql, table, hasName ? 'transaction_read_only' : 'tx_read_only', newestIds),
  };
}

/**
 * Two settings keep an effect from committing anything by itself once the transaction has ended under it. Neither affects the
 * open transaction. Without `autocommit`, statements after a caught deadlock form a new one, which is rolled back. With
 * `transaction_read_only`, writes after a COMMIT or ROLLBACK fail.
 *
 * The connection goes back to the application, so both must be restored before the ORM releases it. Restoring `autocommit`
 * commits, so that statement is the real commit, and the ORM's own finds nothing to do.
 */
class MysqlSession implements OrmSession {
  server: string | null = null;
  readonly #sql: Sql;
  readonly #readOnly: string;
  readonly #newestIds: Map<string, NewestId>;
  #records: RecordSession;
  #inserted: Records = { inbox: '', digests: [] };
  #id = 0;
  /** The connection's own `autocommit`, while it is changed. */
  #autocommit: string | null = null;

  /** @param readOnly the server's name for that setting */
  constructor(sql: Sql, table: string, readOnly: string, newestIds: Map<string, NewestId>) {
    this.#sql = sql;
    this.#readOnly = readOnly;
    this.#newestIds = newestIds;
    this.#records = { table, sql, send: sql, restart: 'ROLLBACK AND CHAIN', now: '', marksAtOnce: true };
  }

  async record(records: Records, also?: Records): Promise<Found> {
    const [server, id, autocommit = '1', began = ''] = await identify(this.#sql);
    this.server = server ?? null;
    this.#id = Number(id);
    this.#records = { ...this.#records, now: literal(began) };
    const found = await insertRecords(this.#records, records, also);
    this.#inserted = { inbox: records.inbox, digests: without(records.digests, found.existing) };
    if (this.#inserted.digests.length === 0) return found;
    this.#autocommit = autocommit;
    await this.#sql(`SET ${this.#readOnly} = 1, autocommit = 0`);
    return found;
  }

  async isNewerThan(time: number): Promise<boolean> {
    const newest = this.#newestIds.get(this.server ?? '');
    if (newest !== undefined && newest.at >= time) return this.#id > newest.id;
    const id = Number(await this.#sql('SELECT MAX(ID) AS id FROM information_schema.PROCESSLIST'));
    this.#newestIds.set(this.server ?? '', { id, at: performance.now() });
    return false;
  }

  async beforeCommit(): Promise<void> {
    if (this.#autocommit === null) return;
    const { table, now } = this.#records;
    const { inbox, digests } = this.#inserted;
    try {
      for (const digest of firstsOf(this.#inserted)) await this.#sql(deleteMark(table, inbox, digest));
      // If the record is gone, the value is invalid, and the statement fails without committing.
      await this.#sql(`SET ${this.#readOnly} = 0, autocommit = COALESCE((SELECT ${this.#autocommit} FROM ${table}
        WHERE inbox = ${literal(inbox)} AND event = x'${digests[0] ?? ''}' AND recorded_at = ${now}), 2)`);
      this.#autocommit = null;
    } catch (error) {
      if (errnoOf(error) !== WRONG_VALUE && errnoOf(error) !== READ_ONLY_TRANSACTION)
        throw this.commitFailure(error);
      await this.#sql('ROLLBACK');
      await refuseMarked(this.#records, this.#inserted);
      throw rolledBackError();
    }
  }

  commitFailure(error: unknown): unknown {
    const cause = unwrapped(error);
    // The server has certainly refused these commits. A cluster reports a failed certification as a deadlock.
    const kind = errorKind(cause);
    return isContention(kind) || kind === 'read-only' || kind === 'privilege' ? cause : commitError(cause);
  }

  /**
   * Part of a failed effect may go on, as in `Promise.all`. So the settings are restored in steps, between which no write is
   * possible, and the last leaves a read-only transaction to the ORM. If the effect has committed, the next attempt finds the mark.
   */
  async beforeRollback(): Promise<boolean> {
    if (this.#autocommit === null) return false;
    const steps = [
      'ROLLBACK',
      `SET autocommit = ${this.#autocommit}`,
      'ROLLBACK AND CHAIN',
      `SET ${this.#readOnly} = 0`,
    ];
    for (const statement of steps) await this.#sql(statement);
    this.#autocommit = null;
    return false;
  }

  isReadOnly(): Promise<boolean> {
    return isReadOnly(this.#sql);
  }

  async disarm(): Promise<void> {
    await this.#sql('ROLLBACK');
  }

  async disconnect(): Promise<void> {
    await this.#sql('KILL CONNECTION CONNECTION_ID()').catch(ignore);
  }

  /** The connection's id may be somebody else's on another server. */
  async interrupt(other: Sql, what: 'statement' | 'connection'): Promise<void> {
    const [server] = await identify(other);
    if (server === this.server)
      await other(`KILL ${what === 'statement' ? 'QUERY' : 'CONNECTION'} ${String(this.#id)}`);
  }
}

/** @returns the columns of `IDENTIFY` */
async function identify(sql: Sql): Promise<readonly string[]> {
  const [known = []] = await sql(IDENTIFY);
  if (known[0] !== '') return known;
  await sql(`SET @strandline_server = ${MYSQL_INSTANCE}`);
  return (await sql(IDENTIFY))[0] ?? [];
}
