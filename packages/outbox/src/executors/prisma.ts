import type { Dialect } from '../dialect.js';
import type { Executor } from '../executor.js';

/** The part of a Prisma transaction or client that the executor uses. */
export interface PrismaTransaction {
  $executeRawUnsafe(sql: string, ...params: unknown[]): PromiseLike<unknown>;
  $queryRawUnsafe(sql: string, ...params: unknown[]): PromiseLike<unknown>;
}

/** Wraps a Prisma transaction. It calls `$executeRawUnsafe`, but all values are bound as parameters. */
export function prismaExecutor(tx: PrismaTransaction, dialect: Dialect): Executor {
  return {
    dialect,
    run: async (sql, params) =>
      /^(?:select|with|show|explain)\s/i.test(sql)
        ? tx.$queryRawUnsafe(sql, ...params)
        : tx.$executeRawUnsafe(sql, ...params),
  };
}
