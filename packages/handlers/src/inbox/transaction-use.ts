import { beforeCall, type Method } from './common/before-call.js';
import { ignore } from './common/database.js';
import { MysqlSavepoint } from './pools/mysql-savepoint.js';
import { fieldsOf, prismaTransactionId, type Kysely } from './orms/endings.js';
import { has } from './pools/recognize.js';

/*
 * Tells whether an effect has sent anything through its transaction. A proxy around `tx` would give the effect another object, and
 * would miss a service that takes the transaction from its async context. So this looks beneath `tx`, at members that are partly
 * private. If they are not there, the transaction counts as used.
 */

/** Ends the watch, and returns whether the transaction was used meanwhile. */
export type UseWatch = () => boolean;

const UNKNOWN: UseWatch = () => true;

export function watchUse(tx: unknown): UseWatch {
  try {
    return watch(tx);
  } catch {
    // An adapter's proxy may refuse unknown members.
    return UNKNOWN;
  }
}

function watch(value: unknown): UseWatch {
  const tx = fieldsOf(value);
  const offers = (...methods: readonly string[]): boolean => has(tx, 'function', ...methods);
  const call = (method: string): unknown => (tx[method] as Method).call(tx);
  // Reading `connection` of this wrapper would cost every later transaction a savepoint.
  const savepoint = MysqlSavepoint.of(tx);
  if (savepoint !== undefined) return watchCount(() => savepoint.uses);
  if (offers('$queryRawUnsafe')) return watchPrisma(tx['_engine'], prismaTransactionId(tx));
  if (offers('query', 'toSql')) return watchPrisma8(Object.getPrototypeOf(tx) as object);
  if (offers('getUnitOfWork'))
    return anyOf(watchUnitOfWork(call('getUnitOfWork') as UnitOfWork), watch(call('getTransactionContext')));
  if (tx['isTransaction'] === true)
    // The client of a Knex transaction emits an event for each statement, also of a nested one.
    return offers('getExecutor') ? watchKysely(value as Kysely) : watchCalls(tx['client'], ['emit']);
  // Drizzle, whose client is a function on Postgres.js
  if (offers('selectDistinct')) {
    const { client } = fieldsOf(tx['session']);
    return typeof client === 'function' ? watchCalls(client, ['unsafe', 'savepoint']) : watchSocket(client);
  }
  // TypeORM
  if (offers('getRepository')) return watchSocket(fieldsOf(tx['queryRunner'])['databaseConnection']);
  // Sequelize
  if (offers('prepareEnvironment')) return watchSocket(tx['connection']);
  // An adapter's own object may keep its writes for the commit.
  return offers('query', 'release') ? watchSocket(tx) : UNKNOWN;
}

/** @param client a connection of pg or mysql2 */
function watchSocket(client: unknown): UseWatch {
  const socket = fieldsOf(fieldsOf(fieldsOf(client)['connection'] ?? client)['stream']);
  return watchCount(() => socket['bytesWritten']);
}

function watchCount(count: () => unknown): UseWatch {
  const before = count();
  return typeof before === 'number' ? () => count() !== before : UNKNOWN;
}

function watchCalls(
  owner: unknown,
  methods: readonly PropertyKey[],
  matches?: (args: readonly unknown[]) => boolean,
): UseWatch {
  const fields = fieldsOf(owner);
  if (!Object.isExtensible(fields) || methods.some((name) => typeof fields[name] !== 'function'))
    return UNKNOWN;
  let isUsed = false;
  const removals = methods.map((name) =>
    beforeCall(fields, name, (args) => {
      isUsed ||= matches?.(args) ?? true;
      return null;
    }),
  );
  return () => {
    for (const remove of removals) remove();
    return isUsed;
  };
}

/** All transactions of a client share its engine. */
function watchPrisma(engine: unknown, id: unknown): UseWatch {
  if (id === undefined) return UNKNOWN;
  return watchCalls(engine, ['request', 'requestBatch'], ([, options]) => {
    const { interactiveTransaction, transaction } = fieldsOf(options);
    return fieldsOf(interactiveTransaction ?? fieldsOf(transaction)['options'])['id'] === id;
  });
}

/** A transaction inherits from a context. Prepared statements and models use the members of that which have symbols as keys. */
function watchPrisma8(context: object): UseWatch {
  const hidden = Object.getOwnPropertySymbols(context).map((key) => {
    const member = fieldsOf(context)[key];
    return typeof member === 'function' ? watchCalls(context, [key]) : watchCalls(member, ['startActivity']);
  });
  return anyOf(watchCalls(context, ['query', 'execute', 'transaction']), ...hidden);
}

/** Kysely shows its connection only to a callback, which runs before any later statement. */
function watchKysely(trx: Kysely): UseWatch {
  let hasUsed: UseWatch | undefined;
  const use = (connection: object): Promise<void> => {
    hasUsed ??= watchCalls(connection, ['executeQuery', 'streamQuery']);
    return Promise.resolve();
  };
  trx.getExecutor().provideConnection(use).catch(ignore);
  return () => (hasUsed ??= () => false)();
}

/** MikroORM's. */
interface UnitOfWork {
  getPersistStack(): Iterable<unknown>;
  getRemoveStack(): Iterable<unknown>;
  getIdentityMap(): Iterable<unknown>;
}

/** The flush comes after the effect, and may write any entity that the unit of work knows by then. */
function watchUnitOfWork(unit: UnitOfWork): UseWatch {
  const hasEntities = (): boolean =>
    [...unit.getPersistStack(), ...unit.getRemoveStack(), ...unit.getIdentityMap()].length > 0;
  return hasEntities() ? UNKNOWN : hasEntities;
}

function anyOf(...watches: readonly UseWatch[]): UseWatch {
  return () => watches.map((end) => end()).includes(true);
}
