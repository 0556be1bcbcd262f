import { OwnershipLostError, PermanentError, type Failure } from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import type { Handler, PipelineOptions } from '../../src/config/options.js';
import { suspectFingerprint } from '../../src/dead-letters/crash-detector.js';
import { Session } from '../../src/session/session.js';
import { FaultyDeadLetters } from '../helpers/faulty-dead-letters.js';
import {
  events,
  FakeStore,
  gate,
  recordingLog,
  offsetAt,
  pipelineConfig,
  position,
  until,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';
import { claimTable } from '../../src/dead-letters/table.js';

/** Each session gets a higher epoch than the previous one. */
let lastEpoch = 0;

/** A session with a dead-letter table. The handler fails permanently for the ids in `bad`. */
class Setup {
  readonly store = new FakeStore();
  readonly logs = recordingLog();
  readonly stream: ScriptedStream;
  readonly seen: string[] = [];
  readonly bad = new Set<string>();
  session: Session | null = null;
  ended: unknown;

  constructor(
    readonly table: FaultyDeadLetters = new FaultyDeadLetters(),
    readonly options: Partial<PipelineOptions> = {},
    watermark = 0,
  ) {
    this.stream = new ScriptedStream(offsetAt(watermark, { epoch: (lastEpoch += 1) }));
  }

  async start(handle?: Handler): Promise<this> {
    const config = pipelineConfig({
      offsets: this.store,
      commitInterval: 1,
      drainTimeout: 1_000,
      log: this.logs.log,
      deadLetters: this.table.store,
      parking: { poll: 10 },
      ...this.options,
      batch: undefined,
      handle: (event, ctx) => {
        this.seen.push(event.id);
        if (this.bad.has(event.id)) return Promise.reject(new PermanentError('bad'));
        return handle?.(event, ctx) ?? Promise.resolve();
      },
    });
    const claimed = await claimTable(config, this.stream.offset);
    if (claimed === 'fenced') throw new Error('fenced');
    this.session = new Session({ config, stream: this.stream, log: this.logs.log, claimed });
    this.session.run().then(
      () => {
        this.ended = null;
      },
      (error: unknown) => {
        this.ended = error;
      },
    );
    return this;
  }

  get watermark(): string {
    return this.session?.executor.progress.watermark ?? '';
  }

  async stop(): Promise<void> {
    this.session?.shutdown.stop();
    await until('it has ended', () => this.ended !== undefined);
  }
}

const settled = (setup: Setup, n: number): Promise<void> =>
  until(`${position(n)} is settled`, () => setup.watermark === position(n));

describe('an event that is out of retries', () => {
  it('is parked with the later events of its key, in order, while other keys continue', async () => {
    const setup = await new Setup().start();
    setup.bad.add('1');
    setup.stream.give(events('abaab'));
    setup.stream.give(events('ab', 6), 8);
    await settled(setup, 8);
    expect(setup.seen).toEqual(['1', '2', '5', '7']);
    expect(setup.table.idsWaiting('a')).toEqual(['1', '3', '4', '6']);
    expect(setup.table.all.map(({ reason }) => reason)).toEqual(['failed', 'behind', 'behind', 'behind']);
    const [first] = setup.table.all;
    expect(first?.failure).toMatchObject({ attempts: 1, error: { name: 'PermanentError', message: 'bad' } });
    await setup.stop();
  });

  it('records the error of each attempt, and keeps counting attempts after a release', async () => {
    const retry = { attempts: 4, initialDelay: 0, maxDelay: 0 };
    const setup = await new Setup(new FaultyDeadLetters(), { retry }).start((_, { attempt }) => {
      if (isBetter) return Promise.resolve();
      calls.push(attempt);
      return Promise.reject(new Error(calls.length <= 3 ? 'timed out' : 'no stock\nof the payload'));
    });
    let isBetter = false;
    const calls: number[] = [];
    const attempts = (first: number, last: number, message: string): object => ({
      first,
      last,
      error: { name: 'Error', code: null, message },
    });
    const failureOf = (id: string): Failure | null | undefined =>
      setup.table.all.find(({ event }) => event.id === id)?.failure;
    setup.stream.give(events('aa'), 3);
    await settled(setup, 3);
    const before = failureOf('1');
    expect(before?.history).toMatchObject([attempts(1, 3, 'timed out'), attempts(4, 4, 'no stock')]);
    expect(before?.history.at(0)?.firstFailedAt).toBe(before?.firstFailedAt);
    expect(before?.history.at(-1)?.lastFailedAt).toBe(before?.lastFailedAt);
    await setup.table.retry('a');
    await until('it has failed again', () => failureOf('1')?.attempts === 8);
    const after = failureOf('1');
    expect(calls).toEqual([1, 2, 3, 4, 1, 2, 3, 4]);
    expect(after?.history).toMatchObject([attempts(1, 3, 'timed out'), attempts(4, 8, 'no stock')]);
    expect(after?.history[0]).toEqual(before?.history[0]);
    expect(after?.history[1]?.firstFailedAt).toBe(before?.lastFailedAt);
    expect(after?.history[1]?.lastFailedAt).toBe(after?.lastFailedAt);
    expect(failureOf('2')).toBeNull();
    isBetter = true;
    await setup.stop();
  });

  it('is settled only once it is stored: while the table is unreachable, its key waits and other keys continue', async () => {
    const setup = await new Setup().start();
    setup.table.unreachable = true;
    setup.bad.add('1');
    setup.stream.give(events('abab'), 5);
    await until('b is handled', () => setup.seen.includes('4'));
    await until(
      'the problem is logged',
      () => setup.logs.matching('the dead-letter table is unreachable').length > 0,
    );
    expect(setup.watermark).toBe(position(0));
    expect(setup.session?.deadLetters?.table.available).toBe(false);
    setup.table.unreachable = false;
    await settled(setup, 5);
    expect(setup.table.idsWaiting('a')).toEqual(['1', '3']);
    await until('the poll has been retried too', () => setup.session?.deadLetters?.table.available === true);
    expect(setup.logs.matching('the dead-letter table is reachable again')).toHaveLength(1);
    await setup.stop();
  });

  it('announces no recovery while the table answers only reads', async () => {
    const setup = await new Setup().start();
    setup.table.unreachable = true;
    setup.table.store.released.mockResolvedValue([]);
    setup.bad.add('1');
    setup.stream.give(events('a'), 2);
    await until('the problem is logged', () => setup.logs.matching('table is unreachable').length > 0);
    const { polls } = setup.table;
    await until('two polls have been answered', () => setup.table.polls > polls + 2);
    expect(setup.logs.matching('reachable again')).toEqual([]);
    setup.table.unreachable = false;
    await settled(setup, 2);
    expect(setup.logs.matching('reachable again')).toHaveLength(1);
    await setup.stop();
  });

  it('is stored alone with onFailure: skip, and its key continues', async () => {
    const setup = await new Setup(new FaultyDeadLetters(), { onFailure: 'skip' }).start();
    setup.bad.add('1');
    setup.stream.give(events('aab'), 4);
    await settled(setup, 4);
    expect(setup.seen.toSorted()).toEqual(['1', '2', '3']);
    expect(setup.table.all.map(({ event, state }) => [event.id, state])).toEqual([['1', 'skipped']]);
    await setup.stop();
  });

  it('halts its key and holds back the watermark with onFailure: halt', async () => {
    const setup = await new Setup(new FaultyDeadLetters(), { onFailure: 'halt' }).start();
    setup.bad.add('1');
    setup.stream.give(events('aab'), 4);
    await until('b is handled', () => setup.seen.includes('3'));
    expect(setup.watermark).toBe(position(0));
    expect(setup.table.all).toEqual([]);
    await setup.stop();
  });

  it('halts only its own key when the table reaches its limit', async () => {
    const limits = { perKey: 2, inAll: 100 };
    const setup = await new Setup(new FaultyDeadLetters(), { parking: { poll: 10, limits } }).start();
    setup.bad.add('1');
    setup.stream.give(events('aaaab'), 6);
    await until('b is handled', () => setup.seen.includes('5'));
    await until(
      'the problem is logged',
      () => setup.logs.matching('the dead-letter table is full').length > 0,
    );
    expect(setup.table.idsWaiting('a')).toEqual(['1', '2']);
    expect(setup.watermark).toBe(position(2));
    expect(setup.session?.deadLetters?.status().fullKeys).toEqual(['a']);
    // Discarding one dead letter frees capacity for another.
    for (const letter of setup.table.waiting('a').slice(0, 1)) Object.assign(letter, { state: 'discarded' });
    await until('the next event is stored', () => setup.table.idsWaiting('a').join() === '2,3');
    expect(setup.logs.matching('the dead-letter table is full').length).toBeGreaterThan(0);
    await setup.stop();
  });

  it('halts only its own key when the table rejects it', async () => {
    const setup = await new Setup().start();
    setup.table.rejects = '1';
    setup.bad.add('1');
    setup.stream.give(events('aab'), 4);
    await until('b is handled', () => setup.seen.includes('3'));
    await until('a is halted', () => setup.session?.executor.counts().halted === 1);
    expect(setup.ended).toBeUndefined();
    expect(setup.watermark).toBe(position(0));
    await setup.stop();
  });

  it('is not stored by a former owner, whose session ends', async () => {
    const setup = await new Setup().start();
    await setup.table.store.claim({ pipeline: 'shop', epoch: (lastEpoch += 1) }, position(0));
    setup.bad.add('1');
    setup.stream.give(events('a'), 2);
    await until('it has ended', () => setup.ended !== undefined);
    expect(setup.ended).toBeInstanceOf(OwnershipLostError);
    expect(setup.table.all).toEqual([]);
    expect(setup.table.store.release).not.toHaveBeenCalled();
  });
});

describe('a released key', () => {
  it('has its dead letters handled in order, and then becomes live again', async () => {
    const setup = await new Setup().start();
    setup.bad.add('1');
    setup.stream.give(events('aaa'), 4);
    await settled(setup, 4);
    setup.bad.clear();
    await setup.table.retry('a');
    await until('it is live again', () => setup.session?.executor.parked.has('a') === false);
    setup.stream.give(events('a', 4), 6);
    await settled(setup, 6);
    expect(setup.seen).toEqual(['1', '1', '2', '3', '4']);
    expect(setup.table.idsWaiting('a')).toEqual([]);
    await setup.stop();
  });

  it('lets no live event overtake its dead letters', async () => {
    const slow = gate();
    const setup = await new Setup().start((event) => (event.id === '2' ? slow.promise : undefined));
    setup.bad.add('1');
    setup.stream.give(events('aaa'), 4);
    await settled(setup, 4);
    setup.bad.clear();
    await setup.table.retry('a');
    await until('the second dead letter runs', () => setup.seen.includes('2'));
    setup.stream.give(events('aab', 4), 8);
    await settled(setup, 8);
    expect(setup.table.idsWaiting('a').slice(-4)).toEqual(['2', '3', '4', '5']);
    slow.open();
    await until('all are handled', () => setup.seen.includes('5'));
    expect(setup.seen.filter((id) => id !== '6')).toEqual(['1', '1', '2', '3', '4', '5']);
    await setup.stop();
  });

  it('has no event handled while ownership is unconfirmed', async () => {
    const setup = await new Setup().start();
    setup.bad.add('1');
    setup.stream.give(events('aa'), 2);
    await settled(setup, 2);
    setup.bad.clear();
    setup.stream.doubt(true);
    await setup.table.retry('a');
    await until(
      'the key is being released',
      () => setup.session?.deadLetters?.status().releasing.includes('a') === true,
    );
    const { polls } = setup.table;
    await until('three more polls', () => setup.table.polls >= polls + 3);
    expect(setup.seen).toEqual(['1']);
    setup.stream.doubt(false);
    await until('all are handled', () => setup.seen.includes('2'));
    expect(setup.seen).toEqual(['1', '1', '2']);
    await setup.stop();
  });

  it('is parked again at a dead letter that fails again', async () => {
    const setup = await new Setup().start();
    setup.bad.add('1').add('2');
    setup.stream.give(events('aaa'), 4);
    await settled(setup, 4);
    setup.bad.delete('1');
    await setup.table.retry('a');
    await until(
      'it is parked again',
      () => setup.logs.matching('the key is parked at this dead letter').length > 0,
    );
    expect(setup.table.idsWaiting('a')).toEqual(['2', '3']);
    expect(setup.table.waiting('a')[0]?.failure).toMatchObject({ attempts: 1 });
    expect(setup.session?.executor.parked.has('a')).toBe(true);
    await setup.stop();
  });

  it('measures retry.maxElapsed on the monotonic clock', async () => {
    const retry = { attempts: Infinity, maxElapsed: 60_000, initialDelay: 1, maxDelay: 2 };
    let calls = 0;
    const setup = await new Setup(new FaultyDeadLetters(), { retry }).start(() => {
      calls += 1;
      if (calls === 2) vi.spyOn(Date, 'now').mockImplementation(() => 4_000_000_000_000);
      return calls < 3 ? Promise.reject(new Error('not now')) : undefined;
    });
    setup.bad.add('1');
    setup.stream.give(events('a'), 2);
    await settled(setup, 2);
    setup.bad.clear();
    await setup.table.retry('a');
    await until('it is live again', () => setup.session?.executor.parked.has('a') === false);
    vi.restoreAllMocks();
    expect(calls).toBe(3);
    await setup.stop();
  });

  it('with parking.concurrency, does not use the concurrency of live keys', async () => {
    const table = new FaultyDeadLetters();
    const setup = await new Setup(table, { concurrency: 1 }).start();
    setup.bad.add('1');
    setup.stream.give(events('a'), 2);
    await settled(setup, 2);
    await setup.stop();
    const slow = gate();
    const options = { concurrency: 1, parking: { concurrency: 1, poll: 10 } };
    const other = await new Setup(table, options, 2).start((event) =>
      event.key === 'a' ? slow.promise : undefined,
    );
    await table.retry('a');
    await until('the dead letter runs', () => other.seen.includes('1'));
    other.stream.give(events('bc', 3), 5);
    await settled(other, 5);
    slow.open();
    await other.stop();
  });
});

describe('after a crash', () => {
  it('a redelivered event is not stored twice, and keeps its order', async () => {
    const table = new FaultyDeadLetters();
    const first = await new Setup(table).start();
    first.bad.add('1');
    first.stream.give(events('aaa'), 4);
    await settled(first, 4);
    await first.stop();
    const second = await new Setup(table).start();
    second.bad.add('1');
    second.stream.give(events('aaaa'), 5);
    await settled(second, 5);
    expect(table.idsWaiting('a')).toEqual(['1', '2', '3', '4']);
    expect(second.seen).toEqual([]);
    await second.stop();
  });

  it('a redelivered event that precedes the dead letters is handled before them', async () => {
    const table = new FaultyDeadLetters();
    const first = await new Setup(table).start();
    first.bad.add('2');
    first.stream.give(events('aaa'), 4);
    await settled(first, 4);
    expect(table.idsWaiting('a')).toEqual(['2', '3']);
    await first.stop();
    const second = await new Setup(table).start();
    await table.retry('a');
    second.stream.give(events('aaaa'), 5);
    await until('all are handled', () => second.seen.includes('4'));
    expect(second.seen).toEqual(['1', '2', '3', '4']);
    await second.stop();
  });
});

describe('a key that fills its share of the window', () => {
  it('pauses the log by default, and reports the reason', async () => {
    const slow = gate();
    const setup = await new Setup(new FaultyDeadLetters(), { maxPerKey: 2 }).start((event) =>
      event.key === 'a' ? slow.promise : undefined,
    );
    setup.stream.give(events('aaab'), 5);
    await until('it is paused', () => setup.session?.backpressure.reason === 'key');
    expect(setup.seen).toEqual(['1']);
    slow.open();
    await settled(setup, 5);
    await setup.stop();
  });

  it('overflows to the table with overflow: park, and is handled from there in order while other keys continue', async () => {
    const slow = gate();
    const setup = await new Setup(new FaultyDeadLetters(), { maxPerKey: 2, overflow: 'park' }).start(
      (event) => (event.id === '1' ? slow.promise : undefined),
    );
    setup.stream.give(events('aaaabab'), 8);
    await until('b is handled', () => setup.seen.includes('5') && setup.seen.includes('7'));
    await until('a has overflowed', () => setup.table.idsWaiting('a').length > 0);
    slow.open();
    await until('all are handled', () => setup.seen.includes('6'));
    expect(setup.seen.filter((id) => !['5', '7'].includes(id))).toEqual(['1', '2', '3', '4', '6']);
    await settled(setup, 8);
    await setup.stop();
  });

  it('is not released until its live events are saved, because a crash would redeliver them out of order', async () => {
    const slow = gate();
    const saving = gate();
    const table = new FaultyDeadLetters();
    const setup = await new Setup(table, { maxPerKey: 1, overflow: 'park' }).start((event) =>
      event.id === '1' ? slow.promise : undefined,
    );
    setup.stream.give(events('aa'), 2);
    await until('a has overflowed', () => table.idsWaiting('a').length === 1);
    setup.store.answer = () => saving.promise.then(() => 'saved' as const);
    slow.open();
    await until('the live one is handled', () => setup.session?.executor.progress.settled === 2);
    const { polls } = table;
    await until('three more polls', () => table.polls >= polls + 3);
    expect(setup.seen).toEqual(['1']);
    saving.open();
    await until('the dead letter is handled', () => setup.seen.includes('2'));
    await setup.stop();
  });

  it('does not delay other released keys while its live head is slow', async () => {
    const slow = gate();
    const options = {
      maxPerKey: 1,
      overflow: 'park',
      parking: { poll: 10, concurrency: 1 },
    } as const;
    const setup = await new Setup(new FaultyDeadLetters(), options).start((event) =>
      event.id === '1' ? slow.promise : undefined,
    );
    setup.bad.add('3');
    setup.stream.give(events('aab'), 4);
    await until('a has overflowed', () => setup.table.idsWaiting('a').length === 1);
    await until('b is parked', () => setup.table.idsWaiting('b').length === 1);
    setup.bad.clear();
    await setup.table.retry('b');
    await until('b is handled', () => setup.seen.filter((id) => id === '3').length === 2);
    slow.open();
    await until('a is handled', () => setup.seen.includes('2'));
    await setup.stop();
  });

  it('has a permanently failed head parked in front of its overflow', async () => {
    const slow = gate();
    const setup = await new Setup(new FaultyDeadLetters(), { maxPerKey: 1, overflow: 'park' }).start(
      (event) =>
        event.id === '1' ? slow.promise.then(() => Promise.reject(new PermanentError('no'))) : undefined,
    );
    setup.stream.give(events('aaa'), 4);
    await until('a has overflowed', () => setup.table.idsWaiting('a').length === 2);
    slow.open();
    await settled(setup, 4);
    expect(setup.table.idsWaiting('a')).toEqual(['1', '2', '3']);
    expect(await setup.table.store.released({ pipeline: 'shop', epoch: lastEpoch }, 10)).toEqual([]);
    expect(setup.seen).toEqual(['1']);
    await setup.stop();
  });
});

describe('parking.schedule', () => {
  it('retries a key after growing delays, which start over once the key has been live', async () => {
    const schedule = { initialDelay: 60_000, maxDelay: 150_000 };
    const bad = new Set<string>();
    const setup = await new Setup(new FaultyDeadLetters(), {
      parking: { poll: 10, schedule },
      retry: { attempts: 1 },
    }).start(({ id }) => (bad.has(id) ? Promise.reject(new Error('503')) : undefined));
    const { table } = setup;
    const delays = (): number[] =>
      table.retryAts.map((at) => Math.round((Date.parse(at ?? '') - Date.now()) / 30_000) * 30_000);
    bad.add('1');
    setup.stream.give(events('a'), 2);
    for (const times of [1, 2, 3, 4]) {
      await until(`it has failed ${String(times)} times`, () => table.retryAts.length === times);
      await table.retry('a');
    }
    expect(delays().slice(0, 4)).toEqual([60_000, 120_000, 150_000, 150_000]);
    bad.clear();
    await table.retry('a');
    await until('it is live', () => setup.logs.matching('a parked key is live again').length > 0);
    table.retryAts.length = 0;
    bad.add('2');
    setup.stream.give(events('a', 2), 3);
    await until('it has failed again', () => table.retryAts.length === 1);
    expect(delays()).toEqual([60_000]);
    await setup.stop();
  });

  it('does not apply after a permanent failure, so the key waits for an operator', async () => {
    const setup = await new Setup().start();
    setup.bad.add('1');
    setup.stream.give(events('a'), 2);
    await settled(setup, 2);
    expect(setup.table.retryAts).toEqual([null]);
    await setup.stop();
  });
});

/** Records sessions that crashed without progress, each while it was handling `suspect`. */
async function crash(
  { store }: FaultyDeadLetters,
  times: number,
  suspect: string | null = null,
): Promise<void> {
  for (let n = 0; n < times; n += 1) {
    const fence = { pipeline: 'shop', epoch: (lastEpoch += 1) };
    await store.claim(fence, position(0));
    await store.suspect(fence, suspect);
  }
  store.suspect.mockClear();
}

/** The records after the one that announces the session's first call. */
function suspectsOf({ store }: FaultyDeadLetters): (string | null)[] {
  return store.suspect.mock.calls.slice(1).map(([, suspect]) => suspect);
}

describe('an event whose handler ends the process', () => {
  it('is found by running the suspects one at a time, and parked', async () => {
    const table = new FaultyDeadLetters();
    await crash(table, 3);
    const suspecting = await new Setup(table).start();
    suspecting.stream.give(events('abc'), 4);
    await settled(suspecting, 4);
    expect(suspectsOf(table)).toEqual(events('abc').flatMap((event) => [suspectFingerprint(event), null]));
    await suspecting.stop();

    const [, killer] = events('abc');
    if (killer === undefined) throw new Error('no event');
    await crash(table, 2, suspectFingerprint(killer));
    const next = await new Setup(table).start();
    next.stream.give(events('abcb'), 5);
    await settled(next, 5);
    expect(next.seen).toEqual(['1', '3']);
    expect(table.waiting('b').map(({ event, reason }) => [event.id, reason])).toEqual([
      ['2', 'crash'],
      ['4', 'behind'],
    ]);
    await next.stop();
  });

  it.each(['park', 'skip'] as const)(
    'is stored and saved before the next event can end the process (%s)',
    async (onFailure) => {
      const table = new FaultyDeadLetters();
      await crash(table, 2, events('a').map(suspectFingerprint)[0]);
      const setup = new Setup(table, { onFailure, commitInterval: 60_000 });
      const atCall: unknown[] = [];
      await setup.start(() => void atCall.push(table.all.length, setup.session?.committer.watermark));
      setup.stream.give(events('ab'), 3);
      await until('the next event is called', () => atCall.length > 0);
      expect(atCall).toEqual([1, position(1)]);
      await setup.stop();
    },
  );

  it('is not blamed for a single crash during its call', async () => {
    const table = new FaultyDeadLetters();
    await crash(table, 3);
    await crash(table, 1, events('a').map(suspectFingerprint)[0]);
    const setup = await new Setup(table).start();
    setup.stream.give(events('ab'), 3);
    await settled(setup, 3);
    expect(setup.seen).toEqual(['1', '2']);
    expect(suspectsOf(table)).toHaveLength(4);
    await setup.stop();
  });

  it('is not searched for after sessions that called no handler', async () => {
    const table = new FaultyDeadLetters();
    table.store.release.mockRejectedValue(new Error('unreachable'));
    for (let n = 0; n < 3; n += 1) await (await new Setup(table).start()).stop();
    const setup = await new Setup(table).start();
    expect(setup.session?.deadLetters?.status().suspecting).toBe(false);
    await setup.stop();
  });

  it('cannot run before its session is on record, unless the table fails', async () => {
    const setup = await new Setup().start();
    const answer = gate();
    const { suspect } = setup.table.store;
    suspect.mockReturnValueOnce(answer.promise.then(() => Promise.reject(new Error('unreachable'))));
    setup.stream.give(events('ab'), 3);
    await until('the record is being written', () => suspect.mock.calls.length === 1);
    expect(setup.seen).toEqual([]);
    answer.open();
    await settled(setup, 3);
    expect(setup.seen).toEqual(['1', '2']);
    expect(suspect).toHaveBeenCalledOnce();
    await setup.stop();
  });

  it('is not suspected by a process that has only lost its ownership', async () => {
    const { store } = new FaultyDeadLetters();
    const process = () => ({ name: 'shop', deadLetters: store });
    const crashesAt = async (config: object, epoch: number) => {
      const claimed = await claimTable(config as never, { epoch, watermark: position(0) } as never);
      await store.suspect({ pipeline: 'shop', epoch }, null);
      return claimed === 'fenced' ? claimed : claimed?.crashes.inARow;
    };
    const survivor = process();
    for (const epoch of [1, 2, 4, 5]) expect(await crashesAt(survivor, epoch)).toBe(0);

    expect(await crashesAt(process(), 6)).toBe(1);
    expect(await crashesAt(survivor, 7), 'the other process has crashed').toBe(2);
    expect(await crashesAt(survivor, 7), 'a repeated claim').toBe(2);
  });

  it('is still detected if the log is slow to deliver it', async () => {
    const table = new FaultyDeadLetters();
    await crash(table, 3);
    const setup = await new Setup(table).start();
    await until('the table was polled twice', () => table.polls > 1);
    setup.stream.give(events('a'), 2);
    await settled(setup, 2);
    expect(suspectsOf(table)).toHaveLength(2);
    await setup.stop();
  });

  it('is not searched for after only two crashes, and a graceful stop is recorded', async () => {
    const table = new FaultyDeadLetters();
    await crash(table, 2);
    const setup = await new Setup(table).start();
    setup.stream.give(events('abc'), 4);
    await settled(setup, 4);
    expect(suspectsOf(table)).toEqual([]);
    await setup.stop();
    expect(table.store.release).toHaveBeenCalledOnce();
  });
});

it('keeps a key live when a late answer to a poll still lists it as released', async () => {
  const [deadLetter, live, answer] = [gate(), gate(), gate()];
  const setup = await new Setup(new FaultyDeadLetters(), { maxPerKey: 2, overflow: 'park' }).start(
    ({ id }) => ({ 3: deadLetter, 4: live })[id]?.promise,
  );
  setup.stream.give(events('aaa'));
  await until('the dead letter is being handled', () => setup.seen.includes('3'));
  const polls = setup.table.store.released.mockClear().mockReturnValueOnce(answer.promise.then(() => ['a']));
  await until('a poll is in progress', () => polls.mock.calls.length === 1);
  deadLetter.open();
  await until('the key is live again', () => setup.session?.executor.parked.size === 0);
  setup.stream.give(events('a', 4));
  await until('a live event is being handled', () => setup.seen.includes('4'));
  answer.open();
  await until('the poll has ended', () => polls.mock.calls.length > 1);
  live.open();
  setup.stream.give(events('a', 5));
  await settled(setup, 5);
  await setup.stop();
  expect(setup.table.idsWaiting('a')).toEqual([]);
  expect(setup.seen).toEqual(['1', '2', '3', '4', '5']);
});
