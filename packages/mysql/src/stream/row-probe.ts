import { errnoOf, quoteName, quoteTable, type MysqlClient } from '@strandline/sql';
import type { ColumnType, TableFacts } from '../catalog/table.js';
import { isTransient } from '../connection/connect-errors.js';
import { queryBytes } from '../connection/connection.js';
import { idLiteral } from '../protocol/values.js';

const ER_LOCK_WAIT_TIMEOUT = 1205;
const ER_LOCK_NOWAIT = 3572;

/** Checks whether the transaction that inserted an outbox row has committed in InnoDB. */
export class RowProbe {
  readonly #sql: MysqlClient;
  readonly #select: string;
  readonly #idType: string;

  constructor(sql: MysqlClient, table: TableFacts, id: ColumnType) {
    this.#sql = sql;
    this.#select = `select /*+ set_var(lock_wait_timeout = 1) */ 1 from ${quoteTable(table)} where ${quoteName(id.name)} =`;
    this.#idType = id.type;
  }

  /**
   * A row that is not found is uncommitted, or has been deleted, perhaps by its own transaction. Only in the first case
   * is it locked. The plain read comes first so that the application's rows are not locked, even for an instant.
   */
  async isCommitted(id: string): Promise<boolean> {
    const query = `${this.#select} ${idLiteral(this.#idType)(id)} limit 1`;
    try {
      if ((await queryBytes(this.#sql, query)).length === 0) await this.#sql.run(`${query} for share nowait`);
      return true;
    } catch (error) {
      if (errnoOf(error) === ER_LOCK_NOWAIT) return false;
      if (errnoOf(error) !== ER_LOCK_WAIT_TIMEOUT && isTransient(error)) throw error;
      // The table is locked, renamed or unreadable. That must not hold back events that are already in the log.
      return true;
    }
  }
}
