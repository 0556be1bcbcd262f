import {
  INBOX_NEEDS,
  inboxNeedsOf,
  keepingOrder,
  markAsRouter,
  clearsOnRebuild,
  REMOTE_CLEARING,
  remoteClearingOf,
  SENDS_EVENTS,
  sendsEvents,
  setIgnoreCheck,
  setInboxAccess,
  setRouteCheck,
  type HandlerParts,
} from '@strandline/core';
import { ownHandler } from '@strandline/core/mistakes';
import { BatchRouting, type Context, type Dispatch } from './batch-routing.js';
import { effectAsHandler, routeAsEffect } from './errors.js';
import { RouteTable } from './route-table.js';
import { routedInboxes } from './routed-inboxes.js';
import type { CompleteRoutes, RouteOptions, Router, Routes, SchemaMap } from './types.js';

/**
 * A handler that calls the route of each event's type, with the payload validated by that route's schema. An invalid payload
 * fails permanently with `EVENT_PAYLOAD`. In a pipeline with `batch`, the events of a batch are routed one after the other.
 *
 * @throws PipelineError `PIPELINE_CONFIG`
 */
export function route<Schemas>(routes: CompleteRoutes<NoInfer<Schemas>>, options: SchemaMap<Schemas>): Router;
export function route<Schemas>(
  routes: Routes<Schemas>,
  options: RouteOptions & { readonly schemas?: undefined },
): Router;
export function route(routes: unknown, options: RouteOptions): Router {
  const table = new RouteTable('route', routes, options);
  const router = ownHandler<Router>(async (input, ctx: Context) => {
    const dispatch: Dispatch = keepingOrder((event, own) =>
      table.dispatch(event, ctx, (handle, typed) => handle(typed, own)),
    );
    if (!('key' in input) && !Array.isArray(input)) throw routeAsEffect();
    if (!('key' in input)) await new BatchRouting(table, input, ctx, dispatch).routeEach();
    else if (table.accepts(input, ctx)) await dispatch(input, ctx);
  });
  markAsRouter(router, 'route');
  setRouteCheck(router, table.check);
  setIgnoreCheck(router, table.ignores);
  setInboxAccess(router, routedInboxes(table));
  return Object.assign(router, combinedParts(table.targets));
}

/**
 * Like `route`, as the effect of `inbox` or `batchInbox`: each handler gets the transaction as its first argument.
 *
 * @throws PipelineError `PIPELINE_CONFIG`
 */
export function routeEffect<Schemas, Tx>(
  routes: CompleteRoutes<NoInfer<Schemas>, [tx: Tx]>,
  options: SchemaMap<Schemas, [tx: Tx]>,
): Router<[tx: Tx]>;
export function routeEffect<Schemas, Tx>(
  routes: Routes<Schemas, [tx: Tx]>,
  options: RouteOptions<[tx: Tx]> & { readonly schemas?: undefined },
): Router<[tx: Tx]>;
export function routeEffect<Tx>(routes: unknown, options: RouteOptions<[tx: Tx]>): Router<[tx: Tx]> {
  const table = new RouteTable('routeEffect', routes, options);
  const routeAll: Router<[tx: Tx]> = async (tx, input, ctx: Context) => {
    const dispatch: Dispatch = keepingOrder((event, own) =>
      table.dispatch(event, ctx, (handle, typed) => handle(tx, typed, own)),
    );
    if (!('key' in input) && !Array.isArray(input)) throw effectAsHandler();
    if (!('key' in input)) await new BatchRouting(table, input, ctx, dispatch).routeAllOrNone();
    else if (table.accepts(input, ctx)) await dispatch(input, ctx);
  };
  const router = ownHandler(routeAll, 1);
  markAsRouter(router, 'routeEffect');
  setRouteCheck(router, table.check);
  setIgnoreCheck(router, table.ignores);
  setInboxAccess(router, routedInboxes(table));
  return router;
}

/** Combines the lifecycle hooks of several handlers, so that a route can be a `webhook` or an `inbox`. */
function combinedParts(handlers: readonly HandlerParts[]): HandlerParts {
  const all = handlers.filter((parts) =>
    ['open', 'diagnose', 'resources', 'close'].some((name) => name in parts),
  );
  if (all.length === 0) return {};
  const collect = async <T>(list: (parts: HandlerParts) => Promise<readonly T[]> | undefined): Promise<T[]> =>
    (await Promise.all(all.map(async (parts) => (await list(parts)) ?? []))).flat();
  return {
    async open(request): Promise<void> {
      await Promise.all(all.map(async (parts) => parts.open?.(request)));
    },
    diagnose: (request) => collect((parts) => parts.diagnose?.(request)),
    resources: (pipelines, scope) => collect((parts) => parts.resources?.(pipelines, scope)),
    ...{ [INBOX_NEEDS]: () => collect(inboxNeedsOf) },
    ...(all.some(sendsEvents) && { [SENDS_EVENTS]: true }),
    // The effects of any other target would be applied twice.
    ...(handlers.every(clearsOnRebuild) && { [REMOTE_CLEARING]: remoteClearingOf(all[0]) }),
    async close(): Promise<void> {
      const results = await Promise.allSettled(all.map(async (parts) => parts.close?.()));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
    },
  };
}
