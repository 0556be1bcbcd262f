import type { Executor } from '../executor.js';

/** The part of a `pg` client that the executor uses. */
export interface PgClient {
  query(sql: string, params: unknown[]): Promise<unknown>;
}

/**
 * Wraps a `pg` client.
 *
 * @param client the client that began the transaction, not the pool.
 */
export function pgExecutor(client: PgClient): Executor {
  return { dialect: 'postgres', run: (sql, params) => client.query(sql, [...params]) };
}
