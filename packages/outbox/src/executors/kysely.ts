import type { Dialect } from '../dialect.js';
import type { Executor } from '../executor.js';

/** The part of a `kysely` transaction that the executor uses. */
export interface KyselyTransaction {
  executeQuery(query: never): Promise<unknown>;
  withoutPlugins?(): KyselyTransaction;
}

/** Wraps a Kysely transaction. Its plugins are skipped, because they could change the rows of a result. */
export function kyselyExecutor(trx: KyselyTransaction, dialect: Dialect): Executor {
  return {
    dialect,
    run: (sql, params) => withoutPlugins(trx).executeQuery(compiled(sql, params) as never),
  };
}

/**
 * A deep mock answers every name with a function, which may throw, or return another mock than the one that its test inspects. It has
 * no `withoutPlugins` for the operator `in`. Neither has a proxy that only forwards reads to a real client, but its `isTransaction` is
 * a boolean.
 */
function withoutPlugins(trx: KyselyTransaction & { readonly isTransaction?: unknown }): KyselyTransaction {
  const hasMethod = Reflect.has(trx, 'withoutPlugins') || typeof trx.isTransaction === 'boolean';
  return (hasMethod ? trx.withoutPlugins?.() : undefined) ?? trx;
}

/** What `CompiledQuery.raw(sql, params)` makes. Plugins look at the node, and know the query by its id. */
function compiled(sql: string, parameters: readonly unknown[]): object {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
  return { sql, parameters, query, queryId: { queryId: crypto.randomUUID() } };
}
