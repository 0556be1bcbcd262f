import type { PoolConnection } from 'mysql2/promise';
import type { PoolClient } from 'pg';
import type { Method } from '../common/before-call.js';
import { transactionOver, type Fence } from '../common/database.js';
import { fieldsOf } from '../common/members.js';

/*
 * Part of an effect can outlive it, as when one branch of `Promise.all` fails while another goes on. Its next statement would commit
 * by itself, or in the transaction of the event that has the connection by then, and the retry would repeat it. The connection
 * cannot tell who calls it. So each effect gets a proxy of its own, which refuses statements once that effect has ended.
 */

/** The methods that send statements, and how each reports that it is refused. */
type Refusals = ReadonlyMap<PropertyKey, Method>;

/** By each fenced method: the method itself. */
const originals = new WeakMap<object, Method>();

/** @param follow fences what a member has or returns */
function fenced<Target extends object>(
  target: Target,
  fence: Fence,
  refusals: Refusals,
  follow: (name: PropertyKey, value: unknown) => unknown = (_name, value) => value,
): Target {
  // An effect may replace a method by a wrapper of it. That stays on the connection, and must go on working for its next user.
  let replacements = 0;
  return new Proxy(target, {
    get(_, name): unknown {
      const member: unknown = Reflect.get(target, name);
      const refuse = refusals.get(name);
      if (typeof member !== 'function' || name === 'constructor') return follow(name, member);
      if (refuse === undefined && Object.hasOwn(target, name)) return member;
      const before = replacements;
      const method: Method = (...args) =>
        refuse !== undefined && fence.isClosed && before === replacements
          ? refuse(...args)
          : follow(name, Reflect.apply(member, target, args));
      originals.set(method, member as Method);
      return method;
    },
    set(_, name, value: object): boolean {
      if (refusals.has(name)) replacements += 1;
      return Reflect.set(target, name, originals.get(value) ?? value);
    },
  });
}

function refusing(names: readonly string[], refuse: Method): Refusals {
  return new Map(names.map((name) => [name, refuse]));
}

function rejected(): Promise<never> {
  return Promise.reject(transactionOver());
}

/** Returns false if there is no callback. */
function callBack(...candidates: unknown[]): boolean {
  const callback = candidates.find((one): one is Method => typeof one === 'function');
  if (callback !== undefined) process.nextTick(callback, transactionOver());
  return callback !== undefined;
}

interface Submittable {
  callback?: unknown;
  handleError(error: Error, connection: unknown): void;
}

/** Each form of `query` fails in the way that it does on a closed client. */
export function fencePostgres(tx: PoolClient, fence: Fence): PoolClient {
  const refuse: Method = (config, ...rest) => {
    const { submit, callback } = fieldsOf(config);
    if (typeof submit !== 'function') return callBack(...rest, callback) ? undefined : rejected();
    const query = config as Submittable;
    query.callback ??= rest.find((one) => typeof one === 'function');
    process.nextTick(() => {
      query.handleError(transactionOver(), fieldsOf(tx)['connection']);
    });
    return query;
  };
  return fenced(tx, fence, refusing(['query'], refuse));
}

const MYSQL_METHODS = ['query', 'execute', 'prepare', 'beginTransaction', 'commit', 'rollback'];
const WITH_PROMISES = refusing(MYSQL_METHODS, rejected);
const WITH_CALLBACKS = refusing(MYSQL_METHODS, (...args) => {
  if (!callBack(...args)) throw transactionOver();
});

/** The driver's connection inside the wrapper, and a prepared statement, send statements too. */
export function fenceMysql(tx: PoolConnection, fence: Fence): PoolConnection {
  const follow = (name: PropertyKey, value: unknown): unknown => {
    if (name === 'connection') return fenced(value as object, fence, WITH_CALLBACKS, follow);
    if (name === 'promise') return fenced(value as object, fence, WITH_PROMISES, follow);
    return name === 'prepare' && value instanceof Promise
      ? value.then((statement: object) => fenced(statement, fence, WITH_PROMISES))
      : value;
  };
  return fenced(tx, fence, WITH_PROMISES, follow);
}
