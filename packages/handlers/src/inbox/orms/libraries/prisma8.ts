import { prismaExecutor } from '@strandline/outbox';
import { codeOf } from '@strandline/sql';
import { notShared } from '../../common/errors.js';
import { has, offers } from '../../common/members.js';
import type { Library, Orm } from './orm.js';

interface Prisma8 {
  readonly connect?: unknown;
  readonly raw: { sql(parts: TemplateStringsArray): { affectedCount(): { build(): unknown } } };
  query(plan: never): PromiseLike<unknown>;
  transaction(work: (tx: Prisma8) => Promise<void>, options: { readonly timeout: null }): Promise<unknown>;
}

/** It has no `watchUse`: models and prepared statements reach the transaction through members that only unexported symbols name. */
export const PRISMA_8: Orm = {
  package: '@prisma/orm-postgres',
  tested: ['8.0.1', '8.0.1'],
  privateMembers: {},
  open: (client) =>
    offers(client, 'transaction', 'query', 'toSql') && has(client, 'object', 'raw')
      ? open(client as object as Prisma8)
      : null,
  isTransaction: (tx) => offers(tx, 'query', 'toSql'),
};

function open(client: Prisma8): Library<Prisma8> {
  // Neither a transaction nor a serverless connection has this method.
  if (client.connect === undefined) throw notShared("Prisma's client");
  return {
    transaction: (work) => client.transaction(work, { timeout: null }),
    runSql: (tx, sql) => prismaExecutor(tx, 'postgres').run(sql, []),
    outside: client,
    atTimeout: 'release',
    // It then closes the socket instead of rolling back, which the server does not notice while a statement waits for a lock.
    isBehindSavepoint: (error) =>
      error instanceof Error && codeOf(error.cause) === 'RUNTIME.TRANSACTION_SUSPENDED',
  };
}
