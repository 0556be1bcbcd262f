import type { DeadLetterDesk, DeadLetterStore } from '@strandline/core';
import { MysqlEndpoint } from '@strandline/sql-kit';
import { Connection } from './connection.js';
import { SqlDeadLetterDesk } from './desk.js';
import type { Dialect } from './dialect.js';
import { Mysql } from './mysql.js';
import { validate, type DeadLettersOptions, type ValidOptions } from './options.js';
import { Postgres } from './postgres.js';
import { SqlDeadLetters } from './store.js';
import { tablesOf, type Tables } from './tables.js';
import { Transactions } from './transactions.js';

/**
 * The table in which a pipeline keeps the events that can't be handled, in Postgres, MySQL or MariaDB: the outbox's
 * own database, or another.
 *
 * @throws LettersError `LETTERS_CONFIG`
 */
export function deadLetters(options: DeadLettersOptions): DeadLetterStore {
  const valid = validate(options);
  const { transactions, tables } = access(valid);
  return new SqlDeadLetters(transactions, tables, () => openDesk(valid));
}

/**
 * The operator's side of the same table, from any process.
 *
 * @throws LettersError `LETTERS_CONFIG`
 */
export function deadLetterDesk(options: DeadLettersOptions): DeadLetterDesk {
  return openDesk(validate(options));
}

function openDesk(options: ValidOptions): DeadLetterDesk {
  const { transactions, tables } = access(options);
  return new SqlDeadLetterDesk(transactions, tables);
}

function access(options: ValidOptions): { transactions: Transactions; tables: Tables } {
  const dialect = dialectOf(options);
  const tables = tablesOf(options, dialect);
  const connection = new Connection(dialect, options, dialect.ddl(tables));
  return { transactions: new Transactions(connection, dialect), tables };
}

function dialectOf({ endpoint, ...timeouts }: ValidOptions): Dialect {
  return endpoint instanceof MysqlEndpoint ? new Mysql(endpoint, timeouts) : new Postgres(endpoint, timeouts);
}
