import {
  eventsIn,
  INBOX_NEEDS,
  keepingOrder,
  markAsSharing,
  ignoreCheckOf,
  routeCheckOf,
  setIgnoreCheck,
  routerKindOf,
  setInboxAccess,
  setRouteCheck,
  type BatchContext,
  type Finding,
  type HandlerContext,
  type HandlerParts,
  type OutboxEvent,
  type PipelineResource,
} from '@strandline/core';
import { checkedEffect, ownHandler } from '@strandline/core/mistakes';
import type { Pool as MysqlPool, PoolConnection } from 'mysql2/promise';
import type { Pool as PostgresPool, PoolClient } from 'pg';
import type { InboxAdapter, OrmClient, TransactionOf } from './common/adapter.js';
import { runBatch } from './common/batch.js';
import type { Database } from './common/database.js';
import { diagnoseInbox } from './common/diagnose.js';
import { configError, givenBatchError } from './common/errors.js';
import { Inbox } from './common/inbox.js';
import { libraryOf } from './orms/libraries/recognize.js';
import { Listeners } from './common/listeners.js';
import { MysqlDatabase } from './pools/mysql.js';
import { inboxNeeds, isInPlace, sessionOf } from './statements/needs.js';
import { validate, type InboxOptions, type ValidOptions } from './common/options.js';
import { OrmDatabase } from './orms/database.js';
import { OrmAddress } from './orms/address.js';
import { fencing } from './common/fencing.js';
import { isMysqlPool, isPostgresPool, unsupportedClient } from './pools/recognize.js';
import { PostgresDatabase } from './pools/postgres.js';
import { inboxResources } from './common/resources.js';
import { ServerWatch } from './common/server-watch.js';
import { SharingInbox } from './sharing/shared.js';
import { warningIfUnused } from './unused-transaction.js';

/** Applies an event with SQL on `tx`, the ORM's transaction or a connection with an open one. */
export type Effect<Tx> = (tx: Tx, event: OutboxEvent, ctx: HandlerContext) => unknown;

/** Applies the events of a batch that are not recorded yet, in order. It is not called when there are none. */
export type BatchEffect<Tx, Context extends HandlerContext = HandlerContext> = (
  tx: Tx,
  events: readonly OutboxEvent[],
  ctx: Context,
) => unknown;

/**
 * A handler whose SQL effect happens exactly once for each event: the effect and a record of the event commit in one
 * transaction. A recorded event is skipped. If another process is handling the event, this one waits for the outcome.
 *
 * The effect must not run COMMIT, ROLLBACK or DDL on `tx`. A query on `tx` after the effect has ended is rejected. If
 * `ctx.signal` aborts during the effect, the transaction is rolled back and `tx` is closed.
 *
 * @param client the application's client of Prisma, Drizzle, Kysely, TypeORM, Knex or Sequelize; an `InboxAdapter` for another
 * library; or a pg or mysql2/promise pool. The inbox does not close it.
 * @throws InboxError `INBOX_CONFIG`. The handler rejects with errors of the effect or the server, and with `INBOX_…`.
 */
