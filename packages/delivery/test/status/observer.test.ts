import { Strand, type OpenRequest, type SourceStream } from '@strandline/core';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { Mistakes } from '../../src/config/mistakes.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import type { LivePipeline } from '../../src/live-pipeline.js';
import { CallContext, handlerScope } from '../../src/engine/handler-context.js';
import { Session } from '../../src/session/session.js';
import { readInstanceDetails, type InstanceDetails } from '../../src/status/instance-details.js';
import { MAX_SCANNED, notableKeys } from '../../src/status/notable-keys.js';
import { CallAges, Observer, pruneDetailsOf } from '../../src/status/observer.js';
import type { PruneStatus } from '../../src/status/prune-status.js';
import { RateMeter } from '../../src/status/rates.js';
import { TopN } from '../../src/support/top-n.js';
import {
  event,
  executorFor,
  FakeStore,
  gate,
  recordingLog,
  noSource,
  offsetAt,
  pipelineConfig,
  STEADY,
  eventLoopTurn,
  until,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';

/** Parses the details as another process does, after a round trip through JSON. */
function read(details: unknown): InstanceDetails {
  const found = readInstanceDetails(JSON.parse(JSON.stringify(details)));
  if (found === null) throw new Error('the details cannot be read');
  return found;
}

describe('the pruning status in a report', () => {
  it('is bounded, and survives JSON', () => {
    const heldBack = Array.from({ length: 50 }, (_, n) => ({
      who: `slot ${String(n)} ${'x'.repeat(1_000)}`,
      at: null,
      why: 'y'.repeat(10_000),
    }));
    const status: PruneStatus = {
      outbox: 'public.outbox',
      state: 'waiting',
      rowsDeleted: 0,
      partitionsDropped: 0,
      candidates: 9,
      oldest: null,
      heldBack,
      remaining: null,
      paused: null,
      pauses: { replicas: 0, busy: 0, locked: 0 },
      error: null,
      finishedAt: null,
    };
    const details = new Observer().snapshot(null, null, status);
    expect(details.prune).toBeNull();
    const reported = read({ ...details, prune: pruneDetailsOf(status) });
    expect(reported.prune).toMatchObject({
      outbox: 'public.outbox',
      state: 'waiting',
      candidates: 9,
      error: null,
    });
    expect(reported.prune?.heldBack).toHaveLength(10);
    expect(JSON.stringify(reported.prune).length).toBeLessThan(5_000);
  });
});

describe("the details in an owner's report", () => {
  it('list the longest calls, failing keys, hot keys and the oldest event, without payloads', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    const slow = gate();
    const session = new Session({
      config: pipelineConfig({
        concurrency: 4,
        handle: ({ key }) => {
          if (key === 'slow') return slow.promise;
          if (key === 'bad')
            throw Object.assign(
              new TypeError(
                `no stock at postgres://shop:hunter2@db/shop ${'x'.repeat(2_000)}\nof the secret`,
              ),
              { code: 'E_STOCK' },
            );
          return undefined;
        },
        retry: { ...STEADY, initialDelay: 60_000, maxDelay: 60_000 },
        drainTimeout: 0,
      }),
      stream,
      claimed: null,
      log: recordingLog().log,
    });
    const ended = session.run();
    const observer = new Observer();
    const secret = { ...event('slow', 1), payload: 'the secret', payloadText: 'the secret' };
    stream.give(
      [secret, event('bad', 2), event('slow', 3), event('bad', 4), event('slow', 5), event('fine', 6)],
      7,
    );
    await until('all but two keys are handled', () => session.executor.progress.settled === 1);

    const details = read(observer.snapshot(session));
    expect(details).toMatchObject({
      unsettled: 5,
      strands: 2,
      running: 1,
      backoff: 1,
      settled: 1,
      unsaved: 1,
      watermark: 'p0',
      settledBefore: '2026-01-01T00:00:00.000000Z',
      paused: null,
      error: null,
      source: { state: 'streaming', lagBytes: 0, reconnects: 0 },
      oldest: { key: 'slow', id: '1', position: 'p1' },
      turns: [{ key: 'slow', id: '1', attempt: 1, stuck: false }],
      failing: [
        {
          key: 'bad',
          state: 'backoff',
          events: 2,
          attempt: 1,
          error: { name: 'TypeError', code: 'E_STOCK' },
        },
      ],
      hot: [
        { key: 'slow', events: 3 },
        { key: 'bad', events: 2 },
      ],
    });
    const [failing] = details.failing;
    expect(failing?.nextTryIn).toBeGreaterThan(50);
    expect(failing?.error.message).toMatch(/^no stock at postgres:\/\/\*\*\*@db\/shop x+…$/);
    expect(failing?.error.message).toHaveLength(1_201);
    expect(details.watermarkAge).toBeGreaterThan(0);
    expect(JSON.stringify(details)).not.toMatch(/secret|hunter2/);

    session.shutdown.stop();
    slow.open();
    await ended;
  });

  it('stay within the size limit with huge keys, ids, positions and errors', async () => {
    const wide = (n: number): string => `${String(n)}-${'\u0001'.repeat(100_000)}`;
    const stream = new ScriptedStream(offsetAt(0));
    const held = gate();
    const session = new Session({
      config: pipelineConfig({
        concurrency: 40,
        breaker: false,
        handle: ({ id }) => {
          if (id.startsWith('1')) return held.promise;
          throw Object.assign(new Error('\u0001'.repeat(100_000)), {
            name: '\u0001'.repeat(10_000),
            code: '\u0001'.repeat(10_000),
          });
        },
        retry: { ...STEADY, initialDelay: 60_000, maxDelay: 60_000 },
        drainTimeout: 0,
      }),
      stream,
      claimed: null,
      log: recordingLog().log,
    });
    const ended = session.run();
    for (let n = 0; n < 40; n += 1)
      stream.give([
        { ...event(wide(n), n), id: wide(n % 2), position: wide(n) },
        { ...event(wide(n), n), id: wide(n % 2), position: `${wide(n)}b` },
      ]);
    await until('all have run', () => session.executor.counts().backoff === 20);
    for (let n = 0; n < 20; n += 1) session.executor.parked.divert(wide(n + 100));
    const details = read(new Observer().snapshot(session));
    expect(details.turns).toHaveLength(10);
    expect(details.failing).toHaveLength(10);
    expect(details.hot).toHaveLength(10);
    expect(details.parkedKeys).toHaveLength(10);
    // A report also lists the keys for which the table is full.
    const full = details.parkedKeys;
    expect(Buffer.byteLength(JSON.stringify({ ...details, fullKeys: full }))).toBeLessThan(60 * 1024);
    session.shutdown.stop();
    held.open();
    await ended;
  });

  it('inspect a limited number of strands, oldest first', () => {
    let looked = 0;
    function* strands(): Generator<Strand> {
      for (;;) {
        const strand = new Strand(`k${String(looked)}`);
        if (looked === 0) strand.failed(new Error('of the handler'), 5);
        looked += 1;
        yield strand;
      }
    }
    const { failing, partial } = notableKeys(strands(), 2_005);
    expect(looked).toBe(MAX_SCANNED + 1);
    expect(partial).toBe(true);
    expect(failing).toMatchObject([{ key: 'k0', age: 2 }]);
  });
});

