import type { Dialect } from '../dialect.js';
import type { Executor } from '../executor.js';

/** The part of a `knex` transaction that the executor uses. */
export interface KnexTransaction {
  raw(sql: string, bindings: never): PromiseLike<unknown>;
}

/** Wraps a Knex transaction. */
export function knexExecutor(trx: KnexTransaction, dialect: Dialect): Executor {
  return {
    dialect,
    place: () => '?',
    run: async (sql, params) => unprocessed(trx.raw(sql, [...params] as never)),
  };
}

/**
 * Skips the application's `postProcessResponse`, which may expect rows or wrap them. Knex has no option for that.
 *
 * @param query undefined if `raw` is a mock
 */
function unprocessed(
  query: (PromiseLike<unknown> & { client?: { config?: { postProcessResponse?: unknown } } }) | undefined,
): PromiseLike<unknown> | undefined {
  if (query?.client?.config?.postProcessResponse !== undefined)
    query.client = Object.create(query.client, {
      postProcessResponse: { value: (result: unknown) => result },
    }) as object;
  return query;
}
