import type { EventEmitter } from 'node:events';
import { knexExecutor } from '@strandline/outbox';
import { notShared } from '../../common/errors.js';
import { offers } from '../../common/members.js';
import { ANY_DIALECT, type Begin, type Library, type Orm } from './orm.js';
import { BY_NAME } from './site.js';

type Knex = Parameters<typeof knexExecutor>[0] &
  Pick<EventEmitter, 'on' | 'removeListener'> & {
    readonly isTransaction?: boolean;
    readonly client: { readonly config: { readonly pool?: { readonly max?: number } } };
    readonly transaction: Begin<Knex>;
  };

export const KNEX: Orm<Knex> = {
  package: 'knex',
  tested: ['2.0.0', '3.3.0'],
  privateMembers: {},
  open: (client) =>
    offers(client, 'transaction', 'raw', 'queryBuilder') ? open(client as object as Knex) : null,
  isTransaction: (tx) => offers(tx, 'commit', 'queryBuilder'),
  siteOf: (owner) => ({ owner, methods: BY_NAME }),
  // A transaction emits this for each statement, also of a nested one.
  watchUse(trx) {
    let isUsed = false;
    const onQuery = (): void => void (isUsed = true);
    trx.on('query', onQuery);
    return () => {
      trx.removeListener('query', onQuery);
      return isUsed;
    };
  },
};

function open(db: Knex): Library<Knex> {
  if (db.isTransaction === true) throw notShared('the Knex instance');
  const runSql = (trx: Knex, sql: string): Promise<unknown> => knexExecutor(trx, ANY_DIALECT).run(sql, []);
  return {
    transaction: (work) => db.transaction(work),
    runSql,
    runJoined: runSql,
    outside: db,
    connections: db.client.config.pool?.max,
    endsOnCall: true,
    atTimeout: 'release',
  };
}
