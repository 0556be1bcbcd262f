import { appendFileSync } from 'node:fs';
import type { DatabaseKind } from '@strandline/test-kit';
import {
  inbox,
  type HandlerContext,
  type InboxAdapter,
  type InboxOptions,
  type OutboxEvent,
} from 'strandline';
import type { Handle, InboxDatabase } from '../../shared/inbox-database.js';
import { AppFolder, ormsOn } from '../outbox-libraries/orm-apps.js';
import type { Orm } from '../outbox-libraries/orm-sources.js';

export type ClientName = Orm | 'pool' | 'typeorm-transactional';

export const clientsOn = (kind: DatabaseKind): ClientName[] => [
  'pool',
  ...ormsOn(kind),
  'typeorm-transactional',
];

/** An effect's transaction, whatever the client. */
export interface Transaction {
  run(sql: string): Promise<unknown>;
  /** Whether an effect can send `SAVEPOINT` itself, and go on after an error. */
  readonly hasRawSavepoints: boolean;
  /** Null if the client has no nested transactions. */
  readonly nested: ((work: (inner: Transaction) => Promise<void>) => Promise<unknown>) | null;
  /** Null if the client has no hook for a commit. */
  readonly onCommit: ((hook: () => void) => unknown) | null;
}

export type ClientEffect = (tx: Transaction, event: OutboxEvent, ctx: HandlerContext) => Promise<void>;

export interface Client {
  inbox(effect: ClientEffect, options: InboxOptions): Handle;
  close(): Promise<unknown>;
}

/** The exports of `db.ts`. */
interface App {
  readonly client: InboxAdapter<object>;
  readonly adapter?: InboxAdapter<object>;
  readonly aroundEffect?: (effect: () => Promise<void>) => Promise<void>;
  readonly run: (tx: object, sql: string) => Promise<unknown>;
  readonly nested: (tx: object, work: (inner: object) => Promise<void>) => Promise<unknown>;
  readonly onCommit?: (tx: object, hook: () => void) => unknown;
  readonly close: () => Promise<unknown>;
}

/** How an application runs code after the commit of an effect. It is appended to `db.ts`. The other libraries have no such hook. */
const HOOKS: Partial<Record<ClientName, string>> = {
  sequelize: 'export const onCommit = (tx, hook) => tx.afterCommit(hook);',
  knex: 'export const onCommit = (tx, hook) => void tx.executionPromise.then(hook).catch(() => {});',
  mikro:
    'export const onCommit = (tx, hook) => tx.getEventManager().registerSubscriber({ afterTransactionCommit: async () => hook() });',
  // A subscriber belongs to the data source, and is also called when a savepoint is released.
  typeorm: `
dataSource.subscribers.push({
  async afterTransactionCommit({ queryRunner }) {
    if (!queryRunner.isTransactionActive) await Promise.all((queryRunner.data.hooks ?? []).splice(0).map(async (hook) => hook()));
  },
});
export const onCommit = (tx, hook) => (tx.queryRunner.data.hooks ??= []).push(hook);`,
  // Middleware belongs to the client, and learns of each statement whether it has committed. The outcome is `unknown` for the whole
  // transaction once a statement has failed outside Prisma's own nested transactions, so under sharing for the other events too.
  prisma8: `
const hooks = [];
function activityFinalized(activity, { outcome }) {
  if (outcome !== 'rolled-back') hooks[/AS hook_(\\d+)/.exec(activity.plan?.ast.parts?.[0] ?? '')?.[1]]?.();
}
export const onCommit = (tx, hook) => run(tx, 'SELECT 1 AS hook_' + (hooks.push(hook) - 1));`,
  // The guide's recipe, under a name of its own because two run at once. The library calls hooks from a timer, where an error
  // would end the process.
  'typeorm-transactional': `
import * as library from 'typeorm-transactional';
const connectionName = import.meta.url;
library.initializeTransactionalContext({ storageDriver: library.StorageDriver.AUTO, maxHookHandlers: 1_000 });
library.addTransactionalDataSource({ name: connectionName, dataSource });
export const adapter = {
  transaction: (work) => library.runInTransaction(() => work(dataSource.manager), { connectionName, propagation: library.Propagation.REQUIRES_NEW }),
  runSql: run,
};
export const aroundEffect = (effect) => library.runInTransaction(effect, { connectionName });
export const onCommit = (_tx, hook) => library.runOnTransactionCommit(() => (async () => hook())().catch(() => {}));`,
};

export const hasHooks = (name: ClientName): boolean => name in HOOKS;

export async function openClient(name: ClientName, db: InboxDatabase): Promise<Client> {
  if (name === 'pool') return poolClient(db);
  const options = name === 'prisma8' ? "middleware: [{ name: 'hooks', activityFinalized }]," : '';
  using folder = await AppFolder.create(name === 'typeorm-transactional' ? 'typeorm' : name, db.url, {
    options,
  });
  appendFileSync(folder.file('db.ts'), HOOKS[name] ?? '');
  const app = (await import(folder.file('db.ts'))) as App;
  const { onCommit, aroundEffect = (effect: () => Promise<void>) => effect() } = app;
  // Postgres.js fails a transaction for any failed query outside its own savepoints. Prisma prepares each statement, and MySQL
  // cannot prepare SAVEPOINT.
  const hasRawSavepoints = name !== 'adapter' && (name !== 'prisma' || db.isPostgres);
  const wrap = (tx: object): Transaction => ({
    run: (sql) => app.run(tx, sql),
    hasRawSavepoints,
    nested: name === 'kysely' ? null : (work) => app.nested(tx, (inner) => work(wrap(inner))),
    onCommit: onCommit === undefined ? null : (hook) => onCommit(tx, hook),
  });
  return {
    inbox: (effect, given) =>
      inbox(
        app.adapter ?? app.client,
        (tx, event, ctx) => aroundEffect(() => effect(wrap(tx), event, ctx)),
        given,
      ),
    close: app.close,
  };
}

function poolClient(db: InboxDatabase): Client {
  const { pool } = db.open(10);
  return {
    inbox: (effect, options) =>
      db.handlerOn(
        pool,
        (tx, event, ctx) =>
          effect(
            { run: (sql) => tx.run(sql), hasRawSavepoints: true, nested: null, onCommit: null },
            event,
            ctx,
          ),
        options,
      ),
    // The database ends its pools.
    close: () => Promise.resolve(),
  };
}