describe('a pipeline', () => {
  function make(open: (request: OpenRequest) => Promise<SourceStream>): {
    pipeline: LivePipeline;
    store: FakeStore;
  } {
    const store = new FakeStore();
    const pipeline = livePipeline({
      name: 'shop',
      source: { ...noSource, open },
      offsets: store,
      log: recordingLog().log,
      commitInterval: 1,
      handle: () => undefined,
    });
    return { pipeline, store };
  }

  it('reports each state with its epoch and details, and deregisters when it stops', async () => {
    const { pipeline, store } = make((request) => {
      request.standby('another one');
      return Promise.resolve(new ScriptedStream(offsetAt(0)));
    });
    const { instances } = store;
    expect(instances.reports).toEqual([]);
    await pipeline.start();
    await until('the pipeline is reported as running', () => instances.states.includes('running'));
    expect(instances.states[0]).toBe('starting');
    const last = instances.reports.at(-1);
    expect(last).toMatchObject({ state: 'running', epoch: 3, pid: process.pid });
    expect(read(last?.details)).toMatchObject({ watermark: 'p0', unsettled: 0 });
    const closedBefore = store.closed;
    await pipeline.stop();
    expect(closedBefore).toBe(0);
    expect(instances.left).toEqual([last?.id]);
    expect(store.closed).toBe(1);
  });

  it('that fails reports its error, and stays registered', async () => {
    const { pipeline, store } = make(() =>
      Promise.reject(Object.assign(new Error('no slot'), { code: 'PG_SLOT_LOST' })),
    );
    await expect(pipeline.start()).rejects.toThrow('no slot');
    const last = store.instances.reports.at(-1);
    expect(last?.state).toBe('failed');
    expect(read(last?.details).error).toEqual({ name: 'Error', code: 'PG_SLOT_LOST', message: 'no slot' });
    expect(store.instances.left).toEqual([]);
  });

  it('runs and stops although the register does not reply', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    const { pipeline, store } = make(() => Promise.resolve(stream));
    store.instances.answer = () => new Promise(() => undefined);
    await pipeline.start();
    stream.give([event('a', 1)], 2);
    await until('the offset is saved', () => store.saved?.watermark === 'p2');
    await eventLoopTurn();
    expect(store.instances.reports).toHaveLength(1);
    await pipeline.stop();
    expect(store.closed).toBe(1);
  });
});

