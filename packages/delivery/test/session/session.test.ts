import {
  OwnershipLostError,
  StrandlineError,
  type CommitResult,
  type HandlerContext,
  type Offset,
  type OutboxEvent,
} from '@strandline/core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { configure } from '../../src/configure.js';
import type { Handler, PipelineOptions } from '../../src/config/options.js';
import { Session } from '../../src/session/session.js';
import {
  event,
  events,
  FakeStore,
  gate,
  recordingLog,
  offsetAt,
  pipelineConfig,
  position,
  STEADY,
  eventLoopTurn,
  until,
  type Gate,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';

const failure = new Error('no');

/** A session over a scripted stream. By default each commit follows at once and succeeds. */
class Setup {
  readonly store = new FakeStore();
  readonly logs = recordingLog();
  readonly stream: ScriptedStream;
  readonly session: Session;
  readonly seen: string[] = [];
  /** Undefined while the session runs, then its error, or null after a clean end. */
  ended: unknown;
  readonly finished: Promise<void>;

  /** @param before acts on the stream before the session starts */
  constructor(
    handle: Handler,
    options: Partial<PipelineOptions> = {},
    offset: Offset = offsetAt(0),
    before: (stream: ScriptedStream) => void = () => undefined,
  ) {
    const config = pipelineConfig({
      offsets: this.store,
      commitInterval: 1,
      drainTimeout: 5_000,
      log: this.logs.log,
      ...options,
      batch: undefined,
      handle: (event, ctx) => {
        this.seen.push(event.id);
        return handle(event, ctx);
      },
    });
    this.stream = new ScriptedStream(offset);
    before(this.stream);
    this.session = new Session({ config, stream: this.stream, claimed: null, log: this.logs.log });
    this.finished = this.session.run().then(
      () => {
        this.ended = null;
      },
      (error: unknown) => {
        this.ended = error;
      },
    );
  }

  saved(n: number): Promise<void> {
    return until(`${position(n)} is saved`, () => this.session.committer.watermark === position(n));
  }
}

describe('the path of an event', () => {
  it('leads from the stream through the handler and the saved offset to the confirmed log', async () => {
    const setup = new Setup(() => undefined);
    setup.stream.give(events('abc'), 4);
    await setup.saved(4);
    expect(setup.seen).toEqual(['1', '2', '3']);
    expect(setup.stream.confirmed.at(-1)).toBe(position(4));
    setup.session.shutdown.stop();
    await setup.finished;
    expect(setup.ended).toBeNull();
  });

  it('the log is confirmed only up to what the store has acknowledged', async () => {
    const setup = new Setup(() => undefined);
    const answer = gate<CommitResult>();
    setup.store.answer = () => answer.promise;
    setup.stream.give(events('ab'), 3);
    await until('a commit is attempted', () => setup.store.commits.length > 0);
    await eventLoopTurn();
    expect(setup.session.executor.progress.watermark).toBe(position(3));
    expect(setup.stream.confirmed).toEqual([]);
    answer.open('saved');
    await setup.saved(3);
    expect(setup.stream.confirmed).toEqual([position(3)]);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('the log is confirmed only up to the oldest unsettled event', async () => {
    const slow = gate();
    const setup = new Setup(({ key }) => (key === 's' ? slow.promise : undefined));
    setup.stream.give(events('asbc'), 5);
    await until('the others are saved', () => setup.store.saved?.completed.length === 1);
    expect(setup.store.last).toMatchObject({
      watermark: position(1),
      completed: [{ first: position(3), last: position(5) }],
    });
    expect(setup.stream.confirmed.at(-1)).toBe(position(1));
    slow.open();
    await setup.saved(5);
    expect(setup.store.last.completed).toEqual([]);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('a partly delivered transaction moves the watermark to its last settled event', async () => {
    const setup = new Setup(() => undefined);
    setup.stream.give(events('ab'));
    await setup.saved(2);
    setup.stream.give([], 9);
    await setup.saved(9);
    setup.session.shutdown.stop();
    await setup.finished;
  });
});

describe('reading', () => {
  it('continues although more retries are due than the handlers can take', async () => {
    const retry = { ...STEADY, attempts: Infinity, maxElapsed: Infinity, initialDelay: 1, maxDelay: 1 };
    const setup = new Setup(
      async ({ key }) => {
        if (key === 'healthy') return;
        await new Promise((resolve) => setTimeout(resolve, 1));
        throw failure;
      },
      { concurrency: 4, retry },
    );
    const failing = Array.from({ length: 1_500 }, (_, i) => event(`failing ${String(i)}`, i + 1));
    setup.stream.give([...failing, event('healthy', 1_501)]);
    await until('the healthy key is handled', () => setup.seen.includes('1501'));
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it.each([1, 3])('does not run ahead of fast handlers, with %i keys', async (keys) => {
    let most = 0;
    const setup: Setup = new Setup(() => {
      most = Math.max(most, setup.session.executor.progress.unsettled);
      return Promise.resolve();
    });
    const size = 512;
    for (let batch = 0; batch < 15; batch += 1) {
      const first = batch * size + 1;
      setup.stream.give(Array.from({ length: size }, (_, i) => event(`k${String(i % keys)}`, first + i)));
    }
    await until('all are handled', () => setup.seen.length === 15 * size);
    // One batch is being handled, and one was read meanwhile.
    expect(most).toBeLessThanOrEqual(2 * size);
    setup.session.shutdown.stop();
    await setup.finished;
  });
});

describe('after a restart', () => {
  const claimed = offsetAt(2, {
    completed: [
      { first: position(4), last: position(5) },
      { first: position(7), last: position(7) },
    ],
  });

  it('settled events are not redelivered, and the watermark passes them', async () => {
    const setup = new Setup(() => undefined, {}, claimed);
    setup.stream.give(events('abcdefgh'), 9);
    await setup.saved(9);
    expect(setup.seen).toEqual(['3', '6', '8']);
    expect(setup.stream.confirmed.every((at) => Number(at.slice(1)) > 2)).toBe(true);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('the watermark does not go back when the stream starts before it', async () => {
    const setup = new Setup(() => undefined, {}, claimed);
    setup.stream.give([], 1);
    setup.stream.give(events('ab'), 2);
    await until('all is read', () => setup.stream.reads === 3);
    expect(setup.session.executor.progress.watermark).toBe(position(2));
    expect(setup.seen).toEqual([]);
    setup.session.shutdown.stop();
    await setup.finished;
    expect(setup.store.commits).toEqual([]);
  });

  it('settled ranges that the stream has not passed are saved with every commit', async () => {
    const slow = gate();
    const completed = [
      { first: position(5), last: position(7) },
      { first: position(9), last: position(9) },
    ];
    const setup = new Setup(
      ({ id }) => (id === '3' ? slow.promise : undefined),
      {},
      offsetAt(2, { completed }),
    );
    setup.stream.give(events('cde', 3));
    await until('a commit', () => setup.store.commits.length > 0);
    // Event 4 has just settled and 5 was passed, so they merge with the first range.
    expect(setup.store.last.completed).toEqual([{ first: position(4), last: position(7) }, completed[1]]);
    slow.open();
    setup.session.shutdown.stop();
    await setup.finished;
  });
});

describe('the window', () => {
  it('limits the admitted events, reports the pause, and resumes when events settle', async () => {
    const gates: Gate[] = [];
    const setup = new Setup(
      () => {
        const next = gate();
        gates.push(next);
        return next.promise;
      },
      { window: { events: 3 }, concurrency: 10 },
    );
    setup.stream.give(events('abcde'), 6);
    await until('it is paused', () => setup.session.backpressure.reason === 'window');
    expect(setup.session.executor.progress.unsettled).toBe(3);
    expect(setup.stream.reads).toBe(1);
    gates[0]?.open();
    await until('the fourth starts', () => setup.seen.length === 4);
    expect(setup.session.executor.progress.unsettled).toBe(3);
    gates[1]?.open();
    gates[2]?.open();
    gates[3]?.open();
    await until('the fifth starts', () => setup.seen.length === 5);
    await until('reading resumes', () => setup.stream.reads === 2);
    expect(setup.session.backpressure.reason).toBeNull();
    gates[4]?.open();
    await setup.saved(6);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('counts bytes, and admits a single event that exceeds the limit', async () => {
    const first = gate();
    const setup = new Setup(({ id }) => (id === '1' ? first.promise : undefined), {
      window: { bytes: 100 },
    });
    setup.stream.give([...events('a', 1, 1_000), ...events('bc', 2, 60)], 4);
    await until('it is paused', () => setup.session.backpressure.reason === 'window');
    expect(setup.seen).toEqual(['1']);
    first.open();
    await setup.saved(4);
    expect(setup.seen).toEqual(['1', '2', '3']);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('resumes after the backoff of the event that fills it', async () => {
    const setup = new Setup(
      (_, { attempt }) => {
        if (attempt < 3) throw failure;
      },
      { window: { events: 1 } },
    );
    setup.stream.give(events('ab'), 3);
    await setup.saved(3);
    expect(setup.seen).toEqual(['1', '1', '1', '2', '2', '2']);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('does not delay a stop when it is full', async () => {
    const slow = gate();
    const setup = new Setup(() => slow.promise, { window: { events: 1 } });
    setup.stream.give(events('ab'), 3);
    await until('it is paused', () => setup.session.backpressure.reason === 'window');
    setup.session.shutdown.stop();
    slow.open();
    await setup.finished;
    expect(setup.seen).toEqual(['1']);
    expect(setup.store.last.watermark).toBe(position(1));
  });
});

describe('ready keys', () => {
  const many = Array.from({ length: 3_000 }, (_, i) => event(`k${String(i)}`, i + 1));

  it('are limited to what the handlers can take soon, and the pause is reported', async () => {
    const held = gate();
    const setup = new Setup(() => held.promise, { concurrency: 8, window: { events: 10_000 } });
    setup.stream.give(many, 3_001);
    await until('it is paused', () => setup.session.backpressure.reason === 'handlers');
    expect(setup.session.executor.counts()).toMatchObject({ running: 8, unsettled: 1_024 });
    held.open();
    await setup.saved(3_001);
    expect(setup.session.backpressure.reason).toBeNull();
    expect(setup.seen).toEqual(many.map(({ id }) => id));
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it.each([
    ['are limited to the next batch across keys while calls end quickly', 0, 'handlers', 300],
    ['may fill the window after a slow batch, so that slow keys can overflow', 1_000, 'window', 2_000],
  ])('%s', async (_, duration, reason, unsettled) => {
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => {
      now.mockRestore();
    });
    const [first, others] = [gate(), gate()];
    const seen: string[] = [];
    const config = configure({
      name: 'shop',
      source: pipelineConfig().source,
      offsets: new FakeStore(),
      log: recordingLog().log,
      batch: { across: 'keys', max: 100 },
      concurrency: 2,
      window: { events: 2_000 },
      handle: (batch: readonly OutboxEvent[]) =>
        (seen.push(...batch.map(({ id }) => id)) === 100 ? first : others).promise,
    });
    const stream = new ScriptedStream(offsetAt(0));
    // A slice ends by the wall clock. That leaves a slot free until the next one, and admission continues meanwhile.
    const unsliced = { ...config, dispatchSlice: Infinity };
    const session = new Session({ config: unsliced, stream, claimed: null, log: recordingLog().log });
    const finished = session.run();
    stream.give(many.slice(0, 200), 200);
    await until('both slots are taken', () => seen.length === 200);
    stream.give(many.slice(200), 3_001);
    await until('it is paused', () => session.backpressure.reason === 'handlers');
    expect(session.executor.counts()).toMatchObject({ running: 200, unsettled: 300 });
    now.mockReturnValue(duration);
    first.open();
    await until('it is paused again', () => seen.length === 300 && session.backpressure.reason !== null);
    expect([session.backpressure.reason, session.executor.progress.unsettled]).toEqual([reason, unsettled]);
    others.open();
    await until('all are settled', () => session.executor.progress.settled === many.length);
    expect(seen).toEqual(many.map(({ id }) => id));
    session.shutdown.stop();
    await finished;
  });

  it('do not include the events queued behind a slow key', async () => {
    const slow = gate();
    const setup = new Setup(({ key }) => (key === 's' ? slow.promise : undefined), {
      window: { events: 10_000 },
    });
    setup.stream.give([...events('s'.repeat(2_000)), ...events('abc', 2_001)], 2_004);
    await until('the others are handled', () => setup.seen.length === 4);
    expect(setup.session.backpressure.reason).toBeNull();
    slow.open();
    await setup.saved(2_004);
    setup.session.shutdown.stop();
    await setup.finished;
  });
});

describe('an offset store', () => {
  it('that is unreachable pauses the session after one window, until it recovers', async () => {
    const setup = new Setup(() => undefined, { window: { events: 5 } });
    setup.store.answer = () =>
      Promise.reject(
        new StrandlineError('OFFSETS_UNAVAILABLE', 'Unreachable.', 'Start it.', { transient: true }),
      );
    setup.stream.give(events('abcdefgh'), 9);
    await until('it is paused', () => setup.session.backpressure.reason === 'offsets');
    expect(setup.seen).toHaveLength(5);
    expect(setup.stream.confirmed).toEqual([]);
    expect(setup.session.committer.unsaved).toBe(5);
    setup.store.answer = () => 'saved';
    await setup.saved(9);
    expect(setup.seen).toHaveLength(8);
    setup.session.shutdown.stop();
    await setup.finished;
  });

  it('that fails permanently ends the session with its error, and no further call starts', async () => {
    const corrupt = new StrandlineError('OFFSETS_CORRUPT', 'Not an offset.', 'Inspect it.');
    const slow = gate();
    const setup = new Setup(({ id }) => (id === '2' ? slow.promise : undefined), { concurrency: 1 });
    setup.store.answer = () => Promise.reject(corrupt);
    setup.stream.give(events('abc'), 4);
    await until('a commit is attempted', () => setup.store.commits.length > 0);
    await eventLoopTurn();
    slow.open();
    await setup.finished;
    expect(setup.ended).toBe(corrupt);
    expect(setup.seen).toEqual(['1', '2']);
    expect(setup.stream.closed).toBe(1);
    expect(setup.stream.confirmed).toEqual([]);
  });
});

describe('stop', () => {
  it('lets running calls finish, starts no more, saves the offset, and closes the stream last', async () => {
    const slow = gate();
    const setup = new Setup(() => slow.promise, { concurrency: 1, commitInterval: 60_000 });
    setup.stream.give(events('ab'), 3);
    await until('one is in flight', () => setup.seen.length === 1);
    setup.store.answer = () => {
      expect(setup.stream.closed).toBe(0);
      return 'saved';
    };
    setup.session.shutdown.stop();
    setup.session.shutdown.stop();
    await eventLoopTurn();
    expect(setup.ended).toBeUndefined();
    slow.open();
    await setup.finished;
    expect(setup.ended).toBeNull();
    expect(setup.seen).toEqual(['1']);
    expect(setup.store.last.watermark).toBe(position(1));
    expect(setup.stream.confirmed).toEqual([position(1)]);
    expect(setup.stream.closed).toBe(1);
  });

  it('aborts the signals of handlers that exceed drainTimeout, and waits for those that react', async () => {
    const setup = new Setup(
      (_, { signal }: HandlerContext) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => {
            reject(signal.reason as Error);
          });
        }),
      { drainTimeout: 10 },
    );
    setup.stream.give(events('a'), 2);
    await until('it is in flight', () => setup.seen.length === 1);
    setup.session.shutdown.stop();
    await setup.finished;
    expect(setup.ended).toBeNull();
    expect(setup.session.executor.progress.watermark).toBe(position(0));
    expect(setup.stream.closed).toBe(1);
  });

  it('does not wait for scheduled retries', async () => {
    const setup = new Setup(() => Promise.reject(failure), {
      retry: { initialDelay: 60_000, maxDelay: 60_000, jitter: 'none' },
    });
    setup.stream.give(events('ab'), 3);
    await until('both are in backoff', () => setup.session.executor.counts().backoff === 2);
    setup.session.shutdown.stop();
    await setup.finished;
    expect(setup.ended).toBeNull();
  });

  it('returns at once while the log is idle', async () => {
    const setup = new Setup(() => undefined);
    await until('it reads', () => setup.stream.reads === 1);
    setup.session.shutdown.stop();
    await setup.finished;
    expect(setup.ended).toBeNull();
    expect(setup.stream.closed).toBe(1);
  });

  it('from inside a handler ends the session after that call', async () => {
    const setup = new Setup(() => {
      expect(setup.session.dispatcher.calling).toBe(true);
      setup.session.shutdown.stop();
    });
    setup.stream.give(events('ab'), 3);
    await setup.finished;
    expect(setup.seen).toEqual(['1']);
    expect(setup.store.last.watermark).toBe(position(1));
  });
});

describe('a stream', () => {
  it('that fails ends the session with its error, after the earlier events are delivered and saved', async () => {
    const slow = gate();
    const setup = new Setup(({ key }) => (key === 'a' ? slow.promise : undefined), { concurrency: 1 });
    setup.stream.give(events('abab'));
    setup.stream.fail(failure);
    await until('the first is in flight', () => setup.seen.length === 1);
    slow.open();
    await setup.finished;
    expect(setup.ended).toBe(failure);
    expect(setup.seen.toSorted()).toEqual(['1', '2', '3', '4']);
    expect(setup.store.last.watermark).toBe(position(4));
    expect(setup.stream.confirmed.at(-1)).toBe(position(4));
    expect(setup.stream.closed).toBe(1);
  });

  it('that fails does not wait for a halted key', async () => {
    const setup = new Setup(({ key }) => (key === 'a' ? Promise.reject(failure) : undefined), {
      retry: { attempts: 1 },
    });
    setup.stream.give(events('ab'));
    setup.stream.fail(failure);
    await setup.finished;
    expect(setup.ended).toBe(failure);
    expect(setup.store.last).toMatchObject({
      watermark: position(0),
      completed: [{ first: position(2), last: position(2) }],
    });
  });

  it('that ends also ends the session, after everything is delivered', async () => {
    const setup = new Setup(() => eventLoopTurn());
    setup.stream.give(events('abc'), 4);
    setup.stream.end();
    await setup.finished;
    expect(setup.ended).toBeNull();
    expect(setup.store.last.watermark).toBe(position(4));
  });
});

describe('ownership', () => {
  it.each<[string, (setup: Setup) => void]>([
    [
      'on the stream',
      (setup) => {
        setup.stream.fail(new OwnershipLostError('Another one reads the slot.'));
      },
    ],
    [
      'at a commit',
      (setup) => {
        setup.store.answer = () => 'fenced';
        setup.stream.give(events('z', 9), 10);
      },
    ],
  ])(
    'that is lost %s aborts the signals, starts and saves nothing more, and waits for the last handler',
    async (_, lose) => {
      const context = gate<HandlerContext>();
      const stubborn = gate();
      const setup = new Setup(
        ({ id }, ctx) => {
          if (id === '1') context.open(ctx);
          return id === '9' ? undefined : stubborn.promise;
        },
        { concurrency: 3 },
      );
      setup.stream.give(events('aba'));
      await until('two are in flight', () => setup.seen.length === 2);
      lose(setup);
      const { signal } = await context.promise;
      await until('the signal is aborted', () => signal.aborted);
      expect(signal.reason).toBeInstanceOf(OwnershipLostError);
      const commits = setup.store.commits.length;
      await eventLoopTurn();
      expect(setup.ended).toBeUndefined();
      expect(setup.stream.closed).toBe(1);
      stubborn.open();
      await setup.finished;
      expect(setup.ended).toBeInstanceOf(OwnershipLostError);
      expect(setup.seen.filter((id) => id !== '9')).toEqual(['1', '2']);
      expect(setup.store.commits).toHaveLength(commits);
      expect(setup.stream.confirmed.every((at) => at === position(0))).toBe(true);
    },
  );

  it('that is unconfirmed starts no handler until it is confirmed', async () => {
    const slow = gate();
    const setup = new Setup(({ id }) => (id === '1' ? slow.promise : undefined), { concurrency: 2 });
    setup.stream.give([event('a', 1), event('a', 2)], 2);
    await until('the first one runs', () => setup.seen.length === 1);
    setup.stream.doubt(true);
    setup.stream.give([event('b', 3)], 3);
    slow.open();
    await until('the first one is settled', () => setup.session.executor.progress.settled === 1);
    await until('b is admitted', () => setup.session.executor.progress.unsettled === 2);
    await eventLoopTurn();
    expect(setup.seen).toEqual(['1']);
    setup.stream.doubt(false);
    await until('all is settled', () => setup.session.executor.progress.settled === 3);
    setup.session.shutdown.stop();
    await setup.finished;
    expect(setup.ended).toBeNull();
  });

  it('that is unconfirmed when the stream fails starts no handler', async () => {
    const setup = new Setup(() => undefined);
    setup.stream.doubt(true);
    setup.stream.give([event('a', 1)], 1);
    setup.stream.fail(failure);
    await setup.finished;
    expect(setup.ended).toBe(failure);
    expect(setup.seen).toEqual([]);
  });

  it('is lost as soon as the source signals it, even while a full window pauses reading', async () => {
    const held = gate<HandlerContext>();
    const end = gate();
    const setup = new Setup(
      (_, ctx) => {
        held.open(ctx);
        return end.promise;
      },
      { concurrency: 1, window: { events: 2 } },
    );
    setup.stream.give(events('abc'));
    await until('the window is full', () => setup.session.backpressure.reason === 'window');
    const reads = setup.stream.reads;
    setup.stream.lose(new OwnershipLostError('The lock is gone.'));
    const { signal } = await held.promise;
    expect(signal.aborted).toBe(true);
    expect(signal.reason).toBeInstanceOf(OwnershipLostError);
    end.open();
    await setup.finished;
    expect(setup.ended).toBeInstanceOf(OwnershipLostError);
    expect(setup.seen, 'what was queued did not start').toEqual(['1']);
    expect(setup.stream.reads).toBe(reads);
  });

  it('that is lost spends no attempt of a call that fails at the abort', async () => {
    const setup = new Setup(
      (_, { signal }) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => {
            reject(signal.reason as Error);
          });
        }),
      { retry: { attempts: 1 } },
    );
    setup.stream.give(events('a'));
    await until('it was started', () => setup.seen.length === 1);
    setup.stream.lose(new OwnershipLostError('The lock is gone.'));
    await setup.finished;
    expect(setup.ended).toBeInstanceOf(OwnershipLostError);
    expect(setup.session.counters).toMatchObject({ exhausted: 0, retries: 0 });
  });

  it('that was lost before the session started starts no handler', async () => {
    const setup = new Setup(
      () => undefined,
      {},
      offsetAt(0),
      (stream) => {
        stream.lose(new OwnershipLostError('The lock is gone.'));
        stream.give(events('a'));
      },
    );
    await setup.finished;
    expect(setup.ended).toBeInstanceOf(OwnershipLostError);
    expect(setup.seen).toEqual([]);
  });

  it('that is lost during the drain after a stream error starts no further handler', async () => {
    const held = new Map('12345'.split('').map((id) => [id, gate()]));
    const setup = new Setup(({ id }) => held.get(id)?.promise, { concurrency: 2 });
    setup.stream.give(events('abcde'));
    setup.stream.fail(failure);
    await until('two are in flight, and the fault was read', () => setup.stream.reads === 2);
    await eventLoopTurn();
    held.get('1')?.open();
    await until('the next one has started', () => setup.seen.length === 3);
    await setup.saved(1);
    // A commit finds a newer owner.
    setup.store.answer = () => 'fenced';
    held.get('2')?.open();
    await until('the fourth has started, before that commit', () => setup.seen.length === 4);
    await until('the commit is answered', () => setup.store.commits.at(-1)?.watermark === position(2));
    await eventLoopTurn();
    held.get('3')?.open();
    held.get('4')?.open();
    await setup.finished;
    expect(setup.ended).toBe(failure);
    expect(setup.seen).toEqual(['1', '2', '3', '4']);
  });

  it('that is lost still saves the settled events, because the epoch fences the write if there is a new owner', async () => {
    const held = gate();
    const setup = new Setup(({ id }) => (id === '2' ? held.promise : undefined), { commitInterval: 60_000 });
    setup.stream.give(events('ab'));
    await until('both were started', () => setup.seen.length === 2);
    setup.stream.fail(new OwnershipLostError('The lock is gone.'));
    await until('it is saved', () => setup.store.commits.length === 1);
    expect(setup.store.last.watermark).toBe(position(1));
    held.open();
    await setup.finished;
  });

  it('that is lost during a drain aborts the signals at once, because another owner may be running these keys', async () => {
    const other = gate();
    let reason: unknown;
    const setup = new Setup(
      ({ key }, { signal }) =>
        key === 'b'
          ? other.promise
          : new Promise<void>((resolve) => {
              signal.addEventListener('abort', () => {
                reason = signal.reason;
                resolve();
              });
            }),
      { drainTimeout: 60_000 },
    );
    setup.stream.give(events('ab'));
    await until('both are in flight', () => setup.seen.length === 2);
    setup.session.shutdown.stop();
    setup.store.answer = () => 'fenced';
    other.open();
    await setup.finished;
    expect(reason).toBeInstanceOf(OwnershipLostError);
    expect(setup.ended).toBeNull();
  });
});
