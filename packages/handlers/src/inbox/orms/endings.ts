import { beforeCall, type Method } from '../common/before-call.js';
import { ignore } from '../common/database.js';
import { has } from '../pools/recognize.js';

/*
 * The calls with which each library ends a transaction. An adapter does not name its library, so that is recognized by the
 * transaction. Some of the members below are private, like those in `transaction-use.ts`. If a release of the library changes one,
 * `canHoldCommit` finds that out before the first event.
 *
 * Only calls that write nothing belong here. MikroORM's `em.commit()`, for one, flushes first.
 */

/** `release` returns the connection to the pool, or is a timeout that is about to. */
export type Ending = 'commit' | 'rollback' | 'release';

/** Returns the promise for which the call must wait, or null to let it pass at once. */
export type EndingListener = (ending: Ending) => Promise<void> | null;

type Fields = Readonly<Record<PropertyKey, unknown>>;

/** An object of the library, and for each of its methods, how a call with these arguments ends the transaction. */
interface Site {
  readonly owner: object;
  readonly methods: Readonly<Record<string, (...args: unknown[]) => Ending | null>>;
  /** When the library will roll back without any of these calls, on the monotonic clock. */
  readonly expiresAt?: number | undefined;
  /** Rolls back in place of the library's timer. */
  readonly expire?: () => void;
}

export interface Kysely {
  getExecutor(): { provideConnection(use: (connection: object) => Promise<void>): Promise<void> };
}

/** Milliseconds by which a listener comes before the library's timer. Its statement need only be sent first. */
const HEAD_START = 20;

const BY_NAME = { commit: () => 'commit', rollback: () => 'rollback' } satisfies Site['methods'];
const BY_QUERY = { query: endingOf, release: () => 'release' } satisfies Site['methods'];

/** The inbox's own rollbacks say `NO RELEASE`, and so do not match. */
function endingOf(query: unknown): Ending | null {
  const text = typeof query === 'string' ? query : fieldsOf(query)['sql'];
  const match = typeof text === 'string' ? /^\s*(commit|rollback)(?:\s+work)?[\s;]*$/i.exec(text) : null;
  return (match?.[1]?.toLowerCase() as Ending | undefined) ?? null;
}

/** Kysely shows its connection only to a callback, so its transaction is returned as it is. */
function siteOf(value: unknown): Site | Kysely | null {
  const tx = fieldsOf(value);
  const offers = (...methods: readonly string[]): boolean => has(tx, 'function', ...methods);
  if (offers('$queryRawUnsafe')) return prismaSite(tx);
  // MikroORM runs on Knex, and from version 7 on Kysely.
  if (offers('getTransactionContext')) return siteOf((tx['getTransactionContext'] as Method).call(tx));
  // TypeORM's EntityManager, and its QueryRunner
  if (has(tx, 'object', 'queryRunner')) return siteOf(tx['queryRunner']);
  if (offers('commitTransaction', 'getTable')) return { owner: tx, methods: BY_QUERY };
  // Drizzle, and a connection of mysql2 or mariadb
  if (offers('selectDistinct')) return siteOf(fieldsOf(tx['session'])['client']);
  if (offers('beginTransaction', 'changeUser'))
    return { owner: tx, methods: { ...BY_NAME, ...BY_QUERY, execute: endingOf } };
  // Knex and Sequelize
  if (offers('commit', 'queryBuilder') || offers('commit', 'prepareEnvironment'))
    return { owner: tx, methods: BY_NAME };
  return offers('getExecutor') && tx['isTransaction'] === true ? (value as Kysely) : null;
}

const PRISMA_SCOPE = Symbol.for('prisma.client.transaction.scope_context');

export function prismaTransactionId(tx: Fields): unknown {
  return fieldsOf(tx[PRISMA_SCOPE])['txId'] ?? tx[Symbol.for('prisma.client.transaction.id')];
}

