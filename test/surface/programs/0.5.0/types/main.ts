// Compiles against 0.5.0, and so must compile against every later release. It is never run.
import { emitEvent, insertEvent, insertEvents } from '@strandline/outbox';
import type { EventOf, EventSchemas, Executor } from '@strandline/outbox';
import { batchInbox, definePipeline, inbox, route, routeEffect } from 'strandline';
import type { InboxAdapter, LoadHandlers, TransactionOf, TypedEvent } from 'strandline';
import { prometheusMetrics } from 'strandline/metrics';
import { z } from 'zod';

declare const untyped: any;
declare const executor: Executor;
const schemas = { Paid: z.object({ cents: z.number() }) };
type Schemas = typeof schemas;
const paid = { key: 'a', type: 'Paid', payload: { cents: 1 } } as const;

// Producers
insertEvent<Schemas>(executor, paid, { schemas }) satisfies Promise<string>;
insertEvents<undefined>(executor, [paid]);
emitEvent<Schemas>(executor, paid, { schemas, prefix: 'shop' });
(given: Parameters<typeof insertEvent<Schemas>>[1]): number => given.payload.cents;
(given: Parameters<typeof insertEvents<Schemas>>[1][number]): number => given.payload.cents;
<Own extends EventSchemas>(own: Own, given: EventOf<Own>) => insertEvent(executor, given, { schemas: own });
<Own extends EventSchemas>(own: Own, given: EventOf<Own>[]) =>
  insertEvents(executor, given, { schemas: own });
(given: EventOf<Schemas>) => insertEvent(executor, given);
(given: EventOf<any>): string | undefined => given.type;
insertEvent(executor, paid, { schemas: untyped });
// @ts-expect-error The event is of another map.
(given: EventOf<{ Sent: z.ZodString }>) => insertEvent(executor, given, { schemas });
// @ts-expect-error The payload is wrong.
insertEvent(executor, { ...paid, payload: {} }, { schemas });

// Pipelines
type Options = Parameters<typeof definePipeline>[0];
interface Loading extends Pick<Options, 'name' | 'source' | 'offsets'> {
  load: LoadHandlers;
}
(options: Loading): Options => options;
(options: Loading): Options => ({ ...options, load: () => ({ handle: ({ id }) => id }) });
(options: Options): Function | URL => ('handle' in options ? options.handle : options.load);
(options: Options): Function | URL => ('load' in options ? options.load : options.handle);
(options: Extract<Options, { load: unknown }>) => options.load(untyped);
(options: Extract<Options, { handle: unknown }>): Function | URL => options.handle;
(options: Exclude<Options, { handle: unknown }>) => options.load(untyped);
({ name: 'orders' }) satisfies Omit<Options, 'source' | 'offsets'>;
(options: Loading) => definePipeline({ ...options, handle: undefined, handlers: undefined });
(options: Loading) =>
  definePipeline({ ...options, handle: undefined, load: () => ({ handle: ({ id }) => id }) });
declare const base: Omit<Options, 'batch' | 'threads'>;
declare function traced<Handle>(handle: Handle): Handle;
declare function timed<Input, Context>(handle: (input: Input, ctx: Context) => unknown): typeof handle;
const batch = { max: 2 };
definePipeline({ ...base, handle: ({ id }) => id, handlers: { audit: ({ id }) => id } });
definePipeline({ ...base, handle: ({ id }) => id });
definePipeline({ ...base, handle: traced((event) => event.id) });
definePipeline({ ...base, handle: timed((event, ctx) => [event.id, ctx.attempt]) });
definePipeline({ ...base, batch: { max: 2 }, handle: (events) => events.map(({ id }) => id) });
definePipeline({ ...base, batch, handle: timed((events) => events.map(({ id }) => id)) });
definePipeline({ ...base, batch, handle: traced((events) => events.map(({ id }) => id)) });
definePipeline({ ...base, threads: 1, handle: new URL('file:///handler.js') });
definePipeline({ ...base, load: () => ({ handle: ({ id }) => id }) });
definePipeline({ ...base, batch, handle: undefined, load: () => ({ handle: (events) => events.length }) });
const circular = definePipeline({ ...base, handle: () => circular.stop() });

// Inboxes
interface Tx {
  save(): void;
}
interface Client {
  transaction<T>(work: (tx: Tx) => Promise<T>): Promise<T>;
}
(client: Client) => inbox(client, (tx) => tx.save());
(adapter: InboxAdapter<Tx>) => batchInbox(adapter, (tx) => tx.save());
(client: Client) => inbox<Client>(client, (tx) => tx.save());
<Own extends Client>(client: Own, effect: (tx: TransactionOf<Own>) => void) => inbox(client, effect);
(adapter: InboxAdapter<Tx>) => inbox<any>(adapter, (tx) => tx.save());
inbox<Tx>(untyped, (tx) => tx.save());
inbox(untyped, (tx: Tx, { id }) => [id, tx.save()]);
inbox(untyped, (tx: TransactionOf<any>) => (tx as Tx).save());
inbox(untyped, (tx) => (tx as Tx).save());
batchInbox(untyped, async (tx, events) => events.map(() => (tx as Tx).save()));
inbox(untyped, routeEffect({ Paid: (tx) => (tx as Tx).save() }, { unknown: 'fail' }));

// Routes
route<Schemas>({ Paid: ({ payload }) => payload.cents }, { schemas, unknown: 'fail' });
routeEffect<Schemas, Tx>({ Paid: (tx) => tx.save() }, { schemas, unknown: 'fail' });
route<Schemas>({ Paid: ({ payload }) => payload.cents }, untyped);
route({ Paid: (event: TypedEvent<number, 'Paid'>) => event.payload }, untyped);
route({ Paid: ({ payload }) => payload.cents }, { schemas, unknown: ({ id }) => id });
route({ Paid: 'ignore' }, untyped);
route({ Paid: ({ id }) => id }, { schemas: untyped, unknown: 'fail' });

// Metrics
declare const registry: { registerMetric(metric: 1): void; metrics(): Promise<string>; own: true };
prometheusMetrics({ pipelines: [], registry }).registry.own;
prometheusMetrics<typeof registry>(untyped).registry.own;
prometheusMetrics({ pipelines: [], registry: untyped }).registry.own;
