import type { Dialect } from '../dialect.js';
import { inParts, type Executor, type Param } from '../executor.js';

/** The part of a Prisma transaction or client that the executor uses. */
export interface PrismaTransaction {
  $executeRawUnsafe(sql: string, ...params: unknown[]): PromiseLike<unknown>;
  $queryRawUnsafe(sql: string, ...params: unknown[]): PromiseLike<unknown>;
}

/** The same for Prisma 8. */
export interface Prisma8Transaction {
  readonly raw: {
    sql(
      parts: TemplateStringsArray,
      ...params: (string | Uint8Array)[]
    ): { affectedCount(): { build(): unknown } };
  };
  query(plan: never): PromiseLike<unknown>;
}

/** Wraps a Prisma transaction. Before Prisma 8 it calls `$executeRawUnsafe`, but all values are bound as parameters. */
export function prismaExecutor(tx: Prisma8Transaction, dialect: 'postgres'): Executor;
export function prismaExecutor(tx: PrismaTransaction, dialect: Dialect): Executor;
export function prismaExecutor(tx: PrismaTransaction | Prisma8Transaction, dialect: Dialect): Executor {
  if (isPrisma8(tx))
    return {
      dialect,
      place: inParts.place,
      run: async (sql, params) => tx.query(planOf(tx, sql, params) as never),
    };
  return {
    dialect,
    run: async (sql, params) =>
      /^(?:select|with|show|explain)\s/i.test(sql)
        ? tx.$queryRawUnsafe(sql, ...params)
        : tx.$executeRawUnsafe(sql, ...params),
  };
}

/**
 * In an earlier version, `raw` can be a model of that name. A deep mock answers every name with a function, and so has the members of
 * both versions. It counts as Prisma 8 only if its test has set up `raw.sql`, which makes those own properties.
 */
function isPrisma8(tx: object): tx is Prisma8Transaction {
  const client = tx as Partial<PrismaTransaction & Prisma8Transaction>;
  const isEarlier =
    typeof client.$executeRawUnsafe === 'function' &&
    !(Object.hasOwn(client, 'raw') && Object.hasOwn(client.raw ?? {}, 'sql'));
  return !isEarlier && typeof client.raw?.sql === 'function';
}

/**
 * Prisma 8 takes SQL only as a template, and refuses null as a value. `affectedCount` is the one kind of plan that needs no list of
 * columns, and `query` still returns its rows.
 */
function planOf({ raw }: Prisma8Transaction, sql: string, params: readonly Param[]): unknown {
  const text = inParts
    .parts(sql)
    .reduce((before, part, n) => before + (params[n - 1] === null ? 'null' : inParts.place()) + part);
  const parts = inParts.parts(text);
  // The functions of a mock may return nothing.
  const statement = raw.sql(
    Object.assign(parts, { raw: parts }),
    ...params.filter((param) => param !== null),
  ) as { affectedCount(): { build(): unknown } | undefined } | undefined;
  return statement?.affectedCount()?.build();
}