export function inbox(
  pool: PostgresPool,
  effect: Effect<PoolClient>,
  options?: InboxOptions,
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
export function inbox<Tx>(
  adapter: InboxAdapter<Tx>,
  effect: Effect<Tx>,
  options?: InboxOptions,
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
export function inbox<Client extends OrmClient>(
  client: Client,
  effect: Effect<TransactionOf<Client>>,
  options?: InboxOptions,
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
export function inbox(
  pool: MysqlPool,
  effect: Effect<PoolConnection>,
  options?: InboxOptions,
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
export function inbox<Tx>(
  client: unknown,
  given: Effect<Tx>,
  options: InboxOptions = {},
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void> {
  const { opened, parts, listeners, database, valid } = open<Tx>(client, given, options);
  const effect = warningIfUnused(fencing(database, checkedEffect(given)));
  const sharing = valid.shareTransactions ? new SharingInbox(opened, effect) : null;
  const handle = (event: OutboxEvent, ctx: HandlerContext & Partial<BatchContext>): Promise<void> => {
    listeners.add();
    const paced = sharing?.handle(event, ctx);
    if (paced) return paced;
    if (Array.isArray(event)) return Promise.reject(givenBatchError());
    if (ctx.fail === undefined) return opened.run([event], ctx, (tx) => effect(tx, event, ctx), true);
    // As a route in a batch, the effect can report its event. The record must not commit then, or the retry would skip it.
    return runBatch(opened, [event], ctx, (tx, _, observed) => effect(tx, event, observed));
  };
  const handler = Object.assign(ownHandler(keepingOrder(handle)), parts);
  if (sharing !== null) markAsSharing(handler, sharing.pace);
  setRouteCheck(handler, routeCheckOf(given));
  setIgnoreCheck(handler, ignoreCheckOf(given));
  setInboxAccess(handler, opened.lasting);
  return handler;
}

/**
 * `inbox` for a pipeline with `batch`: one transaction for the events of a batch that are not recorded yet. If the effect
 * calls `ctx.fail`, the transaction is rolled back, and the effect runs again without the failed events and the later
 * events of their keys. In a pipeline without `batch`, each event is a batch of one.
 */
export function batchInbox(
  pool: PostgresPool,
  effect: BatchEffect<PoolClient, BatchContext>,
  options?: InboxOptions,
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void>;
export function batchInbox<Tx>(
  adapter: InboxAdapter<Tx>,
  effect: BatchEffect<Tx, BatchContext>,
  options?: InboxOptions,
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void>;
export function batchInbox<Client extends OrmClient>(
  client: Client,
  effect: BatchEffect<TransactionOf<Client>, BatchContext>,
  options?: InboxOptions,
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void>;
export function batchInbox(
  pool: MysqlPool,
  effect: BatchEffect<PoolConnection, BatchContext>,
  options?: InboxOptions,
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void>;
export function batchInbox<Tx>(
  client: unknown,
  given: BatchEffect<Tx, BatchContext>,
  options: InboxOptions = {},
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void> {
  const { opened, parts, listeners, database, valid } = open<Tx>(client, given, options);
  if (valid.shareTransactions)
    throw configError(
      'shareTransactions is an option of inbox(). The events of batchInbox() share a transaction already.',
    );
  const effect = warningIfUnused(fencing(database, checkedEffect(given)));
  const handle = (events: readonly OutboxEvent[], ctx: HandlerContext): Promise<void> => {
    listeners.add();
    return runBatch(opened, eventsIn(events), ctx, effect);
  };
  const handler = Object.assign(ownHandler(keepingOrder(handle)), parts);
  setRouteCheck(handler, routeCheckOf(given));
  setIgnoreCheck(handler, ignoreCheckOf(given));
  setInboxAccess(handler, opened.lasting);
  return handler;
}

function open<Tx>(
  client: unknown,
  effect: unknown,
  options: InboxOptions,
): {
  readonly opened: Inbox<Tx>;
  readonly parts: HandlerParts;
  readonly listeners: Listeners;
  readonly database: Database<Tx>;
  readonly valid: ValidOptions;
} {
  const valid = validate(options);
  checkEffect(effect);
  // A Knex instance is a function. Anything else that is no object has none of the members that are looked for.
  const known = Object(client) as object;
  const watch = valid.detectFailover ? ServerWatch.of(known) : null;
  const found = databaseOf(known, valid, watch);
  // The overloads tie the type of the transaction to the type of the client.
  const database = found as Database<Tx>;
  const orm = found instanceof OrmDatabase ? found : null;
  const listeners = new Listeners([
    database.listen,
    watch === null || orm !== null ? undefined : (): (() => void) => ServerWatch.listen(known),
  ]);
  const opened = new Inbox(database, valid, watch, known, effect);
  const parts: HandlerParts = {
    async open(request): Promise<void> {
      listeners.open(request);
      await orm?.start(request);
    },
    // The client stays open, because it belongs to the application.
    close: () => opened.endChains().then(listeners.close),
    async diagnose(): Promise<readonly Finding[]> {
      const table = await database.table();
      const facts = { ...(await table.inspect(valid.create)), user: (await sessionOf(table)).user };
      return diagnoseInbox({ ...facts, hazards: orm?.hazards });
    },
    async resources(pipelines, scope): Promise<readonly PipelineResource[]> {
      const table = await database.table();
      // The listing reports a database that cannot be asked.
      const isHome = await isInPlace(table, scope?.place).catch(() => false);
      return inboxResources(table, { ...scope, name: valid.name, pipelines, isHome });
    },
    ...{ [INBOX_NEEDS]: async () => [await inboxNeeds(await database.table(), valid.create)] },
  };
  return { opened, parts, listeners, database, valid };
}

function checkEffect(effect: unknown): asserts effect is object {
  if (typeof effect !== 'function') throw configError('The inbox effect must be a function.');
  if (routerKindOf(effect) === 'route')
    throw configError(
      'The inbox was given route(), which does not pass the transaction on. Use routeEffect(), whose functions take (tx, event, ctx).',
    );
  if ('diagnose' in effect)
    throw configError(
      'The inbox was given a handler, such as a webhook or another inbox, in place of an effect. An effect takes (tx, event, ctx). Call that handler after the inbox.',
    );
}

function databaseOf(client: object, options: ValidOptions, watch: ServerWatch | null): Database<unknown> {
  if (isPostgresPool(client)) return new PostgresDatabase(client, options);
  if (isMysqlPool(client)) return new MysqlDatabase(client, options);
  const library = libraryOf(client);
  if (library === null) throw unsupportedClient(client);
  return new OrmDatabase(library, options, watch && OrmAddress.of(watch));
}
