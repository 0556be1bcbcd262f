import { EventEmitter } from 'node:events';
import type { Pool, PoolClient } from 'pg';
import { ignore } from '../../common/database.js';
import { notShared } from '../../common/errors.js';
import { oncePerPool } from '../../common/listeners.js';
import { fieldsOf, isOriginal, offers, type Fields } from '../../common/members.js';
import { watchCalls, watchSocket } from '../../common/use-watch.js';
import { isPostgresPool } from '../../pools/recognize.js';
import { driverOf, send } from '../../statements/mysql-send.js';
import { MYSQL2 } from './mysql2.js';
import {
  hasCheckoutHooks,
  OWN_LISTENERS,
  unprotected,
  type Begin,
  type Gate,
  type Library,
  type Orm,
} from './orm.js';
import { POSTGRES_JS } from './postgres-js.js';

interface Drizzle {
  /** The driver's pool or connection. A mysql2/promise pool has its settings in the callback pool inside it. */
  readonly $client?: DriverPool & { readonly pool?: DriverPool };
  readonly session?: { readonly client?: unknown };
  readonly transaction: Begin<Drizzle>;
  execute(sql: string): PromiseLike<unknown>;
}

interface DriverPool {
  readonly options?: { readonly max?: number };
  readonly config?: { readonly connectionLimit?: number };
}

export const DRIZZLE: Orm<Drizzle> = {
  package: 'drizzle-orm',
  tested: ['0.34.0', '0.45.4'],
  privateMembers: {
    session:
      "It has the driver's connection, which shows an adapter's COMMIT and whether an effect has sent anything, and on which late queries are refused.",
  },
  open: (client) =>
    offers(client, 'transaction', 'execute', 'selectDistinct') ? open(client as object as Drizzle) : null,
  isTransaction: (tx) => offers(tx, 'selectDistinct'),
  siteOf({ session }) {
    const connection = fieldsOf(session?.client);
    return MYSQL2.isTransaction(connection) ? (MYSQL2.siteOf?.(connection) ?? null) : null;
  },
  watchUse: ({ session: { client } = {} }) =>
    typeof client === 'function' ? watchCalls(client, ['unsafe', 'savepoint']) : watchSocket(client),
  isPostgresJs3({ $client, session }) {
    const sql = fieldsOf($client ?? session?.client);
    return POSTGRES_JS.isTransaction(sql) && POSTGRES_JS.isPostgresJs3?.(sql as never) === true;
  },
};

const NO_POOL =
  'This Drizzle database has no $client, so the inbox cannot check that it is on a pool, nor handle a lost connection. On a single connection, effects can be lost or repeated.';

/** Its executor would need Drizzle's `sql` tag, for parameters. */
function open(db: Drizzle): Library<Drizzle> {
  const { $client: pool = {} } = db;
  const limit = pool.options?.max ?? (pool.pool ?? pool).config?.connectionLimit;
  const isConnection = offers(pool, 'connect', 'query') && !isPostgresPool(pool);
  if (isConnection || offers(db, 'rollback')) throw notShared('a Drizzle database on a pool');
  const listen =
    isPostgresPool(pool) && pool instanceof EventEmitter
      ? (): (() => void) => dropLostClients(pool)
      : undefined;
  const isKnownDriver = listen !== undefined || offers(pool, 'getConnection');
  // Drizzle takes longer to build a statement than the driver does to send it.
  const runSql = (tx: Drizzle, sql: string): PromiseLike<unknown> => {
    const client = tx.session?.client;
    if (!isKnownDriver || !offers(client, 'query', 'release')) return tx.execute(sql);
    if (listen !== undefined) return (client as PoolClient).query(sql);
    return send(driverOf(client as { readonly connection: object }), sql).then((rows) => [rows]);
  };
  return {
    // A transaction that was abandoned can lose its connection after the pipeline's stop.
    transaction: (work) => db.transaction(work).finally(listen?.()),
    runSql,
    runJoined: listen && runSql,
    outside: db,
    connections: limit === 0 ? undefined : limit,
    atTimeout: isKnownDriver ? 'disconnect' : undefined,
    fence,
    lacksHooks: () =>
      isKnownDriver &&
      isOriginal(db, 'transaction') &&
      isOriginal(db.session, 'transaction') &&
      ![pool, db.$client?.pool].some(hasCheckoutHooks),
    listen,
    hazard: db.$client === undefined ? unprotected(DRIZZLE, NO_POOL) : undefined,
  };
}

/**
 * A nested transaction, and a query that was built earlier, do not pass `tx` again. They keep its session, so the effect gets a
 * session of its own, whose connection refuses statements too.
 */
function fence(tx: Drizzle, { check }: Gate): Drizzle {
  const client = tx.session?.client;
  const checked = (connection: object, name: PropertyKey): unknown => {
    const member: unknown = Reflect.get(connection, name);
    if (typeof member !== 'function' || (name !== 'query' && name !== 'execute')) return member;
    return (...args: unknown[]): unknown => {
      check();
      return Reflect.apply(member, connection, args);
    };
  };
  const session: unknown =
    typeof client === 'object' && client !== null
      ? Object.create(tx.session ?? null, { client: { value: new Proxy(client, { get: checked }) } })
      : tx.session;
  // A copy, because an effect may keep its own state on `tx`, which the next one of a chain must not find.
  const own = Object.assign(Object.create(Reflect.getPrototypeOf(tx)) as Drizzle, tx);
  return new Proxy(own, {
    get(target, name): unknown {
      check();
      if (name === 'session') return session;
      const member: unknown = Reflect.get(target, name);
      return name === 'query' && typeof member === 'object'
        ? relationalOn(session, fieldsOf(member))
        : member;
    },
  });
}

/** The builders of `tx.query` have the session that they were made with. */
function relationalOn(session: unknown, builders: Fields): Fields {
  return new Proxy(builders, {
    get: (_, table): unknown =>
      Object.hasOwn(builders, table)
        ? Object.create(fieldsOf(builders[table]), { session: { value: session } })
        : builders[table],
  });
}

/**
 * Drizzle does not listen for the error event of a lost connection, which would end the process. If the loss fails its BEGIN,
 * it also never releases the client, and a few restarts of the server would use up the pool.
 */
const dropLostClients = oncePerPool((pool: Pool) => {
  const watched = new Set<PoolClient>();
  const watch = (client: PoolClient): void => {
    if (!watched.has(client)) watched.add(client.on('error', dropClient));
  };
  OWN_LISTENERS.add(watch);
  const forget = (client: PoolClient): void => void watched.delete(client);
  pool.on('error', ignore).on('acquire', watch).on('remove', forget);
  return () => {
    pool.off('error', ignore).off('acquire', watch).off('remove', forget);
    for (const client of watched) client.off('error', dropClient);
  };
});

function dropClient(this: PoolClient): void {
  try {
    this.release(true);
    // Its user may still release it, and a second release throws.
    this.release = ignore;
  } catch {
    // It was idle, and the pool has removed it.
  }
}
