import { withoutEventText, type BatchContext, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { combinedParts } from './parts.js';
import { ROUTERS, RouteTable } from './route-table.js';
import type { RouteOptions, Router, Routes } from './types.js';

/** Only the context of a batch has `fail`. */
type Context = HandlerContext & Partial<Pick<BatchContext, 'fail'>>;

/**
 * A handler that calls the route of each event's type, with the payload validated by that route's schema. An invalid payload
 * fails permanently with `EVENT_PAYLOAD`. In a pipeline with `batch`, the events of a batch are routed one after the other.
 *
 * @throws PipelineError `PIPELINE_CONFIG`
 */
export function route<Schemas>(routes: Routes<Schemas>, options: RouteOptions): Router {
  const table = new RouteTable('route', routes, options);
  const router: Router = async (input, ctx: Context) => {
    const dispatch = (event: OutboxEvent): Promise<void> =>
      table.dispatch(event, ctx, (handle, typed) =>
        handle(typed, event === input ? ctx : contextOf(event, ctx)),
      );
    if ('key' in input) return table.accepts(input, ctx) ? dispatch(input) : undefined;
    const failedKeys = new Set<string>();
    for (const event of input.filter((one) => table.accepts(one, ctx))) {
      if (failedKeys.has(event.key)) continue;
      ctx.signal.throwIfAborted();
      try {
        await dispatch(event);
      } catch (error) {
        if (ctx.fail === undefined) throw error;
        ctx.fail(event, withoutEventText(error, [event]));
        failedKeys.add(event.key);
      }
    }
  };
  ROUTERS.add(router);
  return Object.assign(router, combinedParts(table.targets));
}

/**
 * Like `route`, as the effect of `inbox` or `batchInbox`: each handler gets the transaction as its first argument.
 *
 * @throws PipelineError `PIPELINE_CONFIG`
 */
export function routeEffect<Schemas, Tx>(
  routes: Routes<Schemas, [tx: Tx]>,
  options: RouteOptions<[tx: Tx]>,
): Router<[tx: Tx]> {
  const table = new RouteTable('routeEffect', routes, options);
  const router: Router<[tx: Tx]> = async (tx, input, ctx: Context) => {
    const dispatch = (event: OutboxEvent): Promise<void> =>
      table.dispatch(event, ctx, (handle, typed) =>
        handle(tx, typed, event === input ? ctx : contextOf(event, ctx)),
      );
    if ('key' in input) return table.accepts(input, ctx) ? dispatch(input) : undefined;
    for (const event of input.filter((one) => table.accepts(one, ctx))) {
      ctx.signal.throwIfAborted();
      try {
        await dispatch(event);
      } catch (error) {
        // The transaction has to roll back. Naming the event saves splitting the batch to find it.
        ctx.fail?.(event, withoutEventText(error, [event]));
        throw error;
      }
    }
  };
  ROUTERS.add(router);
  return router;
}

/**
 * The context of a batch for the route of one event, which has an idempotency key. Its members are lazy getters over
 * private fields, so it cannot be copied.
 */
function contextOf(event: OutboxEvent, ctx: Context): Context {
  return new Proxy(ctx, {
    get(target, name): unknown {
      if (name === 'idempotencyKey') return target.idempotencyKeyOf(event);
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
