import { EventEmitter } from 'node:events';
import {
  knexExecutor,
  kyselyExecutor,
  sequelizeExecutor,
  typeormExecutor,
  type Executor,
} from '@strandline/outbox';
import type { Pool, PoolClient } from 'pg';
import type { InboxAdapter, Library } from './adapter.js';
import { ignore } from '../../common/database.js';
import { notShared } from '../../common/errors.js';
import { prisma, prisma8, type Prisma, type Prisma8 } from './prisma.js';
import { has, isPostgresPool } from '../../pools/recognize.js';

/** The argument of a library's executor. */
type TxOf<Wrap extends (...args: never[]) => Executor> = Parameters<Wrap>[0];
type Begin<Tx, Options = never> = (work: (tx: Tx) => Promise<void>, options?: Options) => Promise<unknown>;

/** An executor needs its dialect only to place parameters, and these statements have none. */
const ANY = 'postgres';

interface Typeorm extends TxOf<typeof typeormExecutor> {
  readonly options: {
    readonly poolSize?: number;
    readonly extra?: { readonly max?: number; readonly connectionLimit?: number };
  };
  createQueryRunner(): {
    readonly manager: { readonly transaction: Begin<TxOf<typeof typeormExecutor>> };
    readonly isTransactionActive: boolean;
    query(sql: string): Promise<unknown>;
    release(): Promise<void>;
  };
}

/**
 * If a nested transaction has not ended, or its rollback has failed, TypeORM ends only that one. It would then return the
 * connection to the pool with the inbox's transaction open.
 */
async function beginOnTypeorm(
  source: Typeorm,
  work: (manager: TxOf<typeof typeormExecutor>) => Promise<void>,
): Promise<void> {
  const runner = source.createQueryRunner();
  try {
    await runner.manager.transaction(work);
  } finally {
    if (runner.isTransactionActive) await runner.query('ROLLBACK').catch(ignore);
    await runner.release();
  }
}

function typeorm(source: Typeorm): Library<TxOf<typeof typeormExecutor>> {
  const { poolSize, extra } = source.options;
  return {
    transaction: (work) => beginOnTypeorm(source, work),
    runSql: (manager, sql) => typeormExecutor(manager, ANY).run(sql, []),
    outside: source,
    mayWriteAtCommit: true,
    atTimeout: 'disconnect',
    connections: extra?.max ?? extra?.connectionLimit ?? poolSize,
  };
}

interface Sequelize extends TxOf<typeof sequelizeExecutor> {
  readonly config: { readonly pool?: { readonly max?: number } };
  readonly transaction: Begin<{ rollback(): Promise<unknown> }>;
}

/**
 * With `useCLS`, a rollback removes the transaction from the async context in which it runs. Further statements of the effect would
 * then commit by themselves. So it runs in the context from before the transaction, and they find a finished one, and fail.
 */
function beginOnSequelize(client: Sequelize, work: (tx: object) => Promise<void>): Promise<unknown> {
  let start: (rollback: () => Promise<unknown>) => void = ignore;
  const rolledBack = new Promise<() => Promise<unknown>>((resolve) => {
    start = resolve;
  }).then((rollback) => rollback());
  return client.transaction((tx) => {
    const rollback = tx.rollback.bind(tx);
    tx.rollback = () => {
      start(rollback);
      return rolledBack;
    };
    return work(tx);
  });
}

function sequelize(client: Sequelize): Library<object | null> {
  // Some statements of the inbox are meant to fail, and some must run in a failed transaction, where a prepended SET cannot.
  const direct = {
    query: (sql: string, options: object): Promise<unknown> =>
      client.query(sql, { ...options, retry: { max: 1 }, supportsSearchPath: false } as never),
  };
  return {
    transaction: (work) => beginOnSequelize(client, work),
    runSql: (tx, sql) => sequelizeExecutor(direct, tx, ANY).run(sql, []),
    outside: null,
    connections: client.config.pool?.max ?? 5,
    endsOnCall: true,
    atTimeout: 'release',
  };
}

interface Kysely extends TxOf<typeof kyselyExecutor> {
  readonly isTransaction: boolean;
  transaction(): { readonly execute: Begin<Kysely> };
  withPlugin(plugin: {
    transformQuery(query: { readonly node: unknown }): unknown;
    transformResult(result: { readonly result: unknown }): Promise<unknown>;
  }): Kysely;
}

function kysely(db: Kysely): Library<Kysely> {
  if (db.isTransaction) throw notShared('the Kysely instance');
  return {
    transaction: (work) => db.transaction().execute(work),
    runSql: (trx, sql) => kyselyExecutor(trx, ANY).run(sql, []),
    outside: db,
    atTimeout: 'release',
    fence: (trx, check) =>
      trx.withPlugin({
        transformQuery({ node }) {
          check();
          return node;
        },
        transformResult: ({ result }) => Promise.resolve(result),
      }),
  };
}

