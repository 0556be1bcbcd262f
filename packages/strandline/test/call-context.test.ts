import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as turn } from 'node:timers/promises';
import { context, createContextKey, INVALID_SPAN_CONTEXT, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { definePipeline, memoryOffsets, route } from 'strandline';
import { memorySource, runPipeline, testContext, type RunOptions } from 'strandline/testing';
import { expect, onTestFinished, test, vi } from 'vitest';

const tenant = new AsyncLocalStorage<string>();
const EVENTS = Array.from({ length: 40 }, (_, n) => ({ key: String(n % 8), type: 'a' }));

/** Each call notes the store that it begins with, and then replaces it. */
function recorder(): {
  seen: unknown[];
  enter: () => true;
  handle: (input: unknown, ctx: { attempt: number }) => Promise<void>;
} {
  const seen: unknown[] = [];
  const enter = (): true => {
    seen.push(tenant.getStore());
    tenant.enterWith('another call');
    return true;
  };
  const handle = async (_: unknown, { attempt }: { attempt: number }): Promise<void> => {
    enter();
    await turn();
    tenant.enterWith('another call');
    if (attempt === 1) throw new Error('once');
  };
  return { seen, enter, handle };
}

test.each<[string, (own: ReturnType<typeof recorder>) => object]>([
  ['handlers and their retries', ({ handle }) => ({ handle })],
  ['synchronous handlers', ({ enter }) => ({ handle: enter })],
  [
    'queries that begin in then',
    ({ enter }) => ({
      handle: () => ({
        then: (done: (value: unknown) => void) => {
          done(enter());
        },
      }),
    }),
  ],
  ['batches of one key', ({ handle }) => ({ handle, batch: { max: 2 } })],
  ['batches across keys', ({ enter }) => ({ handle: enter, batch: { across: 'keys', max: 1 } })],
  [
    'the routes of one batch',
    ({ enter }) => ({ handle: route({ a: enter }, { unknown: 'fail' }), batch: { across: 'keys' } }),
  ],
  ['filters', ({ enter, handle }) => ({ handle, filter: enter })],
  ['retryable', ({ enter, handle }) => ({ handle, retry: { retryable: enter } })],
  ['hooks', ({ enter, handle }) => ({ handle: Object.assign(handle, { open: enter, close: enter }) })],
  ['load and its clean-up', ({ enter, handle }) => ({ load: () => (enter(), { handle, close: enter }) })],
])('%s begin in the context of the start', async (_, options) => {
  const own = recorder();
  const given = { concurrency: 3, ...options(own) } as RunOptions;
  const { handled } = await tenant.run('start', () => runPipeline(given, EVENTS));
  expect(handled).toHaveLength(40);
  expect(own.seen.length).toBeGreaterThanOrEqual(40);
  expect(new Set(own.seen)).toEqual(new Set(['start']));
});

test.each([
  [true, ['start']],
  [false, ['first request', 'second request']],
])('the rebuilds of a pipeline that is started (%s) run in %j', async (isStarted, stores) => {
  const { seen, enter } = recorder();
  const common = {
    name: 'orders',
    source: memorySource(EVENTS),
    offsets: memoryOffsets(),
    log: testContext().log,
  };
  await using pipeline = definePipeline({
    ...common,
    handle: enter,
    handlers: { other: () => enter() },
    onReplayStart: enter,
  });
  if (isStarted) await tenant.run('start', () => pipeline.start());
  for (const request of ['first request', 'second request'])
    await tenant.run(request, async () => (await pipeline.rebuild({ handler: 'other' })).finished);
  expect(seen.length).toBeGreaterThan(80);
  expect([...new Set(seen)]).toEqual(stores);
});

test("a call has the start's OpenTelemetry context without its span, whoever appends the event", async () => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  onTestFinished(() => {
    context.disable();
  });
  const KEY = createContextKey('region');
  const seen: unknown[] = [];
  const source = memorySource();
  const handle = (): unknown =>
    seen.push([trace.getActiveSpan(), context.active().getValue(KEY), tenant.getStore()]);
  await using pipeline = definePipeline({
    name: 'orders',
    source,
    offsets: memoryOffsets(),
    log: testContext().log,
    handle,
  });
  const booting = trace.setSpanContext(context.active().setValue(KEY, 'eu'), INVALID_SPAN_CONTEXT);
  await context.with(booting, () => pipeline.start());
  tenant.run('request', () => source.append({ key: 'a' }));
  await vi.waitUntil(() => seen.length === 1);
  expect(seen).toEqual([[undefined, 'eu', undefined]]);
});

test('calls in a thread have their own contexts', async () => {
  const handle = new URL('./tenant-handler.mjs', import.meta.url);
  const { handled } = await runPipeline({ threads: 1, handle, retry: { attempts: 1 } }, EVENTS);
  expect(handled).toHaveLength(40);
});
