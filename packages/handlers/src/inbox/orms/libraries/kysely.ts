import { kyselyExecutor } from '@strandline/outbox';
import { beforeCall } from '../../common/before-call.js';
import { ignore } from '../../common/database.js';
import { notShared } from '../../common/errors.js';
import { fieldsOf, offers } from '../../common/members.js';
import { watchCalls, type UseWatch } from '../../common/use-watch.js';
import { ANY_DIALECT, type Begin, type Gate, type Library, type Orm } from './orm.js';
import { endingOf } from './site.js';

type Kysely = Parameters<typeof kyselyExecutor>[0] & {
  readonly isTransaction: boolean;
  transaction(): { readonly execute: Begin<Kysely> };
  getExecutor(): { provideConnection(use: (connection: object) => Promise<void>): Promise<void> };
  withPlugin(plugin: {
    transformQuery(query: { readonly node: unknown }): unknown;
    transformResult(result: { readonly result: unknown }): Promise<unknown>;
  }): Kysely;
};

/** The methods of an executor that return another. */
const DERIVING = ['withPlugin', 'withPlugins', 'withPluginAtFront', 'withoutPlugins'];

export const KYSELY: Orm<Kysely> = {
  package: 'kysely',
  tested: ['0.27.0', '0.29.10'],
  privateMembers: {
    getExecutor:
      "It leads to the connection, which shows an adapter's COMMIT and whether an effect has sent anything. It also refuses late queries that skip the plugins.",
  },
  open: (client) =>
    offers(client, 'transaction', 'selectFrom', 'executeQuery') ? open(client as object as Kysely) : null,
  isTransaction: (tx) => offers(tx, 'selectFrom') && tx['isTransaction'] === true,
  siteOf(trx) {
    if (!offers(trx, 'getExecutor')) return null;
    return new Promise((found) => {
      withConnection(trx, (owner) => {
        // From 0.28.21, a transaction refuses statements once it has begun to end.
        const runSql = (sql: string): Promise<unknown> =>
          kyselyExecutor(owner as Kysely, ANY_DIALECT).run(sql, []);
        found({ owner, methods: { executeQuery: endingOf }, runSql });
      });
    });
  },
  watchUse(trx) {
    let hasUsed: UseWatch | undefined;
    withConnection(
      trx,
      (connection) => (hasUsed ??= watchCalls(connection, ['executeQuery', 'streamQuery'])),
    );
    return () => (hasUsed ??= () => false)();
  },
};

/** Kysely shows its connection only to a callback, which runs before any later statement. */
function withConnection(trx: Kysely, use: (connection: object) => unknown): void {
  trx
    .getExecutor()
    .provideConnection((connection) => Promise.resolve(void use(connection)))
    .catch(ignore);
}

/** It gets no chains, because its pool is private, and may reset a connection at each checkout. */
function open(db: Kysely): Library<Kysely> {
  if (db.isTransaction) throw notShared('the Kysely instance');
  return {
    transaction: (work) => db.transaction().execute(work),
    runSql: (trx, sql) => kyselyExecutor(trx, ANY_DIALECT).run(sql, []),
    outside: db,
    atTimeout: 'release',
    fence,
  };
}

function fence(trx: Kysely, { check }: Gate): Kysely {
  const view = trx.withPlugin({
    transformQuery({ node }) {
      check();
      return node;
    },
    transformResult: ({ result }) => Promise.resolve(result),
  });
  // No plugin sees a query that was compiled earlier, or one after `withoutPlugins`. Each view has an executor of its own.
  const guard = (executor: unknown): void => {
    for (const name of ['executeQuery', 'stream'])
      beforeCall(fieldsOf(executor), name, () => (check(), null));
    for (const name of DERIVING) beforeCall(fieldsOf(executor), name, () => guard);
  };
  if (offers(view, 'getExecutor')) guard(view.getExecutor());
  return view;
}
