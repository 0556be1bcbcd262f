// Compiles against 0.4.0, and so must compile against every later release. It is never run.
import { emitEvent, insertEvent, insertEvents } from '@strandline/outbox';
import type { EmitOptions, Executor, InsertOptions, NewEvent } from '@strandline/outbox';
import type { PoolConnection } from 'mysql2/promise';
import type { PoolClient } from 'pg';
import { batchInbox, definePipeline, inbox, route, routeEffect } from 'strandline';
import type { Handler, HandlerContext, OutboxEvent, RouteOptions } from 'strandline';
import { prometheusMetrics, type PrometheusMetrics } from 'strandline/metrics';
import { z } from 'zod';

declare const untyped: any;
declare const executor: Executor;
declare const event: OutboxEvent;
declare const ctx: HandlerContext;
const paid = { key: 'a', type: 'Paid', payload: {} };
const schema = z.object({ cents: z.number() });

// Producers
paid satisfies Parameters<typeof insertEvent>[1];
paid satisfies Parameters<typeof insertEvents>[1][number];
paid satisfies Parameters<typeof emitEvent>[1];
executor satisfies Parameters<typeof insertEvent>[0];
(...args: Parameters<typeof insertEvent>): ReturnType<typeof insertEvent> => insertEvent(...args);
(...args: Parameters<typeof insertEvents>): ReturnType<typeof insertEvents> => insertEvents(...args);
(...args: Parameters<typeof emitEvent>): ReturnType<typeof emitEvent> => emitEvent(...args);
(given: NewEvent, options: Parameters<typeof insertEvent>[2]) => insertEvent(executor, given, options);
(given: NewEvent, options: InsertOptions) => insertEvent(executor, given, options);
(given: NewEvent, options: EmitOptions) => emitEvent(executor, given, options);
(given: NewEvent): Promise<string> => insertEvent(untyped, given, untyped);
(given: NewEvent): Promise<string[]> => insertEvents(executor, [given], untyped);
(given: NewEvent): Promise<string> => emitEvent(executor, given, untyped);
insertEvent(executor, untyped) satisfies Promise<string>;
insertEvent.bind(null, executor)(paid, {});
emitEvent.call(null, executor, paid, { prefix: 'shop' });
(async (_, given, options) => `${options.prefix}${given.type?.trim()}`) satisfies typeof emitEvent;
(async (_: Executor, given: NewEvent) => String(given.key)) satisfies typeof insertEvent;
interface OwnInsertOptions extends NonNullable<Parameters<typeof insertEvent>[2]> {}
interface OwnEvent extends NonNullable<Parameters<typeof insertEvent>[1]> {}

// Pipelines
type Options = Parameters<typeof definePipeline>[0];
(options: Options): Function | URL => options.handle;
(handle: Options['handle']): Function | URL => handle;
({ handlers, onReplayStart }: Options) => [Object.keys(handlers ?? {}), onReplayStart?.(untyped)];
(options: Pick<Options, 'name' | 'handle' | 'handlers' | 'onReplayStart'>) => options.handle;
(options: Options) => definePipeline({ ...options, name: 'other' });
(options: Options) =>
  options.batch === undefined && options.threads === undefined && options.handle(event, ctx);
(({ key }) => key) satisfies Options['onReplayStart'];
(({ key }) => key) satisfies Extract<Options, { batch?: undefined; threads?: undefined }>['handle'];
definePipeline(untyped).stop();

// Inboxes
inbox(untyped, async (tx) => (await tx.query<{ n: number }>('')).rows.map((row) => row.n));
batchInbox(untyped, (tx, events) => tx.query<{ n: number }>('', [events.length]));
inbox(untyped, (tx: PoolClient) => tx.query(''));
inbox(untyped, (tx: PoolConnection, given) => tx.execute(given.id));
inbox(untyped, routeEffect({ Paid: (tx) => tx.query('') }, { unknown: 'fail' }));
inbox(untyped, (tx): PoolClient => tx);
inbox(untyped, ({ query }) => query(''));
inbox(untyped, routeEffect({ Paid: (tx) => tx.query<{ n: number }>('') }, { unknown: 'fail' }));
inbox(untyped, untyped, untyped) satisfies Handler;
(...args: Parameters<typeof inbox>): ReturnType<typeof inbox> => inbox(...args);
((tx) => tx.execute('')) satisfies Parameters<typeof batchInbox>[1];

// Routes
route({ Paid: { schema, handle: ({ payload }) => payload.cents } }, untyped);
route({ Paid: ({ type }) => type satisfies 'Paid' }, untyped);
route(untyped, { unknown: ({ id }) => id });
route<{ Paid: typeof schema }>(
  { Paid: { schema, handle: ({ payload }) => payload.cents } },
  { unknown: 'fail' },
);
routeEffect<{ Paid: unknown }, PoolClient>({ Paid: (tx) => tx.query('') }, { unknown: 'fail' });
inbox(
  untyped,
  routeEffect({ Paid: { schema, handle: (tx, { payload }) => tx.query('', [payload.cents]) } }, untyped),
);
(options: RouteOptions) => route({ Paid: { schema, handle: ({ payload }) => payload.cents } }, options);
<Own extends RouteOptions>(options: Own) => route({}, options);
(...args: Parameters<typeof route>): ReturnType<typeof route> => route(...args);
(...args: Parameters<typeof routeEffect<{ Paid: unknown }, PoolClient>>) => routeEffect(...args);
((routes, options) => route(routes, options)) satisfies typeof route;
((routes, options) => routeEffect(routes, options)) satisfies typeof routeEffect;

// Metrics
prometheusMetrics(untyped) satisfies PrometheusMetrics;
prometheusMetrics(untyped).registry.contentType;
prometheusMetrics({ pipelines: [], registry: untyped }).registry.getMetricsAsArray();
(options: Parameters<typeof prometheusMetrics>[0]) => prometheusMetrics(options).registry.contentType;
({ pipelines: [] }) satisfies Parameters<typeof prometheusMetrics>[0];
(metrics: ReturnType<typeof prometheusMetrics>) => metrics.registry.contentType;
