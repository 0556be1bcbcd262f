import type { Dialect } from '../dialect.js';
import type { Executor, Param } from '../executor.js';

type MysqlDialect = Exclude<Dialect, 'postgres'>;

/** The part of a `mysql2/promise` connection that the executor uses. */
export interface Mysql2Connection {
  query(sql: string): Promise<unknown>;
  execute(sql: string, params: Param[]): Promise<unknown>;
}

/** The part of a callback-style `mysql2` connection that the executor uses. */
export interface Mysql2CallbackConnection {
  query(sql: string, done: Done): unknown;
  execute(sql: string, params: Param[], done: Done): unknown;
}

type Done = (error: Error | null, result: unknown) => void;

/**
 * Wraps a `mysql2/promise` connection. Parameters are bound with `execute`, because `query` of older mysql2 releases
 * escapes them with backslashes, which is unsafe under the SQL mode NO_BACKSLASH_ESCAPES.
 *
 * @param connection the connection that began the transaction, not the pool.
 */
export function mysql2Executor(connection: Mysql2Connection, dialect: MysqlDialect = 'mysql'): Executor {
  return {
    dialect,
    run: (sql, params) =>
      params.length === 0 ? connection.query(sql) : connection.execute(sql, [...params]),
  };
}

/** Like `mysql2Executor`, for a callback-style `mysql2` connection. */
export function mysql2CallbackExecutor(
  connection: Mysql2CallbackConnection,
  dialect: MysqlDialect = 'mysql',
): Executor {
  return {
    dialect,
    run: (sql, params) =>
      new Promise((resolve, reject) => {
        const done: Done = (error, result) => {
          if (error) reject(error);
          else resolve(result);
        };
        if (params.length === 0) connection.query(sql, done);
        else connection.execute(sql, [...params], done);
      }),
  };
}
