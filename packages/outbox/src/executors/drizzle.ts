import type { Dialect } from '../dialect.js';
import { inParts, type Executor } from '../executor.js';

/** The part of a `drizzle-orm` transaction that the executor uses. */
export interface DrizzleTransaction<Query> {
  execute(query: Query): PromiseLike<unknown>;
}

/**
 * Wraps a Drizzle transaction.
 *
 * @param sql the `sql` template tag of `drizzle-orm`, which is needed to bind parameters.
 */
export function drizzleExecutor<Query>(
  tx: DrizzleTransaction<Query>,
  sql: (parts: TemplateStringsArray, ...params: unknown[]) => Query,
  dialect: Dialect,
): Executor {
  const statement = (parts: readonly string[], params: readonly unknown[]): Query =>
    sql(Object.assign(parts, { raw: parts }), ...params);
  return {
    dialect,
    place: inParts.place,
    run: async (text, params) => tx.execute(statement(inParts.parts(text), params)),
  };
}
