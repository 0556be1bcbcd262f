import type { Connection, TypeCast } from 'mysql2';
import type { PoolConnection } from 'mysql2/promise';
import { cellsOf, type Sql } from '../common/sql.js';

/** RELEASE names a savepoint that no longer exists. */
export const NO_SAVEPOINT = 1305;

/** Only a function overrides the pool's own. */
const typeCast: TypeCast = (_field, next) => next();

/** The rows are the same whatever options the pool has. */
export function sqlOn(client: Pick<PoolConnection, 'query'>): Sql {
  return async (sql) =>
    cellsOf({ rows: (await client.query({ sql, rowsAsArray: true, nestTables: false, typeCast }))[0] });
}

/**
 * Runs a statement without placeholders on the driver's connection. The promise wrapper would capture a stack trace for
 * it, which takes longer than the rest of the driver's work.
 */
export function send(connection: Connection, sql: string): Promise<unknown> {
  const { queryFormat, namedPlaceholders } = connection.config;
  // Null saves the search for placeholders in the text, except with these options.
  const values = typeof queryFormat === 'function' || namedPlaceholders === true ? [] : null;
  return new Promise((resolve, reject) => {
    connection.query(sql, values, (error, result) => {
      if (error) reject(error);
      else resolve(result);
    });
  });
}

/** The connection inside a wrapper, which mysql2's types describe as another wrapper. */
export function driverOf(tx: { readonly connection: object }): Connection {
  return tx.connection as Connection;
}

export { mysqlValue as literal } from '@strandline/sql';

/** Whether this connection refuses writes. */
export async function isReadOnly(sql: Sql): Promise<boolean> {
  const rows = await sql(
    "SHOW VARIABLES WHERE variable_name IN ('read_only', 'innodb_read_only', 'transaction_read_only', 'tx_read_only')",
  );
  return rows.some(([, value]) => value !== 'OFF');
}