interface Knex extends TxOf<typeof knexExecutor> {
  readonly isTransaction?: boolean;
  readonly client: { readonly config: { readonly pool?: { readonly max?: number } } };
  readonly transaction: Begin<Knex>;
}

function knex(db: Knex): Library<Knex> {
  if (db.isTransaction === true) throw notShared('the Knex instance');
  return {
    transaction: (work) => db.transaction(work),
    runSql: (trx, sql) => knexExecutor(trx, ANY).run(sql, []),
    outside: db,
    connections: db.client.config.pool?.max,
    endsOnCall: true,
    atTimeout: 'release',
  };
}

interface Drizzle {
  /** The driver's pool or connection. A mysql2/promise pool has its settings in the callback pool inside it. */
  readonly $client?: DriverPool & { readonly pool?: DriverPool };
  readonly transaction: Begin<Drizzle>;
  execute(sql: string): PromiseLike<unknown>;
}

interface DriverPool {
  readonly options?: { readonly max?: number };
  readonly config?: { readonly connectionLimit?: number };
}

/** Its executor would need Drizzle's `sql` tag, for parameters. */
function drizzle(db: Drizzle): Library<Drizzle> {
  const { $client: pool = {} } = db;
  const limit = pool.options?.max ?? (pool.pool ?? pool).config?.connectionLimit;
  const isConnection = has(pool, 'function', 'connect', 'query') && !isPostgresPool(pool);
  if (isConnection || has(db, 'function', 'rollback')) throw notShared('a Drizzle database on a pool');
  const isWatched = isPostgresPool(pool) && pool instanceof EventEmitter;
  if (isWatched) dropLostClients(pool);
  return {
    transaction: (work) => db.transaction(work),
    runSql: (tx, sql) => tx.execute(sql),
    outside: db,
    connections: limit === 0 ? undefined : limit,
    atTimeout: isWatched || has(pool, 'function', 'getConnection') ? 'disconnect' : undefined,
    // It does not cover a nested transaction, or a query that was built earlier.
    fence: (tx, check) =>
      new Proxy(tx, {
        get(target, name): unknown {
          check();
          return Reflect.get(target, name);
        },
      }),
  };
}

const watchedClients = new WeakSet<object>();

/**
 * Drizzle does not listen for the error event of a lost connection, which would end the process. If the loss fails its BEGIN,
 * it also never releases the client, and a few restarts of the server would use up the pool.
 */
function dropLostClients(pool: Pool): void {
  if (pool.listeners('acquire').includes(watchClient)) return;
  pool.on('error', ignore).on('acquire', watchClient);
}

function watchClient(client: PoolClient): void {
  if (watchedClients.has(client)) return;
  watchedClients.add(client);
  client.on('error', () => {
    try {
      client.release(true);
      // Its user may still release it, and a second release throws.
      client.release = ignore;
    } catch {
      // It was idle, and the pool has removed it.
    }
  });
}

/**
 * Recognizes a client by its public methods, because we depend on none of these libraries. Null for any other object.
 * @throws InboxError `INBOX_CONFIG`
 */
export function libraryOf(client: object): Library | null {
  const offers = (...methods: readonly string[]): boolean => has(client, 'function', ...methods);
  const recognized = (): object | null => {
    if (offers('$queryRawUnsafe')) return prisma(client as Prisma);
    if (!offers('transaction')) return null;
    if (offers('runSql')) return adapted(client as InboxAdapter<unknown>);
    if (offers('query', 'toSql') && has(client, 'object', 'raw')) return prisma8(client as Prisma8);
    if (offers('createQueryRunner')) return typeorm(client as Typeorm);
    if (offers('getQueryInterface')) return sequelize(client as Sequelize);
    if (offers('selectFrom', 'executeQuery')) return kysely(client as Kysely);
    if (offers('raw', 'queryBuilder')) return knex(client as Knex);
    return offers('execute', 'selectDistinct') ? drizzle(client as Drizzle) : null;
  };
  return recognized() as Library | null;
}

/** A copy, so that no other member of the user's object is taken for one of `Library`. */
function adapted(adapter: InboxAdapter<unknown>): Library {
  return {
    transaction: (work) => adapter.transaction(work),
    runSql: (tx, sql) => adapter.runSql(tx, sql),
    mayWriteAtCommit: true,
    writesAtCommit: adapter.writesAtCommit !== false,
    mayEndUnasked: true,
  };
}
