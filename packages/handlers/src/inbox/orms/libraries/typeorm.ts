import { AsyncLocalStorage } from 'node:async_hooks';
import { typeormExecutor } from '@strandline/outbox';
import { beforeCall } from '../../common/before-call.js';
import { ignore, transactionOver } from '../../common/database.js';
import { has, offers } from '../../common/members.js';
import { watchCalls } from '../../common/use-watch.js';
import { ANY_DIALECT, type Begin, type Library, type Orm } from './orm.js';
import { BY_QUERY } from './site.js';

interface Queryable {
  query(sql: string): Promise<unknown>;
}

interface Runner extends Queryable {
  readonly manager: { readonly transaction: Begin<Manager> };
  readonly isTransactionActive?: boolean;
  /** Returns the driver's connection. */
  connect(): Promise<Queryable>;
  rollbackTransaction(): Promise<void>;
  release(): Promise<void>;
}

type Manager = Parameters<typeof typeormExecutor>[0] & { readonly queryRunner?: Runner };

interface DataSource extends Manager {
  readonly options: {
    readonly poolSize?: number;
    readonly extra?: { readonly max?: number; readonly connectionLimit?: number };
  };
  createQueryRunner(): Runner;
}

const isRunner = (tx: unknown): boolean => offers(tx, 'commitTransaction', 'getTable');
const runnerOf = (tx: Manager): object | undefined => (isRunner(tx) ? tx : tx.queryRunner);

/** Its transaction is an EntityManager. An adapter may also pass the QueryRunner. */
export const TYPEORM: Orm<Manager> = {
  package: 'typeorm',
  tested: ['0.3.0', '1.1.4'],
  privateMembers: {},
  open: (client) =>
    offers(client, 'transaction', 'createQueryRunner') ? open(client as object as DataSource) : null,
  isTransaction: (tx) =>
    isRunner(tx) || has(tx, 'object', 'queryRunner') || offers(tx, 'getRepository', 'softRemove'),
  siteOf(tx) {
    const owner = runnerOf(tx);
    return owner === undefined ? null : { owner, methods: BY_QUERY };
  },
  watchUse: (tx) => watchCalls(runnerOf(tx), ['query', 'stream', 'connect']),
  seal: (tx) => (isRunner(runnerOf(tx)) ? seal(runnerOf(tx) as Runner) : ignore),
  // Once its callback has ended, typeorm-transactional sends the effect's further queries to the pool. TypeORM's pool replaces a
  // closed connection without waiting for that.
  keepsCallback: true,
};

function open(source: DataSource): Library<Manager> {
  const { poolSize, extra } = source.options;
  return {
    transaction: (work) => begin(source, work),
    runSql: (manager, sql) => typeormExecutor(manager, ANY_DIALECT).run(sql, []),
    // TypeORM's own method would drop the rows.
    runJoined: async ({ queryRunner }, sql) => (await queryRunner?.connect())?.query(sql),
    outside: source,
    mayWriteAtCommit: true,
    atTimeout: 'disconnect',
    connections: extra?.max ?? extra?.connectionLimit ?? poolSize,
  };
}

/**
 * A runner accepts queries until it is released, so one that follows its ROLLBACK would commit by itself. Only TypeORM's rollback may
 * still use it, with the subscribers that it calls.
 */
function seal(runner: Runner): () => void {
  const rollingBack = new AsyncLocalStorage<true>();
  const rollback = runner.rollbackTransaction.bind(runner);
  runner.rollbackTransaction = () => rollingBack.run(true, rollback);
  const remove = beforeCall(runner, 'query', ([sql]) =>
    sql === 'ROLLBACK' || rollingBack.getStore() === true ? null : Promise.reject(transactionOver()),
  );
  return () => {
    remove();
    runner.rollbackTransaction = rollback;
    rollingBack.disable();
  };
}

/**
 * If a nested transaction has not ended, or its rollback has failed, TypeORM ends only that one. It would then return the
 * connection to the pool with the inbox's transaction open.
 */
async function begin(source: DataSource, work: (manager: Manager) => Promise<void>): Promise<void> {
  const runner = source.createQueryRunner();
  try {
    await runner.manager.transaction(work);
  } finally {
    if (runner.isTransactionActive !== false) await runner.query('ROLLBACK').catch(ignore);
    await runner.release();
  }
}
