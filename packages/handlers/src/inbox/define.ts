import {
  eventsIn,
  keepingOrder,
  type BatchContext,
  type Finding,
  type HandlerContext,
  type HandlerParts,
  type OutboxEvent,
} from '@strandline/core';
import type { Pool as MysqlPool, PoolConnection } from 'mysql2/promise';
import type { Pool as PostgresPool, PoolClient } from 'pg';
import { runBatch } from './batch.js';
import { configError, givenBatchError } from './errors.js';
import { Inbox } from './inbox.js';
import { MysqlDatabase } from './mysql.js';
import { validate, type InboxOptions } from './options.js';
import { isPostgresPool, checkedPool } from './pools.js';
import { PostgresDatabase } from './postgres.js';
import { inboxResources } from './resources.js';
import { ServerWatch } from './server-watch.js';

/** Applies an event with SQL on `tx`, a connection with an open transaction. */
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
 * The effect must not run COMMIT, ROLLBACK or DDL on `tx`, nor use `tx` after it returns. If `ctx.signal` aborts
 * during the effect, the transaction is rolled back and `tx` is closed.
 *
 * @param pool a pg or mysql2/promise pool. The inbox does not close it.
 * @throws InboxError `INBOX_CONFIG`. The handler rejects with errors of the effect or the server, and with `INBOX_…`.
 */
export function inbox(
  pool: PostgresPool,
  effect: Effect<PoolClient>,
  options?: InboxOptions,
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
export function inbox(
  pool: MysqlPool,
  effect: Effect<PoolConnection>,
  options?: InboxOptions,
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
export function inbox<Tx extends PoolClient | PoolConnection>(
  pool: PostgresPool | MysqlPool,
  effect: Effect<Tx>,
  options: InboxOptions = {},
): (event: OutboxEvent, ctx: HandlerContext) => Promise<void> {
  const opened = open<Tx>(pool, effect, options);
  const handle = (event: OutboxEvent, ctx: HandlerContext & Partial<BatchContext>): Promise<void> => {
    if (Array.isArray(event)) return Promise.reject(givenBatchError());
    if (ctx.fail === undefined) return opened.run([event], ctx, (tx) => effect(tx, event, ctx));
    // As a route in a batch, the effect can report its event. The record must not commit then, or the retry would skip it.
    return runBatch(opened, [event], ctx, (tx, _, observed) => effect(tx, event, observed));
  };
  return Object.assign(keepingOrder(handle), lifecycleOf(opened, pool, options));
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
export function batchInbox(
  pool: MysqlPool,
  effect: BatchEffect<PoolConnection, BatchContext>,
  options?: InboxOptions,
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void>;
export function batchInbox<Tx extends PoolClient | PoolConnection>(
  pool: PostgresPool | MysqlPool,
  effect: BatchEffect<Tx, BatchContext>,
  options: InboxOptions = {},
): (events: readonly OutboxEvent[], ctx: HandlerContext) => Promise<void> {
  const opened = open<Tx>(pool, effect, options);
  const handle = (events: readonly OutboxEvent[], ctx: HandlerContext): Promise<void> =>
    runBatch(opened, eventsIn(events), ctx, effect);
  return Object.assign(keepingOrder(handle), lifecycleOf(opened, pool, options));
}

/** There is no `close`, because the pool belongs to the application. */
function lifecycleOf(
  opened: { diagnose(): Promise<readonly Finding[]> },
  pool: unknown,
  options: InboxOptions,
): HandlerParts {
  return {
    diagnose: () => opened.diagnose(),
    resources: (pipelines) => inboxResources(checkedPool(pool), validate(options), pipelines),
  };
}

function open<Tx>(pool: unknown, effect: unknown, options: InboxOptions): Inbox<Tx> {
  const valid = validate(options);
  if (typeof effect !== 'function') throw configError('The inbox effect must be a function.');
  const known = checkedPool(pool);
  const watch = valid.detectFailover
    ? ServerWatch.of(known, isPostgresPool(known) ? 'connect' : 'connection')
    : null;
  // The overloads tie the type of the connection to the type of the pool.
  return (isPostgresPool(known)
    ? new Inbox(new PostgresDatabase(known, valid), valid, watch, known)
    : new Inbox(new MysqlDatabase(known, valid), valid, watch, known)) as unknown as Inbox<Tx>;
}
