import { prismaExecutor } from '@strandline/outbox';
import { messageOf } from '@strandline/sql';
import { beforeCall, type Method } from '../../common/before-call.js';
import { ignore } from '../../common/database.js';
import { notShared } from '../../common/errors.js';
import { fieldsOf, isOriginal, offers, type Fields } from '../../common/members.js';
import { UNKNOWN, watchCalls } from '../../common/use-watch.js';
import { hasCheckoutHooks, type Gate, type Library, type Orm } from './orm.js';
import type { Ending } from './site.js';

/** Milliseconds: the longest delay of a timer. `handlerTimeout` limits the transaction instead. */
const NO_LIMIT = 2_147_483_647;
/** Accelerate's error P6005. The limit depends on the project's settings. */
const ACCELERATE_LIMIT = /limited to a max timeout of (\d+) ?ms/;
const SCOPE = Symbol.for('prisma.client.transaction.scope_context');

type Prisma = Parameters<typeof prismaExecutor>[0] & {
  readonly $connect?: unknown;
  readonly _engineConfig?: { readonly accelerateUrl?: string; readonly adapter?: unknown };
  readonly _originalClient?: unknown;
  $transaction(
    work: (tx: Prisma) => Promise<void>,
    options: { readonly maxWait: number; readonly timeout: number },
  ): Promise<unknown>;
};

/** Up to version 7. All transactions of a client share its engine, so each call to that is matched by the transaction's id. */
export const PRISMA: Orm = {
  package: '@prisma/client',
  tested: ['6.17.1', '7.10.1'],
  privateMembers: {
    _engineConfig: 'Nothing public tells that a client uses Accelerate. Without it, that is assumed.',
    _engine: "Its calls show an adapter's COMMIT and timeout, and whether an effect has sent anything.",
    'prisma.client.transaction.scope_context': "This symbol has the transaction's id and its nesting.",
    'prisma.client.transaction.id': 'This symbol has the id in releases without nesting.',
    _originalClient:
      'Its classes show whether `$transaction` is overridden. Without it, there is no fence and no chain.',
    _createItxClient: 'It makes the client of one effect. Without it, there is no fence and no chain.',
    _createPrismaPromise: "It shows that method's argument, with the same consequence.",
    _request: "The client of one effect refuses it after the effect's end, with the same consequence.",
    _clientVersion: 'The timer of releases before 7.10 can end the process. Without it, that is assumed.',
  },
  open: (client) => (offers(client, '$queryRawUnsafe') ? open(client as object as Prisma) : null),
  isTransaction: (tx) => offers(tx, '$queryRawUnsafe'),

  siteOf(tx) {
    const [engine, id] = [fieldsOf(tx['_engine']), idOf(tx)];
    // A nested transaction has its parent's id.
    const stack = tx[SCOPE] === undefined ? [id] : fieldsOf(fieldsOf(tx[SCOPE])['scopeState'])['stack'];
    if (id === undefined || !Array.isArray(stack) || !offers(engine, 'transaction')) return null;
    let isExpiring = false;
    const transaction = (action: unknown, _headers: unknown, info: unknown): Ending | null => {
      const isOwn = fieldsOf(info)['id'] === id && stack.length === 1 && !isExpiring;
      return isOwn && (action === 'commit' || action === 'rollback') ? action : null;
    };
    // The ROLLBACK fails on a connection that was closed. In Prisma 6's timer that is an unhandled rejection, which ends the process.
    // 7.10 catches it, and keeps its timer because its error names the timeout.
    const expire = (): void => {
      if (/^(?:7\.\d\d|[89]\.|\d\d)/.test(String(tx['_clientVersion']))) return;
      isExpiring = true;
      Promise.resolve((engine['transaction'] as Method).call(engine, 'rollback', {}, { id })).catch(ignore);
    };
    return { owner: engine, methods: { transaction }, expire };
  },

  // Only the call that starts a transaction shows its timeout.
  observeStart(earlier) {
    const expiries = new Map<unknown, number>();
    const remove = beforeCall(fieldsOf(earlier['_engine']), 'transaction', ([action, , options]) => {
      const { timeout } = fieldsOf(options);
      if (action !== 'start' || typeof timeout !== 'number') return null;
      const note = (info: unknown): unknown =>
        expiries.set(fieldsOf(info)['id'], performance.now() + timeout);
      return (result) => void Promise.resolve(result).then(note, ignore);
    });
    return (begun) => {
      remove();
      return begun && expiries.get(idOf(begun));
    };
  },

  watchUse(tx) {
    const id = idOf(tx);
    if (id === undefined) return UNKNOWN;
    return watchCalls(tx['_engine'], ['request', 'requestBatch'], ([, options]) => {
      const { interactiveTransaction, transaction } = fieldsOf(options);
      return fieldsOf(interactiveTransaction ?? fieldsOf(transaction)['options'])['id'] === id;
    });
  },
};

