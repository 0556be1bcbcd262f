import { prismaExecutor } from '@strandline/outbox';
import { codeOf, messageOf } from '@strandline/sql';
import type { Library } from './adapter.js';
import { notShared } from '../../common/errors.js';

/** Milliseconds: the longest delay of a timer. `handlerTimeout` limits the transaction instead. */
const NO_LIMIT = 2_147_483_647;
/** Accelerate's error P6005. The limit depends on the project's settings. */
const ACCELERATE_LIMIT = /limited to a max timeout of (\d+) ?ms/;

/** Up to version 7. */
export type Prisma = Parameters<typeof prismaExecutor>[0] & {
  readonly $connect?: unknown;
  /** Private. Nothing public tells that a client of version 7 uses Accelerate. */
  readonly _engineConfig?: { readonly accelerateUrl?: string };
  $transaction(
    work: (tx: Prisma) => Promise<void>,
    options: { readonly maxWait: number; readonly timeout: number },
  ): Promise<unknown>;
};

/** Accelerate has a limit of its own on a transaction. It either refuses a longer timeout or shortens it silently. */
export function prisma(client: Prisma): Library<Prisma> {
  if (client.$connect === undefined) throw notShared("Prisma's client");
  const { _engineConfig: config } = client;
  let limit = NO_LIMIT;
  const transaction = async (work: (tx: Prisma) => Promise<void>): Promise<unknown> => {
    const timeout = limit;
    try {
      return await client.$transaction(work, { maxWait: timeout, timeout });
    } catch (error) {
      const allowed = Number(ACCELERATE_LIMIT.exec(messageOf(error))?.[1] ?? timeout);
      if (allowed >= timeout) throw error;
      limit = allowed;
      return transaction(work);
    }
  };
  return {
    transaction,
    runSql: (tx, sql) => runOnPrisma(tx, sql, []),
    runBound: runOnPrisma,
    outside: client,
    atTimeout: 'release',
    get mayEndUnasked(): boolean {
      return limit < NO_LIMIT || config?.accelerateUrl !== undefined;
    },
  };
}

/**
 * Prisma runs the statements of one tick as a batch. If one fails, such as the last of a failed effect, it skips those behind it
 * and resolves them with undefined.
 */
async function runOnPrisma(tx: Prisma, sql: string, values: readonly string[]): Promise<unknown> {
  const run = (): Promise<unknown> => prismaExecutor(tx, 'postgres').run(sql, values);
  let result = await run();
  while (result === undefined) result = await run();
  return result;
}

export interface Prisma8 {
  readonly connect?: unknown;
  readonly raw: { sql(parts: TemplateStringsArray): { affectedCount(): { build(): unknown } } };
  query(plan: never): PromiseLike<unknown>;
  transaction(work: (tx: Prisma8) => Promise<void>, options: { readonly timeout: null }): Promise<unknown>;
}

export function prisma8(client: Prisma8): Library<Prisma8> {
  // Neither a transaction nor a serverless connection has this method.
  if (client.connect === undefined) throw notShared("Prisma's client");
  return {
    transaction: (work) => client.transaction(work, { timeout: null }),
    runSql: (tx, sql) => prismaExecutor(tx, 'postgres').run(sql, []),
    outside: client,
    atTimeout: 'release',
  };
}

/**
 * Whether Prisma 8 has refused a statement of the inbox, because the effect is in a nested transaction. It then closes the socket
 * instead of rolling back, which the server does not notice while a statement waits for a lock.
 */
export function isBehindSavepoint(error: unknown): boolean {
  return error instanceof Error && codeOf(error.cause) === 'RUNTIME.TRANSACTION_SUSPENDED';
}
