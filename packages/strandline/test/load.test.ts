import {
  definePipeline,
  memoryOffsets,
  routeEffect,
  type LoadHandlers,
  type OutboxEvent,
  type Pipeline,
} from 'strandline';
import { memorySource, testContext } from 'strandline/testing';
import { expect, test, vi } from 'vitest';

const { log } = testContext();

function define(load: unknown, more: object = {}): Pipeline {
  const source = memorySource([{ key: 'a' }, { key: 'b' }]);
  return definePipeline({
    name: 'loaded',
    source,
    offsets: memoryOffsets(),
    log,
    load: load as LoadHandlers,
    ...more,
  });
}

/** A service of an application, whose methods need `this`. */
class Service {
  readonly calls: string[] = [];
  readonly load = vi.fn(() => Promise.resolve(this));
  readonly handlers = {
    other: Object.assign(({ key }: OutboxEvent) => this.calls.push(`other ${key}`), {
      open: () => this.calls.push('open'),
      close: () => this.calls.push('close other'),
    }),
  };

  handle({ key }: OutboxEvent): void {
    this.calls.push(key);
  }

  onReplayStart(): void {
    this.calls.push('clear');
  }

  close(): void {
    this.calls.push('close');
  }
}

test('a start loads once, and the clean-up follows the last call', async () => {
  const service = new Service();
  const pipeline = define(service.load);
  await pipeline.start();
  await vi.waitUntil(() => pipeline.totals().settled === 2);
  await (
    await pipeline.rebuild({ handler: 'other', key: 'b' })
  ).finished;
  expect(pipeline.diagnose().map(({ check }) => check)).not.toContain('pipeline-load');
  await Promise.all([pipeline.stop(), pipeline.stop()]);
  expect(service.calls.join()).toBe('open,a,b,open,clear,other b,close other,close');
  expect(service.load).toHaveBeenCalledOnce();
});

test.each([false, true])(
  'a replay loads the hook before it decides whether to refuse (dry run: %s)',
  async (dryRun) => {
    const service = new Service();
    await using pipeline = define(service.load);
    await expect(pipeline.replay({ from: 'earliest', type: 'x', dryRun })).rejects.toMatchObject({
      code: 'REPLAY_INCOMPLETE',
    });
  },
);

test('nothing else loads, and doctor says what it has left out', async () => {
  const service = new Service();
  const pipeline = define(service.load);
  await pipeline.bookmark('today');
  await pipeline.control.pause();
  expect(pipeline.diagnose()).toContainEqual(
    expect.objectContaining({ check: 'pipeline-load', result: 'warn' }),
  );
  await pipeline.stop();
  await expect(pipeline.replay({ from: 'earliest' })).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
  expect(service.load).not.toHaveBeenCalled();
});

test('a failed load fails the start with its cause, and a later rebuild tries again', async () => {
  const service = new Service();
  const cause = new Error('SHOP_URL is not set');
  service.load.mockRejectedValueOnce(cause).mockRejectedValueOnce(cause);
  const started = define(service.load);
  await expect(started.start()).rejects.toMatchObject({
    code: 'PIPELINE_LOAD',
    cause,
    message: expect.stringContaining('SHOP_URL') as string,
  });
  expect(started.totals().settled).toBe(0);
  await using pipeline = define(service.load);
  await expect(pipeline.rebuild({})).rejects.toMatchObject({ code: 'PIPELINE_LOAD' });
  expect(await (await pipeline.rebuild({})).finished).toMatchObject({ events: 2 });
});

test.each([
  ['nothing', () => undefined, 'must be an object with the function handle', 0],
  ['the handler itself', () => () => undefined, 'must be an object with the function handle', 0],
  ['no handler', (close: unknown) => ({ handler: () => undefined, close }), 'load.handle', 1],
  ['an option', (close: unknown) => ({ handle: close, filter: close, close }), 'filter', 1],
  [
    'an effect',
    (close: unknown) => ({ handle: routeEffect({}, { unknown: 'fail' }), close }),
    'needs a transaction',
    1,
  ],
])('a load that returns %s is refused, and cleaned up', async (_, result, message, closes) => {
  const close = vi.fn();
  const start = define(() => result(close)).start();
  await expect(start).rejects.toMatchObject({
    code: 'PIPELINE_CONFIG',
    message: expect.stringContaining(message) as string,
  });
  expect(close).toHaveBeenCalledTimes(closes);
});

test.each([{ handle: vi.fn() }, { onReplayStart: vi.fn() }, { handlers: { a: vi.fn() } }, { threads: 1 }])(
  'load excludes %o',
  (more) => {
    expect(() => define(new Service().load, more)).toThrow('pipeline.load');
  },
);

test('a stop during the load waits for it, delivers nothing, and cleans up', async () => {
  const service = new Service();
  let stopped: Promise<void> | undefined;
  const pipeline: Pipeline = define(async ({ signal }: { signal: AbortSignal }) => {
    setImmediate(() => void (stopped = pipeline.stop()));
    await vi.waitUntil(() => signal.aborted);
    return service;
  });
  await pipeline.start();
  await stopped;
  expect([pipeline.totals().admitted, service.calls.at(-1)]).toEqual([0, 'close']);
});

test('a stop waits for a hung load only until drainTimeout, and a late result is cleaned up', async () => {
  const service = new Service();
  let finish: ((loaded: Service) => void) | undefined;
  const pipeline = define(() => new Promise((resolve) => (finish = resolve)), { drainTimeout: 1 });
  await Promise.all([pipeline.start(), vi.waitUntil(() => finish).then(() => pipeline.stop())]);
  finish?.(service);
  await vi.waitUntil(() => service.calls.length > 0);
  expect(service.calls).toEqual(['close']);
});

test("a clean-up may run the application's shutdown hook, which stops the pipeline", async () => {
  const pipeline: Pipeline = define(() => ({ handle: () => undefined, close: () => pipeline.stop() }));
  await pipeline.start();
  await pipeline.stop();
  await expect(pipeline.finished).resolves.toBeUndefined();
});