/** All transactions of a client share its engine. A nested one has its parent's id; releases without nesting have no scope. */
function prismaSite(tx: Fields): Site | null {
  const txId = prismaTransactionId(tx);
  const { scopeState } = fieldsOf(tx[PRISMA_SCOPE]);
  const engine = fieldsOf(tx['_engine']);
  if (txId === undefined || !has(engine, 'function', 'transaction')) return null;
  let isExpiring = false;
  const transaction = (action: unknown, _headers: unknown, info: unknown): Ending | null => {
    const { length: depth = 1 } = fieldsOf(fieldsOf(scopeState)['stack']);
    const isOwn = fieldsOf(info)['id'] === txId && depth === 1 && !isExpiring;
    return isOwn && (action === 'commit' || action === 'rollback') ? action : null;
  };
  // The ROLLBACK fails on a connection that was closed. In Prisma 6's timer that is an unhandled rejection, which ends the process.
  // 7.10 catches it, and keeps its timer because its error names the timeout.
  const expire = (): void => {
    if (/^(?:7\.\d\d|[89]\.|\d\d)/.test(String(tx['_clientVersion']))) return;
    isExpiring = true;
    Promise.resolve((engine['transaction'] as Method).call(engine, 'rollback', {}, { id: txId })).catch(
      ignore,
    );
  };
  return { owner: engine, methods: { transaction }, expiresAt: prismaExpiries(engine).get(txId), expire };
}

const expiriesByEngine = new WeakMap<object, Map<unknown, number>>();

/** By the ids of the open transactions. Only the call that starts one shows its timeout, so the engine stays observed. */
function prismaExpiries(engine: Fields): ReadonlyMap<unknown, number> {
  const known = expiriesByEngine.get(engine);
  if (known !== undefined) return known;
  const expiries = new Map<unknown, number>();
  const original = engine['transaction'] as Method;
  Reflect.set(engine, 'transaction', async (...args: unknown[]): Promise<unknown> => {
    const { id, timeout } = fieldsOf(args[2]);
    expiries.delete(id);
    const result = await original.apply(engine, args);
    if (args[0] === 'start' && typeof timeout === 'number')
      expiries.set(fieldsOf(result)['id'], performance.now() + timeout);
    return result;
  });
  expiriesByEngine.set(engine, expiries);
  return expiries;
}

/** For an adapter's own object, such as `{ connection, pending }`. Of two transactions, either could be the inbox's. */
function siteWithin(tx: unknown): Site | Kysely | null {
  const members = Object.values(Object.getOwnPropertyDescriptors(fieldsOf(tx)));
  const sites = members.flatMap(({ value }) => siteOf(value) ?? []);
  const owners = new Set(sites.map((site) => ('owner' in site ? site.owner : site)));
  return owners.size === 1 ? (sites[0] ?? null) : null;
}

/** For mysql2's own connection. A query without a callback returns an emitter, and cannot be made to wait. */
function driverSite(owner: object | undefined): Site | null {
  const query = (...args: unknown[]): Ending | null =>
    typeof args.at(-1) === 'function' ? endingOf(args[0]) : null;
  return owner === undefined ? null : { owner, methods: { ...BY_NAME, ...BY_QUERY, query, execute: query } };
}

/**
 * Calls the listener before the library ends this transaction, or never if the library is unknown.
 * @param findHidden returns the mysql2 connection of a transaction that does not show it
 * @returns the function that removes the listener
 */
export function watchEnding(
  tx: unknown,
  listener: EndingListener,
  findHidden: () => object | undefined,
): () => void {
  let removals: (() => void)[] | null = [];
  const watch = ({ owner, methods, expiresAt, expire = ignore }: Site): void => {
    if (expiresAt !== undefined) {
      const left = Math.max(0, expiresAt - HEAD_START - performance.now());
      // The listener's statements are sent between the two timers.
      const timers = [(): void => void listener('release'), expire].map((step) =>
        setTimeout(step, left).unref(),
      );
      removals?.push(() => {
        for (const timer of timers) clearTimeout(timer);
      });
    }
    for (const [name, classify] of Object.entries(methods)) {
      if (!has(owner, 'function', name)) continue;
      removals?.push(
        beforeCall(owner, name, (args) => {
          const ending = classify(...args);
          return ending === null ? null : listener(ending);
        }),
      );
    }
  };
  const watchKysely = (owner: object): Promise<void> => {
    watch({ owner, methods: { executeQuery: endingOf } });
    return Promise.resolve();
  };
  try {
    const site = siteOf(tx) ?? siteWithin(tx) ?? driverSite(findHidden());
    if (site !== null && 'owner' in site) watch(site);
    else site?.getExecutor().provideConnection(watchKysely).catch(ignore);
  } catch {
    // A proxy may refuse unknown members, and MikroORM's global manager refuses to name a transaction. Both count as unknown.
  }
  return () => {
    for (const remove of removals ?? []) remove();
    removals = null;
  };
}

/** Knex's transaction is a function. */
export function fieldsOf(value: unknown): Fields {
  return Object(value) as Fields;
}
