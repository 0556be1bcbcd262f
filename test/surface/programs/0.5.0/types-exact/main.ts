// Compiles against 0.5.0, and so must compile against every later release. It is never run.
import { emitEvent, insertEvent, insertEvents, prismaExecutor } from '@strandline/outbox';
import type { Dialect, EventOf, EventSchemas, Executor } from '@strandline/outbox';
import { definePipeline, inbox, route } from 'strandline';
import type { BatchPipelineOptions, LoadHandlers, Pipeline, PipelineOptions } from 'strandline';
import type { z } from 'zod';

declare const untyped: any;
declare function traced<Args extends unknown[], Result>(call: (...args: Args) => Result): typeof call;

// Wrappers of an executor
((tx, dialect) => prismaExecutor(tx, dialect)) satisfies typeof prismaExecutor;
((...args) => prismaExecutor(...args)) satisfies typeof prismaExecutor;
((...args: Parameters<typeof prismaExecutor>) => prismaExecutor(...args)) satisfies typeof prismaExecutor;
((tx: Parameters<typeof prismaExecutor>[0], dialect: Dialect) =>
  prismaExecutor(tx, dialect)) satisfies typeof prismaExecutor;
traced(prismaExecutor) satisfies typeof prismaExecutor;
(tx: Parameters<typeof prismaExecutor>[0]) => tx.$executeRawUnsafe('');

// A map of schemas with any names
declare const schemas: EventSchemas;
(event: Parameters<typeof insertEvent<EventSchemas>>[1]): string => event.type;
(event: Parameters<typeof insertEvents<EventSchemas>>[1][number]): string => event.type;
(event: Parameters<typeof emitEvent<EventSchemas>>[1]): string => event.type;
(event: Parameters<typeof insertEvent<Record<string, z.ZodString>>>[1]): string => event.payload;
(event: Parameters<typeof insertEvent<any>>[1]): string => event.type;
(async (_, event) => event.type) satisfies typeof insertEvent<EventSchemas>;
(async <Own extends EventSchemas | undefined>(_: Executor, __: EventOf<Own>) =>
  '') satisfies typeof insertEvent;
route({ Paid: (event) => event.id }, { schemas, unknown: 'fail' });

// Shared options
type Options = Parameters<typeof definePipeline>[0];
type Shared = Omit<Options, 'batch' | 'threads'>;
declare const base: Shared;
declare const stores: Pick<Options, 'name' | 'source' | 'offsets'>;
declare const load: LoadHandlers;
const batch = { max: 2 };
(): PipelineOptions => ({ ...base, handle() {} });
(): BatchPipelineOptions => ({ ...base, batch, handle() {} });
(): Omit<PipelineOptions, 'handle'> => base;
(changes: Partial<Shared>) => definePipeline({ ...stores, handle() {}, ...changes });
(options: Omit<Extract<Options, { load: unknown }>, 'load' | 'batch'>) =>
  definePipeline({ ...options, handle() {} });
definePipeline({ ...base, handle: ({ id }) => id });
definePipeline({ ...base, batch, handle: (events) => events.map(({ id }) => id) });
definePipeline({ ...base, threads: 1, handle: new URL('file:///handler.js') });
definePipeline({ ...base, load });
definePipeline({ ...stores, load, handle: undefined, handlers: undefined, onReplayStart: undefined });
definePipeline({ ...stores, load: () => ({ handle: ({ id }) => id }), onReplayStart: undefined });
definePipeline({
  ...stores,
  batch,
  load: () => ({ handle: (events) => events.length }),
  onReplayStart: undefined,
});
(hook: Required<PipelineOptions>['onReplayStart']) => hook(untyped);

// Other derived types
interface Client {
  transaction<T>(work: (tx: { save(): void }) => Promise<T>): Promise<T>;
}
((tx) => tx) satisfies Parameters<typeof inbox<Client>>[1];
(query: Parameters<NonNullable<Pipeline['history']>['ofKey']>[1]): Record<string, unknown> | undefined =>
  query;