function idOf(tx: Fields): unknown {
  return fieldsOf(tx[SCOPE])['txId'] ?? tx[Symbol.for('prisma.client.transaction.id')];
}

/** Accelerate has a limit of its own on a transaction. It either refuses a longer timeout or shortens it silently. */
function open(client: Prisma): Library<Prisma> {
  if (client.$connect === undefined) throw notShared("Prisma's client");
  const { _engineConfig: config } = client;
  let limit = NO_LIMIT;
  const transaction = async (work: (tx: Prisma) => Promise<void>): Promise<unknown> => {
    const timeout = limit;
    try {
      return await client.$transaction(work, { maxWait: timeout, timeout });
    } catch (error) {
      const allowed = Number(ACCELERATE_LIMIT.exec(messageOf(error))?.[1] ?? timeout);
      if (allowed >= timeout) throw error;
      limit = allowed;
      return transaction(work);
    }
  };
  const mayEndUnasked = (): boolean =>
    limit < NO_LIMIT || config === undefined || config.accelerateUrl !== undefined;
  // An override may pass its own view of the transaction, which a fence would drop.
  const isPlain = (): boolean => isOriginal(client, '$transaction', client._originalClient);
  return {
    transaction,
    fence: (tx, gate) => (isPlain() ? (fence(fieldsOf(tx), gate) as Prisma | null) : null),
    lacksHooks: () => isPlain() && !mayEndUnasked() && (!config?.adapter || isPlainAdapter(config.adapter)),
    runSql: (tx, sql) => run(tx, sql, []),
    runBound: run,
    outside: client,
    atTimeout: 'release',
    get mayEndUnasked(): boolean {
      return mayEndUnasked();
    },
  };
}

/** The driver adapter keeps a pool that the application has given it in a private field. */
function isPlainAdapter(adapter: unknown): boolean {
  return isOriginal(adapter, 'connect') && !Object.values(fieldsOf(adapter)).some(hasCheckoutHooks);
}

/**
 * Has Prisma make a second client for the same transaction, on top of a proxy. Models, extensions, `$parent` and nested transactions
 * are then all bound to that proxy, and each of their queries passes its `_request`.
 */
function fence(tx: Fields, { check, track }: Gate): unknown {
  if (!offers(tx, '_createItxClient', '_createPrismaPromise', '_request')) return null;
  const get = (client: Fields, name: PropertyKey): unknown => {
    const member = client[name];
    if (name === '_request' || (name === '_transactionWithCallback' && member !== undefined))
      return function (this: unknown, ...args: unknown[]): unknown {
        check();
        return track((member as Method).apply(this, args) as Promise<unknown>);
      };
    // A symbol leads to the client beneath the models.
    const isClient = (typeof name === 'symbol' || name === '_appliedParent') && offers(member, '_request');
    return isClient ? new Proxy(fieldsOf(member), { get }) : member;
  };
  let transaction: unknown;
  const note = (own: unknown): unknown => (transaction = own);
  void ((tx['_createPrismaPromise'] as Method)(note) as PromiseLike<unknown>).then(ignore);
  const { scopeId, scopeState } = fieldsOf(tx[SCOPE]);
  return (tx['_createItxClient'] as Method).call(new Proxy(tx, { get }), transaction, scopeId, scopeState);
}

/**
 * Prisma runs the statements of one tick as a batch. If one fails, such as the last of a failed effect, it skips those behind it
 * and resolves them with undefined.
 */
async function run(tx: Prisma, sql: string, values: readonly string[]): Promise<unknown> {
  const send = (): Promise<unknown> => prismaExecutor(tx, 'postgres').run(sql, values);
  let result = await send();
  while (result === undefined) result = await send();
  return result;
}
