// Compiles against 0.6.0, and so must compile against every later release. It is never run.
import { emitEvent, insertEvent, insertEvents, prismaExecutor } from '@strandline/outbox';
import type { EventSchemas, Executor, NewEvent } from '@strandline/outbox';
import type { Pool } from 'pg';
import { definePipeline, inbox, route, routeEffect, setup } from 'strandline';
import type { HandlerContext, InboxOptions, Pipeline, PipelineOptions, RouteOptions } from 'strandline';
import type { Effect, SetupOptions, SetupReport, TransactionOf } from 'strandline';
import { testPipeline, type TestPipeline, type TestPipelineOptions } from 'strandline/testing';

declare const untyped: any;
declare const executor: Executor;
declare const pipeline: Pipeline;
declare const pool: Pool;
declare function traced<Args extends unknown[], Result>(call: (...args: Args) => Result): typeof call;

// defaults
type Options = Parameters<typeof definePipeline>[0];
declare const base: Pick<Options, 'name' | 'source' | 'offsets'>;
'0.6' satisfies PipelineOptions['defaults'];
definePipeline({ ...base, defaults: '0.6', handle: ({ id }) => id });
definePipeline({ ...base, defaults: '0.6', batch: { max: 2 }, handle: (events) => events.length });
definePipeline({ ...base, defaults: '0.6', load: () => ({ handle: ({ id }) => id }) });
(options: Options) => definePipeline({ defaults: '0.6', ...options });
(hook: Required<Options>['onReplayStart']) => hook(untyped);

// setup and testPipeline
setup(pipeline) satisfies Promise<SetupReport>;
setup([pipeline] as const, { url: process.env['ADMIN_URL'], reset: true });
setup(untyped, untyped).then(({ steps }) => steps.map(({ text, done }) => done && text.trim()));
(options: SetupOptions) => traced(setup)(pipeline, options);
(options: Parameters<typeof setup>[1]) => [options?.url?.trim(), options?.reset];
((pipelines, options) => setup(pipelines, { ...options })) satisfies typeof setup;
((...args) => setup(...args)) satisfies typeof setup;
({ complete: true, steps: [], notes: [] }) satisfies Awaited<ReturnType<typeof setup>>;
(options: TestPipelineOptions): Promise<TestPipeline> => testPipeline(pipeline, options);
((given, options) => testPipeline(given, options)) satisfies typeof testPipeline;
(running: Awaited<ReturnType<typeof testPipeline>>) => running.settled().then(() => running.stop());

// Inboxes and routes
const sharing: InboxOptions = { shareTransactions: true };
inbox(pool, (tx, { id }) => tx.query('', [id]), sharing);
inbox(untyped, routeEffect({ Paid: (tx) => tx.query<{ n: number }>('') }, { unknown: 'fail' }), sharing);
<Tx>({ unknown }: RouteOptions<[tx: Tx]>): Effect<Tx> | null =>
  typeof unknown === 'function' ? unknown : null;
traced(routeEffect) satisfies typeof routeEffect;
((routes, options) => route(routes, { ...options, unknown: 'fail' })) satisfies typeof route;
(ctx: HandlerContext): boolean => ctx.replayRun?.isOvertaken === true;
// @ts-expect-error A pool's transaction has no such method.
inbox(pool, routeEffect({ Paid: (tx: { save(): void }) => tx.save() }, { unknown: 'fail' }));

// Prisma 8
interface Prisma8 {
  readonly raw: {
    sql(parts: TemplateStringsArray, ...values: unknown[]): { affectedCount(): { build(): { sql: string } } };
  };
  readonly orm: { pay(cents: number): Promise<void> };
  query(plan: { sql: string }): Promise<unknown>;
}
declare const db: Prisma8 & { transaction<T>(work: (tx: Prisma8) => Promise<T>): Promise<T> };
inbox(db, (tx) => tx.orm.pay(1), sharing);
(tx: TransactionOf<typeof db>): Executor => prismaExecutor(tx, 'postgres');
<Tx extends Prisma8>(tx: Tx) => prismaExecutor(tx, 'postgres');
prismaExecutor satisfies (tx: Prisma8, dialect: 'postgres') => Executor;
prismaExecutor(untyped, untyped) satisfies Executor;
// @ts-expect-error Prisma 8 is supported only on Postgres.
prismaExecutor(db, 'mysql');
// @ts-expect-error This is no transaction.
prismaExecutor({}, 'postgres');

// A map of schemas with any names takes every event.
declare const schemas: EventSchemas;
declare const event: NewEvent;
insertEvent(executor, event, { schemas });
insertEvents<EventSchemas>(executor, [event], { schemas });
emitEvent(executor, event, { schemas, prefix: 'shop' });
event satisfies Parameters<typeof insertEvent<EventSchemas>>[1];
// @ts-expect-error The event has no key.
insertEvent(executor, { type: 'Paid' }, { schemas });

// Operations
pipeline.history?.ofKey('a', { describe: true }).then(({ events }) => events.map(({ type }) => type?.trim()));
pipeline.deadLetters?.discardGroup?.('tenant') satisfies Promise<number> | undefined;

// A pipeline that is built by hand, as in a mock, has only the members of this release.
type Lifecycle = 'start' | 'stop' | 'finished' | 'destroy' | typeof Symbol.asyncDispose;
type Parts = 'name' | 'source' | 'offsets' | 'handlerParts' | 'log' | 'deadLetters' | 'control' | 'bookmarks';
type Reports =
  | 'status'
  | 'details'
  | 'totals'
  | 'strands'
  | 'errors'
  | 'key'
  | 'payload'
  | 'offset'
  | 'diagnose';
type Recovery = 'replay' | 'previewReplay' | 'rebuild' | 'repair' | 'verify' | 'prune' | 'tail' | 'bookmark';
(
  mock: Pick<Pipeline, Lifecycle | Parts | Reports | Recovery | 'waitFor' | 'retryAll' | 'resolveKey'>,
): Pipeline => mock;
