import { advise, givingUp } from '@strandline/core';
import { backquoteTable, mysqlErrorKind, mysqlLiteral, quoteTable, type MysqlClient } from '@strandline/sql';
import { findStartTables, type StartTables } from '../catalog/own-database.js';
import type { QualifiedName } from '../catalog/sql-tokens.js';
import { MysqlSourceError } from '../config/errors.js';
import { afterLostOffset, setOffset } from '../config/remedies.js';
import { isTransient } from '../connection/connect-errors.js';
import { queryRows } from '../connection/connection.js';

/**
 * A row on the outbox's server which records that a pipeline has started. The server does not track binlog readers, so
 * only this row distinguishes a first start from a lost offset. It is replicated with the outbox.
 */
export class StartRecord {
  readonly #sql: MysqlClient;
  readonly #table: StartTables['target'];
  readonly #existing: StartTables['existing'];
  readonly #pipeline: string;
  readonly #outbox: QualifiedName;

  private constructor(
    sql: MysqlClient,
    { existing, target }: StartTables,
    outbox: QualifiedName,
    pipeline: string,
  ) {
    this.#sql = sql;
    this.#table = target;
    this.#existing = existing;
    this.#pipeline = pipeline;
    this.#outbox = outbox;
  }

  static async find(sql: MysqlClient, outbox: QualifiedName, pipeline: string): Promise<StartRecord> {
    if (outbox.schema === '') {
      throw new MysqlSourceError(
        'MYSQL_CONFIG',
        'With outboxes, firstStart is recorded in the database of the connection, and the connection names none.',
        'Name a database that will not be dropped in the URL (mysql://host/database).',
      );
    }
    return new StartRecord(sql, await findStartTables(sql, outbox.schema), outbox, pipeline);
  }

  /** When the pipeline first started; null if it never did. */
  async startedAt(): Promise<string | null> {
    for (const table of this.#existing) {
      const time = await readStartTime(this.#sql, table, this.#outbox, this.#pipeline);
      if (time !== null) return time;
    }
    return null;
  }

  /**
   * Inserts the row without committing it, so that a start that fails does not count. Throws `MYSQL_OFFSET_MISSING` if
   * the user may not write it or the server is read-only.
   */
  async prepare(): Promise<void> {
    const sql = this.#sql;
    try {
      if (this.#existing.length === 0) await sql.run(this.#create());
      await sql.run('start transaction');
      await sql.run(this.#insert());
    } catch (cause) {
      throw this.#refusal(cause, '<user>');
    }
  }

  /** Throws as `prepare` would, but writes nothing. The server checks privileges before it looks for a table. */
  async probe(account: string): Promise<void> {
    const sql = this.#sql;
    const check = (statement: string): Promise<unknown> =>
      sql.run(`prepare strandline_attempt from ${mysqlLiteral(statement)}`).catch((error: unknown) => {
        if (mysqlErrorKind(error) !== 'table-missing') throw error;
      });
    try {
      // A read-only server refuses this.
      await sql.run('start transaction read write');
      await sql.run('rollback');
      if (this.#existing.length === 0) await check(this.#create());
      await check(`select 1 from ${quoteTable(this.#table)}`);
      await check(this.#insert());
    } catch (cause) {
      throw this.#refusal(cause, account);
    }
  }

  async commit(): Promise<void> {
    await this.#sql.run('commit');
  }

  #create(): string {
    return `create table if not exists ${quoteTable(this.#table)} (
      pipeline varchar(127) not null, outbox varchar(64) not null, started_at datetime not null,
      primary key (pipeline, outbox)
    ) engine = InnoDB character set utf8mb4 collate utf8mb4_bin`;
  }

  #insert(): string {
    return `insert into ${quoteTable(this.#table)} (pipeline, outbox, started_at) values (${keyOf(this.#outbox, this.#pipeline)}, utc_timestamp())`;
  }

  #refusal(cause: unknown, account: string): unknown {
    if (isTransient(cause)) return cause;
    return new MysqlSourceError(
      'MYSQL_OFFSET_MISSING',
      `The first start of the pipeline ${this.#pipeline} cannot be recorded (${cause instanceof Error ? cause.message : String(cause)}).`,
      mysqlErrorKind(cause) === 'read-only'
        ? givingUp(
            advise`Connect to the primary. To read from a read-only server, give a new pipeline its offset with ${setOffset('now')}.`,
            'the rows that are in the outbox now',
          )
        : `Run: grant create, select, insert on ${backquoteTable(this.#table)} to ${account};`,
      { cause },
    );
  }
}

/** Null if this table has no start record of the pipeline. */
async function readStartTime(
  sql: MysqlClient,
  starts: QualifiedName,
  outbox: QualifiedName,
  pipeline: string,
): Promise<string | null> {
  const query = `select started_at from ${quoteTable(starts)} where (pipeline, outbox) = (${keyOf(outbox, pipeline)})`;
  const [row] = await queryRows(sql, query);
  return row === undefined ? null : `${String(row['started_at'])} UTC`;
}

/** The primary key, as SQL literals. */
function keyOf(outbox: QualifiedName, pipeline: string): string {
  return `${mysqlLiteral(pipeline)}, ${mysqlLiteral(outbox.name)}`;
}

export function offsetLost(pipeline: string, startedAt: string): Error {
  return new MysqlSourceError(
    'MYSQL_OFFSET_MISSING',
    `The pipeline ${pipeline} first started at ${startedAt}, but the offset store has no offset for it.`,
    afterLostOffset(pipeline),
  );
}