describe('details from another process', () => {
  it.each([[null], ['text'], [{}], [{ ...new Observer().snapshot(null), turns: 'many' }]])(
    'are rejected if they are %j',
    (details) => {
      expect(readInstanceDetails(details)).toBeNull();
    },
  );

  it('may have fields that this version does not know', () => {
    const known = new Observer().snapshot(null);
    expect(readInstanceDetails({ ...known, more: 1 })).toEqual(known);
  });
});

describe('the top items', () => {
  it.each([
    [[], []],
    [
      [1, 2],
      [2, 1],
    ],
    [
      [3, 1, 2, 5, 4, 0],
      [5, 4, 3],
    ],
  ])('of %j are %j', (offered, expected) => {
    const top = new TopN<number>(3);
    for (const n of offered) top.offer(n, n);
    expect(top.items).toEqual(expected);
  });

  it('keep the first of equal ones', () => {
    const top = new TopN<string>(2);
    for (const name of ['a', 'b', 'c']) top.offer(name, 1);
    expect(top.items).toEqual(['a', 'b']);
  });
});

describe('the age of a call', () => {
  it("counts from the first snapshot that saw it, and restarts with the key's next call", () => {
    const ages = new CallAges();
    const strand = new Strand('a');
    const scope = handlerScope(
      { mistakes: new Mistakes(false), name: 'shop', batch: undefined },
      recordingLog().log,
    );
    const one = { strand, context: new CallContext(event('a', 1), 1, scope), stuck: false, startedAt: 0 };
    const next = { strand, context: new CallContext(event('a', 1), 2, scope), stuck: false, startedAt: 0 };
    expect(ages.snapshot([one], 1_000)(one)).toBe(0);
    expect(ages.snapshot([one], 2_000)(one)).toBe(1_000);
    expect(ages.snapshot([next], 3_000)(next)).toBe(0);
    expect(ages.snapshot([next, one], 4_000)(one)).toBe(0);
  });

  it('does not keep the events of a call that has ended', async () => {
    const ages = new CallAges();
    const scope = handlerScope(
      { mistakes: new Mistakes(false), name: 'shop', batch: undefined },
      recordingLog().log,
    );
    const observed = (): WeakRef<object> => {
      const head = event('a', 1);
      const context = new CallContext(head, 1, scope);
      ages.snapshot([{ strand: new Strand('a'), context, stuck: false, startedAt: 0 }], 1_000);
      return new WeakRef(head);
    };
    const reference = observed();
    // A WeakRef holds its target until the end of the current job.
    await setImmediate();
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    expect(reference.deref()).toBeUndefined();
    // This also keeps `ages` reachable during the collection.
    expect(ages).toBeInstanceOf(CallAges);
  });
});

describe('rates', () => {
  it('are events per second over the last ten seconds, and restart with each session', () => {
    const meter = new RateMeter();
    const executor = executorFor(pipelineConfig());
    const settles = (count: number): void => {
      for (let i = 0; i < count; i += 1) executor.admit(event('a', executor.progress.settled + 1 + i));
      for (let i = 0; i < count; i += 1) {
        const strand = executor.take();
        if (strand !== null) executor.succeed(strand);
      }
    };
    expect(meter.snapshot(executor, 0)).toBeNull();
    settles(100);
    executor.admit(event('b', 1_000));
    expect(meter.snapshot(executor, 1_000)).toEqual({ admitted: 101, settled: 100 });
    expect(meter.snapshot(executor, 10_000)).toEqual({ admitted: 10.1, settled: 10 });
    expect(meter.snapshot(executor, 11_000)).toEqual({ admitted: 0, settled: 0 });
    expect(meter.snapshot(executorFor(pipelineConfig()), 12_000)).toBeNull();
  });
});
