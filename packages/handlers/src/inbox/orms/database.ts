import { warning, type Hazard, type Logger } from '@strandline/core';
import type { Library } from './libraries/adapter.js';
import type { Database, InboxConnection, Records } from '../common/database.js';
import { configError } from '../common/errors.js';
import type { ValidOptions } from '../common/options.js';
import type { OrmAddress } from './address.js';
import { Confirmations } from './confirmations.js';
import { OrmConnection, type OrmParts } from './connection.js';
import { placeTable, type OrmDialect } from './dialect.js';
import { isInMysqlTransaction, ormMysql } from './mysql.js';
import { isInPostgresTransaction, ORM_POSTGRES, selectCommitted } from './postgres.js';
import { OrmTransactions } from './transactions.js';
import { POSTGRES_JS_3, usesPostgresJs3 } from './libraries/postgres-js.js';
import type { InboxTable } from '../common/table.js';

/** The default of the drivers under the libraries that do not tell their own. */
const USUAL_POOL = 10;

/** The database behind an ORM's client. Which kind it is, only the server tells. */
export class OrmDatabase<Tx> implements Database<Tx> {
  /** The application's requests use the same pool, and so does the inbox beside its transactions. */
  readonly needsSpare = true;
  /** Of an adapter, this is known only after its first transaction. */
  usesPostgresJs3 = false;
  /** Those that have not been logged yet. */
  readonly #warnings = new Set<Hazard>();
  readonly #library: Library<Tx>;
  readonly #options: ValidOptions;
  readonly #address: OrmAddress | null;
  readonly #transactions: OrmTransactions<Tx>;
  #parts: OrmParts<Tx> | null = null;

  constructor(library: Library<Tx>, options: ValidOptions, address: OrmAddress | null) {
    this.#library = library;
    this.#options = options;
    this.#address = address;
    this.#transactions = new OrmTransactions(library);
    this.#checkDriver(library.outside);
  }

  /** Called at the pipeline's start, and by each event, because a wrapper around the inbox hides the start from it. */
  readonly warn = ({ log }: { readonly log: Logger }): void => {
    if (this.#warnings.size === 0) return;
    for (const hazard of this.#warnings) log.warn(warning('INBOX_CONFIG', hazard), hazard.problem);
    this.#warnings.clear();
  };

  async table(): Promise<InboxTable> {
    return (this.#parts ?? (await this.#explore())).table;
  }

  async prepare(): Promise<void> {
    const parts = await this.#explore();
    await parts.table.prepare(this.#options.create);
    this.#parts = parts;
  }

  async open(): Promise<InboxConnection<Tx>> {
    return new OrmConnection(this.#parts ?? (await this.#explore()));
  }

  async tryLock(records: Records): Promise<void> {
    const { dialect, name } = await this.table();
    const { sql, end } = await this.#transactions.begin();
    try {
      await dialect.tryLock(sql, name, records);
    } finally {
      await end('rollback');
    }
  }

  /** While transactions wait, the pool is evidently no larger than the most that it has served. */
  get size(): number {
    const declared = this.#options.connections ?? this.#library.connections ?? USUAL_POOL;
    return this.waiting > 0 ? Math.min(declared, this.#transactions.peak) : declared;
  }

  get waiting(): number {
    return this.#transactions.waiting;
  }

  async #explore(): Promise<OrmParts<Tx>> {
    const transactions = this.#transactions;
    const dialect = await this.#dialect();
    const table = await placeTable(dialect, transactions.script, this.#options.table);
    // On MySQL, the check and the commit are one statement.
    const confirmations =
      dialect.kind === 'postgres'
        ? new Confirmations((records) => selectCommitted(transactions.query, table.name, records))
        : null;
    if (dialect.warning !== undefined) this.#warnings.add(dialect.warning);
    return {
      library: this.#library,
      transactions,
      dialect,
      table,
      address: this.#address,
      confirmations,
      warn: this.warn,
    };
  }

  #checkDriver(clientOrTx: unknown): void {
    if (this.usesPostgresJs3 || !usesPostgresJs3(clientOrTx)) return;
    this.usesPostgresJs3 = true;
    this.#warnings.add(POSTGRES_JS_3);
  }

  /** Also tries the adapter. One whose statements miss its transaction would commit records without their effects. */
  #dialect(): Promise<OrmDialect> {
    return this.#transactions.within(async (sql, trial) => {
      this.#checkDriver(trial.tx);
      const [[version = ''] = []] = await sql('SELECT version() AS version');
      if (version === '') throw configError("The adapter's runSql() did not return the rows of a SELECT.");
      const isPostgres = version.startsWith('PostgreSQL');
      if (await (isPostgres ? isInPostgresTransaction(sql) : isInMysqlTransaction(sql)))
        return isPostgres ? ORM_POSTGRES : ormMysql(trial, this.#library, () => this.#transactions.begin());
      throw configError(
        "The adapter's runSql() does not run its statement in the transaction that it is given.",
      );
    });
  }
}
