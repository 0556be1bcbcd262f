import type { Dialect } from '../dialect.js';
import type { Executor } from '../executor.js';

/** The part of a `knex` transaction that the executor uses. */
export interface KnexTransaction {
  raw(sql: string, bindings: never): PromiseLike<unknown>;
}

/** Wraps a Knex transaction. */
export function knexExecutor(trx: KnexTransaction, dialect: Dialect): Executor {
  return { dialect, place: () => '?', run: async (sql, params) => trx.raw(sql, [...params] as never) };
}
