import type { Pool as MysqlPool, PoolConnection } from 'mysql2/promise';
import type { Pool, PoolClient } from 'pg';
import {
  batchInbox,
  definePipeline,
  inbox,
  memoryOffsets,
  route,
  routeEffect,
  type BatchContext,
  type BatchOptions,
  type HandlerContext,
  type OutboxEvent,
  type Pipeline,
} from 'strandline';
import { memorySource } from 'strandline/testing';
import { expectTypeOf, test } from 'vitest';
import { z } from 'zod';

// `npm run types` checks these functions. They are not called.
declare const pool: Pool;
declare const mysqlPool: MysqlPool;
const common = { name: 'orders', source: memorySource(), offsets: memoryOffsets() };
type Batch = readonly OutboxEvent[];

test('inline batch handlers infer their parameters', () => {
  expectTypeOf((given: BatchOptions) => [
    definePipeline({
      ...common,
      batch: { max: 10 },
      handle(events, ctx) {
        expectTypeOf(events).toEqualTypeOf<Batch>();
        expectTypeOf(ctx).toEqualTypeOf<BatchContext>();
      },
    }),
    definePipeline({
      ...common,
      handle: (events) => expectTypeOf(events).toEqualTypeOf<Batch>(),
      handlers: { rebuild: (_, ctx) => expectTypeOf(ctx).toEqualTypeOf<BatchContext>() },
      batch: { across: 'keys', max: 10 },
    }),
    definePipeline({
      ...common,
      batch: given,
      handle: (events) => expectTypeOf(events).toEqualTypeOf<Batch>(),
    }),
  ]).returns.toEqualTypeOf<Pipeline[]>();
});

test('routes and inboxes infer theirs in a pipeline with batches', () => {
  const schema = z.object({ cents: z.number() });
  const unknown = 'fail';
  expectTypeOf(() => [
    definePipeline({
      ...common,
      batch: { across: 'keys' },
      handle: route(
        { paid: { schema, handle: (event) => expectTypeOf(event.payload.cents).toEqualTypeOf<number>() } },
        { unknown },
      ),
    }),
    definePipeline({
      ...common,
      batch: { max: 10 },
      handle: batchInbox(mysqlPool, (tx, events, ctx) => {
        expectTypeOf(tx).toEqualTypeOf<PoolConnection>();
        expectTypeOf(events).toEqualTypeOf<Batch>();
        expectTypeOf(ctx).toEqualTypeOf<BatchContext>();
      }),
    }),
    definePipeline({
      ...common,
      batch: { across: 'keys' },
      handle: batchInbox(
        pool,
        routeEffect({ paid: (tx) => expectTypeOf(tx).toEqualTypeOf<PoolClient>() }, { unknown }),
      ),
    }),
    definePipeline({
      ...common,
      batch: { across: 'keys' },
      handle: batchInbox(
        mysqlPool,
        routeEffect({ paid: (tx) => expectTypeOf(tx).toEqualTypeOf<PoolConnection>() }, { unknown }),
      ),
    }),
  ]).returns.toEqualTypeOf<Pipeline[]>();
});

test('other options keep their types', () => {
  expectTypeOf((options: Parameters<typeof definePipeline>[0]) => [
    definePipeline({
      ...common,
      handle(event, ctx) {
        expectTypeOf(event).toEqualTypeOf<OutboxEvent>();
        expectTypeOf(ctx).toEqualTypeOf<HandlerContext>();
      },
    }),
    definePipeline({
      ...common,
      batch: undefined,
      handle: (event) => expectTypeOf(event).toEqualTypeOf<OutboxEvent>(),
    }),
    definePipeline({
      ...common,
      handle: inbox(pool, (_, event) => expectTypeOf(event).toEqualTypeOf<OutboxEvent>()),
    }),
    definePipeline({ ...common, batch: { max: 10 }, threads: 2, handle: new URL('file:///handler.js') }),
    definePipeline({
      ...common,
      batch: { across: 'keys' },
      threads: { count: 2, hangTimeout: '5s' },
      handle: new URL('file:///handler.js'),
    }),
    ...[options].map((each) => definePipeline(each)),
    // @ts-expect-error -- a pipeline with batches takes a handler of batches
    definePipeline({ ...common, batch: { max: 10 }, handle: (event: OutboxEvent) => event.key }),
  ]).returns.toEqualTypeOf<Pipeline[]>();
});

test('a handler can return a call of its own pipeline', () => {
  expectTypeOf(() => {
    const single = definePipeline({ ...common, handle: () => single.stop() });
    const batched = definePipeline({
      ...common,
      batch: { max: 10 },
      handle: (events) => [events.length, batched.stop()],
    });
    return [single, batched];
  }).returns.toEqualTypeOf<Pipeline[]>();
});

test('loaded handlers infer their parameters', () => {
  expectTypeOf(() => [
    definePipeline({
      ...common,
      load: () => ({
        handle: (event) => expectTypeOf(event).toEqualTypeOf<OutboxEvent>(),
        onReplayStart: ({ key }) => expectTypeOf(key).toEqualTypeOf<string | undefined>(),
      }),
    }),
    definePipeline({
      ...common,
      batch: { max: 10 },
      load: () => ({ handle: (events) => expectTypeOf(events).toEqualTypeOf<Batch>() }),
    }),
    definePipeline({ ...common, load: () => Promise.resolve({ handle: inbox(pool, () => undefined) }) }),
    // @ts-expect-error A handler of single events cannot take batches.
    definePipeline({ ...common, batch: { max: 10 }, load: () => ({ handle: inbox(pool, () => undefined) }) }),
    definePipeline({
      ...common,
      handle: () => undefined,
      ...(common.name !== '' && { onReplayStart: ({ key }) => key, handlers: { other: ({ id }) => id } }),
    }),
    // @ts-expect-error There is no handler.
    definePipeline(common),
  ]).returns.toEqualTypeOf<Pipeline[]>();
});
