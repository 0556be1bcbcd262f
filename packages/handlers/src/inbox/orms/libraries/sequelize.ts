import { sequelizeExecutor } from '@strandline/outbox';
import { beforeCall, type Method } from '../../common/before-call.js';
import { ignore } from '../../common/database.js';
import { offers } from '../../common/members.js';
import { watchSocket } from '../../common/use-watch.js';
import { ANY_DIALECT, type Begin, type Library, type Orm } from './orm.js';
import { BY_NAME } from './site.js';

interface Transaction {
  readonly connection?: unknown;
  readonly savepoints?: unknown;
  rollback(): Promise<unknown>;
}

type Sequelize = Parameters<typeof sequelizeExecutor>[0] & {
  readonly config: { readonly pool?: { readonly max?: number } };
  readonly transaction: Begin<Transaction>;
};

export const SEQUELIZE: Orm<Transaction> = {
  package: 'sequelize',
  tested: ['6.5.1', '6.37.8'],
  privateMembers: {
    connection: "The transaction's socket shows whether an effect has sent anything.",
    savepoints: 'Its length is the number in the name of the next savepoint.',
  },
  open: (client) =>
    offers(client, 'transaction', 'getQueryInterface') ? open(client as object as Sequelize) : null,
  isTransaction: (tx) => offers(tx, 'commit', 'afterCommit'),
  siteOf: (owner) => ({ owner, methods: BY_NAME }),
  watchUse: ({ connection }) => watchSocket(connection),
  share: (tx) => async (effect, confine) => {
    // Sequelize numbers the savepoints of each level from 1, and rolls a nested transaction back by the name of its latest child. If a
    // raw ROLLBACK TO has removed that savepoint, the name must lead to this effect's own, as it does without sharing. An earlier
    // effect's would undo all events in between, and leave their records.
    if (Array.isArray(tx.savepoints)) tx.savepoints.length = 0;
    // Sequelize skips all hooks behind one that throws.
    const restore = beforeCall(tx, 'afterCommit', (args) => {
      if (typeof args[0] === 'function') args[0] = confine(args[0] as Method);
      return null;
    });
    await effect().finally(restore);
  },
};

function open(client: Sequelize): Library<object | null> {
  // Some statements of the inbox are meant to fail, and some must run in a failed transaction, where a prepended SET cannot.
  const direct = {
    query: (sql: string, options: object): Promise<unknown> =>
      client.query(sql, { ...options, retry: { max: 1 }, supportsSearchPath: false } as never),
  };
  const runSql = (tx: object | null, sql: string): Promise<unknown> =>
    sequelizeExecutor(direct, tx, ANY_DIALECT).run(sql, []);
  return {
    transaction: (work) => begin(client, work),
    runSql,
    runJoined: runSql,
    outside: null,
    connections: client.config.pool?.max ?? 5,
    endsOnCall: true,
    atTimeout: 'release',
  };
}

/**
 * With `useCLS`, a rollback removes the transaction from the async context in which it runs. Further statements of the effect would
 * then commit by themselves. So it runs in the context from before the transaction, and they find a finished one, and fail.
 */
function begin(client: Sequelize, work: (tx: object) => Promise<void>): Promise<unknown> {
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
