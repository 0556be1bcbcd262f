import { warning, type Hazard, type Logger } from '@strandline/core';
import { within } from '@strandline/core/timing';
import type { Library } from './libraries/orm.js';
import { type Database, type InboxConnection, type InboxRecords } from '../common/database.js';
import { configError, InboxError, postgresJs3Error } from '../common/errors.js';
import type { Listen } from '../common/listeners.js';
import type { ValidOptions } from '../common/options.js';
import type { OrmAddress } from './address.js';
import { ChainTrial } from './chain-trial.js';
import { Confirmations } from './confirmations.js';
import { OrmConnection, type OrmParts } from './connection.js';
import { placeTable, type OrmDialect } from './dialect.js';
import { isInMysqlTransaction, ormMysql } from './mysql.js';
import { isInPostgresTransaction, ormPostgres, selectCommitted } from './postgres.js';
import { OrmTransactions } from './transactions.js';
import { recognize } from './libraries/recognize.js';
import type { Sql } from '../common/sql.js';
import type { InboxTable } from '../common/table.js';

/** The default of the drivers under the libraries that do not tell their own. */
const USUAL_POOL = 10;
/** Milliseconds for which the start waits for the trial of an adapter. */
const TRIAL_WAIT = 2_000;

/** The database behind an ORM's client. Which kind it is, only the server tells. */
export class OrmDatabase<Tx> implements Database<Tx> {
  /** The application's requests use the same pool, and so does the inbox beside its transactions. */
  readonly needsSpare = true;
  readonly listen: Listen | undefined;
  /** By their problem. Those of an adapter are known only after its first transaction. */
  readonly #hazards = new Map<string, Hazard>();
  #logged = 0;
  #isTried = false;
  readonly #library: Library<Tx>;
  readonly #options: ValidOptions;
  readonly #address: OrmAddress | null;
  readonly #transactions: OrmTransactions<Tx>;
  readonly #chainTrial: ChainTrial<Tx>;
  #parts: OrmParts<Tx> | null = null;

  constructor(library: Library<Tx>, options: ValidOptions, address: OrmAddress | null) {
    this.#library = library;
    this.#options = options;
    this.#address = address;
    this.#transactions = new OrmTransactions(library);
    this.#chainTrial = new ChainTrial(library, this.#transactions);
    this.listen = library.listen;
    this.#note(library.hazard);
    checkDriver(library.outside);
  }

  get hazards(): readonly Hazard[] {
    return [...this.#hazards.values()];
  }

  /**
   * The database may be away, or the client not yet initialized. The first event then repeats the trial.
   * @throws only `INBOX_DRIVER`
   */
  async start(request: { readonly log: Logger }): Promise<void> {
    if (this.#library.mayWriteAtCommit === true && !this.#isTried)
      await within(TRIAL_WAIT, this.#dialect()).catch((error: unknown) => {
        if (error instanceof InboxError && error.code === 'INBOX_DRIVER') throw error;
      });
    this.warn(request);
  }

  /** Called at the pipeline's start, and by each event, because a wrapper around the inbox hides the start from it. */
  readonly warn = ({ log }: { readonly log: Logger }): void => {
    if (this.#logged === this.#hazards.size) return;
    for (const hazard of this.hazards.slice(this.#logged))
      log.warn(warning('INBOX_CONFIG', hazard), hazard.problem);
    this.#logged = this.#hazards.size;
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

  async tryLock(records: InboxRecords): Promise<void> {
    const { dialect, name } = await this.table();
    const { sql, end } = await this.#transactions.begin();
    try {
      await dialect.tryLock(sql, name, records);
    } finally {
      await end('rollback');
    }
  }

  within<T>(work: (sql: Sql) => Promise<T>): Promise<T> {
    return this.#transactions.within(work);
  }

  /** While transactions wait, the pool is evidently no larger than the most that it has served. */
  get size(): number {
    const declared = this.#options.connections ?? this.#library.connections ?? USUAL_POOL;
    return this.waiting > 0 ? Math.min(declared, this.#transactions.peak) : declared;
  }

  get waiting(): number {
    return this.#transactions.waiting;
  }

  get mayChain(): boolean {
    return this.#parts !== null && this.#chainTrial.hasPassed(this.#parts.dialect);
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

  #note(hazard: Hazard | null | undefined): void {
    if (hazard) this.#hazards.set(hazard.problem, hazard);
  }

  /** Also tries the adapter. One whose statements miss its transaction would commit records without their effects. */
  #dialect(): Promise<OrmDialect> {
    return this.#transactions.within(async (sql, trial) => {
      checkDriver(trial.tx);
      const [[version = ''] = []] = await sql('SELECT version() AS version');
      if (version === '') throw configError("The adapter's runSql() did not return the rows of a SELECT.");
      const isPostgres = version.startsWith('PostgreSQL');
      if (!(await (isPostgres ? isInPostgresTransaction(sql) : isInMysqlTransaction(sql))))
        throw configError(
          "The adapter's runSql() does not run its statement in the transaction that it is given.",
        );
      const dialect = await (isPostgres
        ? ormPostgres(trial, this.#library)
        : ormMysql(trial, this.#library, this.#transactions));
      this.#note(dialect.hazard);
      this.#isTried = true;
      return dialect;
    });
  }
}

/** @throws `INBOX_DRIVER` */
function checkDriver(clientOrTx: unknown): void {
  const known = recognize(clientOrTx);
  try {
    if (known?.orm.isPostgresJs3?.(known.tx) !== true) return;
  } catch {
    // An adapter's proxy may refuse unknown members.
    return;
  }
  throw postgresJs3Error();
}
