import { PermanentError, type Executor, type HandlerContext, type RetryPolicy } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { configure } from '../../src/configure.js';
import type { BatchHandler, Handler } from '../../src/config/options.js';
import { Dispatcher } from '../../src/engine/dispatcher.js';
import { HaltedKeys } from '../../src/engine/halted-keys.js';
import { SessionContext } from '../../src/engine/session-context.js';
import {
  event,
  FakeStore,
  gate,
  recordingLog,
  noSource,
  offsetAt,
  position,
  STEADY,
  eventLoopTurn,
  until,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';

const failure = new Error('no');

interface Batched {
  readonly batch: { readonly max: number };
  readonly handle: BatchHandler;
}

interface SetupOptions {
  concurrency?: number;
  retry?: RetryPolicy;
  handlerTimeout?: number;
  /** Otherwise the dispatcher never yields, so that a pause of the process cannot change the result. */
  yields?: boolean;
}

class Setup {
  readonly logs = recordingLog();
  readonly executor: Executor;
  readonly dispatcher: Dispatcher;
  settledCalls = 0;

  constructor(handle: Handler, { yields = false, ...options }: SetupOptions = {}, batch?: Batched) {
    const common = { name: 'shop', source: noSource, offsets: new FakeStore(), retry: STEADY, ...options };
    const parsed = configure(batch === undefined ? { ...common, handle } : { ...common, ...batch });
    const config = yields ? parsed : { ...parsed, dispatchSlice: Infinity };
    const context = new SessionContext(
      { config, stream: new ScriptedStream(offsetAt(0)), log: this.logs.log },
      {
        settled: () => {
          this.settledCalls += 1;
        },
        dispatch: () => {
          this.dispatcher.pump();
        },
        failed: () => expect.fail('the session failed'),
        lost: () => expect.fail('the session was lost'),
      },
    );
    this.executor = context.executor;
    this.dispatcher = new Dispatcher(context, config.handle, (strand, error) => {
      new HaltedKeys(context).halt(strand, error);
    });
  }

  /** Admits one event for each character, which is its key, numbered from 1. */
  admit(keys: string): this {
    for (let n = 1; n <= keys.length; n += 1) this.executor.admit(event(keys.charAt(n - 1), n));
    return this;
  }
}

/** Blocks the thread, as a CPU-bound handler does. */
function burn(milliseconds: number): void {
  const end = performance.now() + milliseconds;
  while (performance.now() < end);
}

describe('a handler that returns a plain value', () => {
  it.each([[undefined], [null], [7], ['text'], [{}], [{ then: 'no function' }]])(
    '%o: its event is settled when the call returns',
    (value) => {
      const setup = new Setup(() => value);
      setup.admit('ab').dispatcher.pump();
      expect(setup.executor.progress.watermark).toBe(position(2));
      expect(setup.settledCalls).toBe(2);
    },
  );

  it('runs the events of one key in order', () => {
    const seen: string[] = [];
    const setup = new Setup(({ id }) => seen.push(id));
    setup.admit('aaaa').dispatcher.pump();
    expect(seen).toEqual(['1', '2', '3', '4']);
  });
});

describe('a handler that returns a promise', () => {
  it('is in flight until the promise is fulfilled, and only then does the next event of its key start', async () => {
    const gates = [gate(), gate()];
    const started: string[] = [];
    const setup = new Setup(({ id }) => {
      started.push(id);
      return gates[started.length - 1]?.promise;
    });
    setup.admit('aa').dispatcher.pump();
    await eventLoopTurn();
    expect(started).toEqual(['1']);
    expect(setup.dispatcher.inFlight.keys()).toEqual(['a']);
    gates[0]?.open();
    await eventLoopTurn();
    expect(started).toEqual(['1', '2']);
    expect(setup.executor.progress.watermark).toBe(position(1));
    gates[1]?.open();
    await eventLoopTurn();
    expect(setup.executor.progress.watermark).toBe(position(2));
    expect(setup.dispatcher.inFlight.keys()).toEqual([]);
  });

  it('may return any thenable, as query builders do', async () => {
    const setup = new Setup(() => ({
      then: (fulfilled: (value: unknown) => void) => {
        setImmediate(fulfilled);
      },
    }));
    setup.admit('a').dispatcher.pump();
    expect(setup.executor.progress.watermark).toBe(position(0));
    await eventLoopTurn();
    await eventLoopTurn();
    expect(setup.executor.progress.watermark).toBe(position(1));
  });

  it('settles only its own event when a thenable calls back twice', async () => {
    const callbacks: ((value: unknown) => void)[] = [];
    const setup = new Setup(() => ({
      then: (fulfilled: (value: unknown) => void) => {
        callbacks.push(fulfilled);
      },
    }));
    setup.admit('aa').dispatcher.pump();
    await eventLoopTurn();
    callbacks[0]?.(null);
    await eventLoopTurn();
    expect(callbacks).toHaveLength(2);
    callbacks[0]?.(null);
    await eventLoopTurn();
    expect(setup.executor.progress.watermark).toBe(position(1));
  });

  it('fails if `then` throws', async () => {
    const setup = new Setup((_, { attempt }) =>
      attempt > 1
        ? undefined
        : {
            then: () => {
              throw failure;
            },
          },
    );
    setup.admit('a').dispatcher.pump();
    await until('it is settled by the next attempt', () => setup.executor.progress.watermark === position(1));
    expect(setup.logs.matching('failed; retrying')).toMatchObject([{ fields: { err: { message: 'no' } } }]);
  });

  it('is limited by the concurrency', async () => {
    let running = 0;
    let most = 0;
    const setup = new Setup(
      async () => {
        running += 1;
        most = Math.max(most, running);
        await eventLoopTurn();
        running -= 1;
      },
      { concurrency: 3 },
    );
    setup.admit('abcdefghij').dispatcher.pump();
    await setup.dispatcher.idle();
    expect(setup.executor.progress.watermark).toBe(position(10));
    expect(most).toBe(3);
  });
});

describe('a handler that fails', () => {
  it.each<[string, () => unknown]>([
    [
      'by a throw',
      () => {
        throw failure;
      },
    ],
    ['by a rejection', () => Promise.reject(failure)],
  ])('%s is called again with the same event, while the later events of its key wait', async (_, fail) => {
    const calls: string[] = [];
    const setup = new Setup(({ id }, { attempt }) => {
      calls.push(`${id}/${String(attempt)}`);
      return id === '1' && attempt < 3 ? fail() : undefined;
    });
    setup.admit('aab').dispatcher.pump();
    await until('all is settled', () => setup.executor.progress.watermark === position(3));
    expect(calls.filter((call) => !call.startsWith('3'))).toEqual(['1/1', '1/2', '1/3', '2/1']);
    expect(calls[1]).toBe('3/1');
    expect(setup.logs.matching('failed; retrying')).toMatchObject([
      { level: 'warn', fields: { key: 'a', position: position(1), attempt: 1, err: { message: 'no' } } },
      { level: 'warn', fields: { key: 'a', position: position(1), attempt: 2, err: { message: 'no' } } },
    ]);
  });

  it('permanently is logged and holds back the watermark, while other keys continue', async () => {
    const setup = new Setup(({ key }) => (key === 'a' ? Promise.reject(failure) : undefined), {
      retry: { ...STEADY, attempts: 2 },
    });
    setup.admit('abba').dispatcher.pump();
    await until('it is halted', () => setup.executor.counts().halted === 1);
    expect(setup.executor.progress.watermark).toBe(position(0));
    expect(setup.executor.progress.completed()).toEqual([{ first: position(2), last: position(3) }]);
    expect(setup.logs.matching('failed permanently')).toMatchObject([
      { level: 'error', fields: { key: 'a', position: position(1), attempt: 2, err: { message: 'no' } } },
    ]);
  });

  it('for several keys is retried in the order of their due times', async () => {
    const delays: Record<string, number> = { a: 5, b: 3, c: 1 };
    const again: string[] = [];
    const setup = new Setup(({ key }, { attempt }) => {
      if (attempt <= (delays[key] ?? 0)) throw failure;
      again.push(key);
    });
    setup.admit('abc').dispatcher.pump();
    await until('all is settled', () => setup.executor.progress.watermark === position(3));
    expect(again).toEqual(['c', 'b', 'a']);
  });
});

describe('batches', () => {
  const batches = (max: number, handle: BatchHandler): Setup =>
    new Setup(() => undefined, {}, { batch: { max }, handle });

  it('contain the next consecutive events of one key', () => {
    const seen: string[][] = [];
    const setup = batches(2, (events) => {
      seen.push(events.map(({ id }) => id));
    });
    setup.admit('aabaa').dispatcher.pump();
    expect(seen).toEqual([['1', '2'], ['3'], ['4', '5']]);
  });

  it('that fail are retried with the same events', async () => {
    const seen: string[] = [];
    const setup = batches(3, (events, { attempt }) => {
      seen.push(events.map(({ id }) => id).join());
      if (attempt === 1) throw failure;
    });
    setup.admit('aa').dispatcher.pump();
    setup.executor.admit(event('a', 3));
    await until('all is settled', () => setup.executor.progress.watermark === position(3));
    expect(seen).toEqual(['1,2', '1,2', '3', '3']);
  });

  it('that fail permanently are retried event by event, and the key halts at the bad event', async () => {
    const seen: string[] = [];
    const setup = batches(4, (events) => {
      const ids = events.map(({ id }) => id);
      seen.push(ids.join());
      if (ids.includes('3')) throw new PermanentError('not this one');
    });
    setup.admit('aaaab').dispatcher.pump();
    await until('the others are settled', () => setup.executor.progress.settled === 3);
    await until('it has failed permanently', () => setup.executor.counts().halted === 1);
    expect(seen).toEqual(['1,2,3,4', '5', '1', '2', '3']);
    expect(setup.executor.progress.watermark).toBe(position(2));
  });
});

describe('a call that times out', () => {
  const options = { concurrency: 1, handlerTimeout: 40 };

  it('has its signal aborted, gives its slot to another key, and is reported until it ends', async () => {
    const slow = gate();
    const seen: string[] = [];
    let signal: AbortSignal | undefined;
    const setup = new Setup(({ id }, ctx) => {
      seen.push(id);
      if (id !== '1') return undefined;
      ({ signal } = ctx);
      return slow.promise;
    }, options);
    setup.admit('aba').dispatcher.pump();
    expect(setup.dispatcher.inFlight.stuck()).toEqual([]);
    await until('b is handled', () => seen.includes('2'));
    expect(signal?.reason).toMatchObject({ code: 'HANDLER_TIMEOUT' });
    expect(setup.dispatcher.inFlight.stuck()).toMatchObject([{ key: 'a', id: '1', attempt: 1 }]);
    expect(setup.dispatcher.inFlight.stuck()[0]?.age).toBeGreaterThanOrEqual(40);
    expect(setup.executor.counts()).toMatchObject({ running: 0, stuck: 1 });
    slow.open();
    await until('a continues', () => seen.includes('3'));
    expect(seen).toEqual(['1', '2', '3']);
    expect(setup.dispatcher.inFlight.stuck()).toEqual([]);
    setup.dispatcher.inFlight.close();
  });

  it('keeps its slot once the number of stuck calls equals the concurrency', async () => {
    const slow = gate();
    const seen: string[] = [];
    const setup = new Setup(({ key }) => {
      seen.push(key);
      return slow.promise;
    }, options);
    setup.admit('abc').dispatcher.pump();
    await until('two are stuck', () => setup.dispatcher.inFlight.stuck().length === 2);
    expect(seen).toEqual(['a', 'b']);
    expect(setup.executor.counts()).toMatchObject({ running: 1, stuck: 1 });
    slow.open();
    await until('all are handled', () => setup.executor.progress.settled === 3);
    setup.dispatcher.inFlight.close();
  });
});

describe('the event loop', () => {
  it.each<[string, () => unknown]>([
    ['plain values', () => undefined],
    ['promises that are resolved already', () => Promise.resolve()],
    ['async functions that await nothing', async () => Promise.resolve()],
  ])('runs between handlers that return %s', async (_, result) => {
    let done = 0;
    const setup = new Setup(
      () => {
        burn(1);
        done += 1;
        return result();
      },
      { concurrency: 8, yields: true },
    );
    for (let n = 1; n <= 200; n += 1) setup.executor.admit(event(`k${String(n % 50)}`, n));
    const seenAt: number[] = [];
    const sampler = setInterval(() => {
      seenAt.push(done);
    }, 1);
    setup.dispatcher.pump();
    await until('all is settled', () => setup.executor.progress.watermark === position(200));
    clearInterval(sampler);
    // The handlers block for 200 ms in all, and a timer should be at most about 10 ms late.
    expect(seenAt.filter((count) => count < 200).length).toBeGreaterThanOrEqual(5);
  });

  it('resumes dispatching after a time slice has ended', async () => {
    const setup = new Setup(
      () => {
        burn(1);
      },
      { yields: true },
    );
    for (let n = 1; n <= 100; n += 1) setup.executor.admit(event('a', n));
    setup.dispatcher.pump();
    expect(setup.executor.progress.watermark).not.toBe(position(100));
    await until('all is settled', () => setup.executor.progress.watermark === position(100));
  });
});

describe('stopping', () => {
  it('from inside a handler starts no further call, and lets running calls finish', async () => {
    const open = gate();
    const seen: string[] = [];
    const setup = new Setup(({ id, key }) => {
      seen.push(id);
      if (key === 'b') setup.dispatcher.stopTaking();
      return key === 'a' ? open.promise : undefined;
    });
    setup.admit('abcab').dispatcher.pump();
    await eventLoopTurn();
    expect(seen).toEqual(['1', '2']);
    let idle = false;
    void setup.dispatcher.idle().then(() => {
      idle = true;
    });
    await eventLoopTurn();
    expect(idle).toBe(false);
    open.open();
    await until('it is idle', () => idle);
    expect(seen).toEqual(['1', '2']);
    expect(setup.executor.progress.completed()).toEqual([]);
    expect(setup.executor.progress.watermark).toBe(position(2));
  });

  it('neither waits for nor wakes a strand in backoff', async () => {
    let calls = 0;
    const setup = new Setup(() => {
      calls += 1;
      throw failure;
    });
    setup.admit('a').dispatcher.pump();
    setup.dispatcher.stopTaking();
    await setup.dispatcher.idle();
    await new Promise((resolve) => setTimeout(resolve, 3 * STEADY.initialDelay));
    expect(calls).toBe(1);
  });

  it('idle means that nothing runs and nothing can start', async () => {
    const open = gate();
    const setup = new Setup(({ key }) => (key === 'b' ? Promise.reject(failure) : open.promise), {
      retry: { ...STEADY, attempts: 1 },
    });
    await setup.dispatcher.idle();
    setup.admit('ab').dispatcher.pump();
    let idle = false;
    const becomesIdle = setup.dispatcher.idle().then(() => {
      idle = true;
    });
    await eventLoopTurn();
    expect(idle).toBe(false);
    open.open();
    await becomesIdle;
    expect(setup.executor.counts()).toMatchObject({ running: 0, halted: 1 });
  });
});

describe('the context of a handler', () => {
  it('has a signal that aborts with the reason, even if it is first read after the abort', async () => {
    const contexts: HandlerContext[] = [];
    const setup = new Setup((_, ctx) => {
      contexts.push(ctx);
      return new Promise(() => undefined);
    });
    setup.admit('ab').dispatcher.pump();
    const [early, late] = contexts;
    expect(early?.signal.aborted).toBe(false);
    let abortReason: unknown;
    early?.signal.addEventListener('abort', () => {
      abortReason = early.signal.reason;
    });
    const reason = new Error('over');
    setup.dispatcher.inFlight.abort(reason);
    expect(abortReason).toBe(reason);
    expect(late?.signal).toMatchObject({ aborted: true, reason });
    await eventLoopTurn();
  });

  it('is not aborted after its call has ended', async () => {
    let ctx: HandlerContext | undefined;
    const setup = new Setup((_, context) => {
      ctx = context;
      return Promise.resolve();
    });
    setup.admit('a').dispatcher.pump();
    await setup.dispatcher.idle();
    setup.dispatcher.inFlight.abort(new Error('over'));
    expect(ctx?.signal.aborted).toBe(false);
  });

  it('has a logger that carries key, position and attempt', () => {
    const setup = new Setup((_, { log }) => {
      log.info({ more: 1 }, 'from the handler');
    });
    setup.admit('a').dispatcher.pump();
    expect(setup.logs.matching('from the handler')).toMatchObject([
      { fields: { key: 'a', position: position(1), attempt: 1, more: 1 } },
    ]);
  });

  it('has a logger that keeps the fields of its event after the call has ended', async () => {
    const contexts: HandlerContext[] = [];
    const setup = new Setup((_, ctx) => contexts.push(ctx));
    setup.admit('aa').dispatcher.pump();
    await setup.dispatcher.idle();
    for (const { log } of contexts) log.info({}, 'from a promise that nobody awaited');
    expect(setup.logs.matching('nobody awaited').map(({ fields }) => fields['position'])).toEqual([
      position(1),
      position(2),
    ]);
  });

  it("counts as calling only until the handler's first await", async () => {
    const calling: boolean[] = [];
    const setup = new Setup(async () => {
      calling.push(setup.dispatcher.calling);
      await eventLoopTurn();
      calling.push(setup.dispatcher.calling);
    });
    setup.admit('a').dispatcher.pump();
    calling.push(setup.dispatcher.calling);
    await setup.dispatcher.idle();
    expect(calling).toEqual([true, false, false]);
  });

  it('reports the end of a call that throws synchronously, so that backpressure sees one ready key fewer', () => {
    const setup = new Setup(() => {
      throw failure;
    });
    setup.admit('ab').dispatcher.pump();
    expect(setup.settledCalls).toBe(2);
    setup.dispatcher.stopTaking();
  });

  it('no handler is on the stack after one has thrown', () => {
    const setup = new Setup(() => {
      throw failure;
    });
    setup.admit('a').dispatcher.pump();
    expect(setup.dispatcher.calling).toBe(false);
    setup.dispatcher.stopTaking();
  });
});
