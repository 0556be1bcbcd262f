import { DeferError, PermanentError, type OutboxEvent } from '@strandline/core';
import { expect } from 'vitest';
import { route } from '../../src/index.js';
import type { OriginName } from './origins.js';
import {
  nameOf,
  type Behaviour,
  type Call,
  type Options,
  type Row,
  type OriginHarness,
} from './origin-harness.js';
import { keysOf } from '../../../delivery/test/helpers/fixtures.js';
import { sleep } from '../../../delivery/test/helpers/manual-clock.js';

/** How the delivery ends. Every event that is not listed is handled once. */
export interface Result {
  readonly parked?: readonly string[];
  readonly skipped?: readonly string[];
  /** Settled without a call. */
  readonly dropped?: readonly string[];
  /** The delivery ends with `REPLAY_FAILED` at this event. Other keys may be unfinished too. */
  readonly failsAt?: string;
  /** Every process crashes at this event. Other keys may be unfinished too. */
  readonly crashesAt?: string;
}

export interface Feature {
  readonly name: string;
  readonly rows: readonly Row[];
  readonly options: (harness: OriginHarness) => Options;
  /** Runs before the delivery begins. */
  readonly before?: (harness: OriginHarness) => Promise<unknown>;
  readonly during?: (harness: OriginHarness) => Promise<unknown>;
  readonly result?: Result;
  readonly check: (harness: OriginHarness) => void;
  /** Origins that differ by design. */
  readonly except?: Partial<Record<OriginName, Exception>>;
}

interface Exception extends Partial<Pick<Feature, 'result' | 'check'>> {
  readonly because: string;
}

/** `count` events of each key, interleaved. The type is `wanted` unless `types` has the event's name. */
function rowsOf(keys: Iterable<string>, count: number, types: Readonly<Record<string, string>> = {}): Row[] {
  return Array.from({ length: count }, (_, n) =>
    [...keys].map((key) => {
      const name = `${key}${String(n + 1)}`;
      return { name, key, type: types[name] ?? 'wanted' };
    }),
  ).flat();
}

function handling(behave: Behaviour, options: Options = {}): Feature['options'] {
  return (harness) => ({ ...options, handle: harness.handler(behave) });
}

function gapsOf(calls: readonly Call[]): number[] {
  return calls.slice(1).map(({ at }, n) => at - (calls[n]?.at ?? NaN));
}

function between(least: number, most: number): unknown {
  return expect.toSatisfy((value: number) => value >= least && value <= most);
}

function attemptsOf(calls: readonly Call[]): number[] {
  return calls.map(({ attempt }) => attempt);
}

function largest(harness: OriginHarness, part: 'names' | 'keys'): number {
  return Math.max(...harness.calls.map((call) => call[part].length));
}

function handledNames(harness: OriginHarness): string[] {
  return harness.handled.map(nameOf);
}

function untilAborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    signal.addEventListener('abort', () => {
      reject(signal.reason as Error);
    });
  });
}

function replayFailsAt(failsAt: string, dropped: readonly string[] = []): NonNullable<Feature['except']> {
  return { replay: { because: 'a replay stores no dead letters', result: { failsAt, dropped } } };
}

/** The calls that `thread-handler.mjs` has reported. */
export function threadCalls(harness: OriginHarness): { handled: OutboxEvent[]; threadId: number }[] {
  return harness.logs.matching('handled in a thread').map(({ fields }) => fields as never);
}

const MANY_KEYS = keysOf('k', 24).map((key) => `${key}.`);
const ACROSS_KEYS = { across: 'keys', max: 50 } as const;
const STEADY = { initialDelay: 100, jitter: 'none' } as const;
const IN_THREADS = new URL('./thread-handler.mjs', import.meta.url);
const OUTAGE = 15_000;

/** Fails with a retryable error for `OUTAGE` milliseconds from the first call. */
function outage(harness: OriginHarness): ReturnType<OriginHarness['handler']> {
  return harness.handler(({ at }) => {
    if (at < (harness.calls[0]?.at ?? at) + OUTAGE) throw new Error('unreachable');
  });
}

/** Ten attempts of these take a second, so that without the breaker every key would run out of them. */
const QUICK_RETRIES: Options = {
  retry: { initialDelay: 100, factor: 1, jitter: 'none' },
  breaker: { maxProbeDelay: 1_000 },
};

function checkOutage(harness: OriginHarness): void {
  const end = (harness.calls[0]?.at ?? NaN) + OUTAGE;
  expect(harness.calls.filter(({ at }) => at < end).length).toBeLessThan(80);
  expect(harness.calls.at(-1)?.at).toBeLessThan(end + 3_000);
}

function crashDetection(name: string, options: Options): Feature {
  return {
    name,
    rows: rowsOf('abc', 3),
    options: (harness) => ({
      ...options,
      handle: harness.handler(({ names }) => (names.includes('a2') ? harness.crash() : sleep(10))),
    }),
    result: { parked: ['a2', 'a3'] },
    check: (harness) => {
      expect(harness.failureOf('a2')).toMatchObject({ code: 'HANDLER_CRASH' });
      expect(harness.crashes).toBeLessThanOrEqual(6);
    },
    except: {
      replay: {
        because: 'a replay keeps no crash record, so it resumes at the event each time',
        result: { crashesAt: 'a2' },
        check: (harness) => {
          expect(harness.callsOf('a2').length).toBeGreaterThanOrEqual(harness.crashes);
        },
      },
    },
  };
}

const batches: readonly Feature[] = [
  {
    name: 'batches of one key are filled',
    rows: rowsOf('ab', 20),
    options: handling(() => sleep(10), { batch: { max: 5 } }),
    check: (harness) => {
      expect([largest(harness, 'keys'), largest(harness, 'names')]).toEqual([1, 5]);
      expect(harness.calls.length).toBeLessThanOrEqual(10);
    },
  },
  {
    name: 'batches across keys are filled',
    rows: rowsOf(MANY_KEYS, 5),
    options: handling(() => sleep(10), { batch: ACROSS_KEYS }),
    check: (harness) => {
      expect(largest(harness, 'names')).toBeLessThanOrEqual(50);
      expect(harness.calls.length).toBeLessThanOrEqual(MANY_KEYS.length / 2);
    },
  },
  {
    name: 'batch.maxBytes limits a batch',
    rows: rowsOf('ab', 10),
    options: handling(() => sleep(10), { batch: { ...ACROSS_KEYS, maxBytes: 4 } }),
    check: (harness) => {
      expect(largest(harness, 'names')).toBe(4);
    },
  },
  {
    name: 'a batch that throws is bisected, and only the culprit spends attempts',
    rows: rowsOf(MANY_KEYS, 3),
    options: handling(
      async ({ names }) => {
        await sleep(10);
        if (names.includes('k7.2')) throw new Error('bad row');
      },
      { batch: ACROSS_KEYS, retry: { ...STEADY, attempts: 2 } },
    ),
    result: { parked: ['k7.2', 'k7.3'] },
    check: (harness) => {
      expect(harness.callsOf('k7.2')[0]?.keys.length).toBeGreaterThan(1);
      expect(harness.calls.filter(({ attempt }) => attempt > 1).map(({ names }) => names)).toEqual([
        ['k7.2'],
      ]);
    },
    except: replayFailsAt('k7.2'),
  },
  {
    name: 'a batch of one key that is out of retries is tried event by event',
    rows: rowsOf('a', 5),
    options: handling(
      ({ names }) => {
        if (names.includes('a4')) throw new Error('bad row');
      },
      { batch: { max: 5 }, retry: { ...STEADY, attempts: 2 } },
    ),
    result: { parked: ['a4', 'a5'] },
    check: (harness) => {
      expect(harness.callsOf('a4')[0]?.names.length).toBeGreaterThan(1);
      expect(handledNames(harness)).toEqual(['a1', 'a2', 'a3']);
    },
    except: replayFailsAt('a4'),
  },
  ...[{ max: 5 }, ACROSS_KEYS].map((batch): Feature => ({
    name: `ctx.fail repeats only the reported event and its successors, in ${'across' in batch ? 'batches across keys' : 'batches of one key'}`,
    rows: rowsOf('abc', 4),
    options: handling(
      ({ attempt }, _, fail) => {
        if (attempt === 1) fail('a3', new Error('bad row'));
      },
      { batch, retry: STEADY },
    ),
    check: (harness) => {
      expect(harness.callsOf('a3')[0]?.names).toContain('a2');
      expect(attemptsOf(harness.callsOf('a3'))).toEqual([1, 2]);
      expect(['a2', 'b3', 'c3'].map((name) => harness.callsOf(name).length)).toEqual([1, 1, 1]);
    },
  })),
];

const timing: readonly Feature[] = [
  {
    name: 'concurrency limits the calls',
    rows: rowsOf(MANY_KEYS, 2),
    options: handling(() => sleep(50), { concurrency: 6 }),
    check: (harness) => {
      expect(harness.mostAtOnce).toBe(6);
    },
  },
  {
    name: 'handlerTimeout aborts the signal, and the event is retried',
    rows: rowsOf('ab', 3),
    options: handling(
      ({ names, attempt }, ctx) => names[0] === 'a2' && attempt === 1 && untilAborted(ctx.signal),
      {
        handlerTimeout: 500,
        retry: STEADY,
      },
    ),
    check: (harness) => {
      // A timeout is detected up to a quarter of its length late, and the backoff starts after that.
      expect(gapsOf(harness.callsOf('a2'))).toEqual([between(600, 725)]);
    },
  },
  {
    name: 'a call that ignores its timeout holds up only its own key',
    rows: rowsOf('ab', 3),
    options: handling(({ names }) => sleep(names[0] === 'a1' ? 3_000 : 100), {
      handlerTimeout: 500,
      concurrency: 1,
    }),
    check: (harness) => {
      expect(handledNames(harness)).toEqual(['b1', 'b2', 'b3', 'a1', 'a2', 'a3']);
    },
  },
  {
    name: 'retries back off, and end after retry.attempts',
    rows: rowsOf('ab', 3),
    options: handling(
      ({ names }) => {
        if (names[0] === 'a2') throw new Error('bad row');
      },
      { retry: { ...STEADY, attempts: 4 } },
    ),
    result: { parked: ['a2', 'a3'] },
    check: (harness) => {
      expect(attemptsOf(harness.callsOf('a2'))).toEqual([1, 2, 3, 4]);
      expect(gapsOf(harness.callsOf('a2'))).toEqual([100, 200, 400]);
    },
    except: replayFailsAt('a2'),
  },
  {
    name: 'ctx.retryAfter delays the next attempt',
    rows: rowsOf('ab', 3),
    options: handling(({ names, attempt }, ctx) => {
      if (names[0] !== 'a2' || attempt > 1) return;
      ctx.retryAfter(2_500);
      throw new Error('busy');
    }),
    check: (harness) => {
      // A dead letter leaves memory for a long wait, and is loaded again at the next check.
      expect(gapsOf(harness.callsOf('a2'))).toEqual([between(2_500, 2_750)]);
      expect(handledNames(harness).slice(-2)).toEqual(['a2', 'a3']);
    },
  },
  {
    name: "ctx.retryAfter with rateLimited: 'pipeline' pauses every key",
    rows: rowsOf('abc', 6),
    options: handling(async ({ names, attempt }, ctx) => {
      await sleep(names[0] === 'a2' ? 50 : 100);
      if (names[0] !== 'a2' || attempt > 1) return;
      ctx.retryAfter(2_500, { rateLimited: 'pipeline' });
      throw new Error('too many requests');
    }),
    check: (harness) => {
      const refusedAt = (harness.callsOf('a2')[0]?.at ?? NaN) + 50;
      const later = harness.calls.filter(({ at }) => at > refusedAt);
      expect(new Set(later.flatMap(({ keys }) => keys)).size).toBe(3);
      expect((later[0]?.at ?? NaN) - refusedAt).toEqual(between(2_500, 2_750));
    },
  },
  {
    name: 'a deferral waits, and spends no attempt',
    rows: rowsOf('ab', 3),
    options: (harness) => ({
      retry: { attempts: 1 },
      handle: harness.handler(({ names }) => {
        if (names[0] === 'a2' && harness.callsOf('a2').length <= 3) throw new DeferError(700);
      }),
    }),
    check: (harness) => {
      expect(attemptsOf(harness.callsOf('a2'))).toEqual([1, 1, 1, 1]);
      expect(gapsOf(harness.callsOf('a2'))).toEqual([700, 700, 700]);
    },
  },
  {
    name: 'rateLimit spaces the calls',
    rows: rowsOf('abc', 4),
    options: handling(() => undefined, { rateLimit: 5 }),
    check: (harness) => {
      const gaps = gapsOf(harness.calls);
      expect(Math.min(...gaps)).toBeGreaterThanOrEqual(180);
      expect(gaps.reduce((sum, gap) => sum + gap)).toBeLessThan(200 * (gaps.length + 3));
    },
  },
];

const failures: readonly Feature[] = [
  {
    name: 'the breaker waits out an outage',
    rows: rowsOf(MANY_KEYS, 2),
    options: (harness) => ({ ...QUICK_RETRIES, handle: outage(harness) }),
    check: checkOutage,
  },
  {
    name: 'the breaker waits out an outage, with batches across keys',
    rows: rowsOf(MANY_KEYS, 2),
    options: (harness) => ({ ...QUICK_RETRIES, batch: ACROSS_KEYS, handle: outage(harness) }),
    check: checkOutage,
  },
  {
    name: "onFailure: 'skip' leaves out one event, and its key continues",
    rows: rowsOf('ab', 3),
    options: handling(
      ({ names }) => {
        if (names[0] === 'a2') throw new Error('bad row');
      },
      { onFailure: 'skip', retry: { ...STEADY, attempts: 2 } },
    ),
    result: { skipped: ['a2'] },
    check: (harness) => {
      expect(attemptsOf(harness.callsOf('a2'))).toEqual([1, 2]);
    },
    except: replayFailsAt('a2'),
  },
  crashDetection('an event that ends the process is found and parked', {}),
  crashDetection('an event that ends the process is found and parked, with batches across keys', {
    batch: ACROSS_KEYS,
  }),
  {
    name: 'a held key waits until it is released',
    rows: rowsOf('ab', 3),
    options: handling(() => undefined),
    before: (harness) => harness.pipeline.control.hold('a'),
    during: async (harness) => {
      await harness.pass(4_000);
      expect(handledNames(harness)).toEqual(['b1', 'b2', 'b3']);
      await harness.pipeline.control.release('a');
    },
    check: (harness) => {
      expect(harness.calls).toHaveLength(6);
    },
  },
  {
    name: 'a hold takes effect between two events of a key',
    rows: rowsOf('a', 4),
    options: handling(({ names }) => names[0] === 'a2' && sleep(2_000)),
    during: async (harness) => {
      await harness.until(() => harness.callsOf('a2').length > 0);
      await harness.pipeline.control.hold('a');
      await harness.pass(4_000);
      expect(handledNames(harness)).toEqual(['a1', 'a2']);
      await harness.pipeline.control.release('a');
    },
    check: (harness) => {
      expect(harness.calls).toHaveLength(4);
    },
  },
];

const selection: readonly Feature[] = [
  {
    name: 'a filter drops events',
    rows: rowsOf('ab', 3, { a1: 'other', b2: 'other' }),
    options: handling(() => undefined, { filter: { types: ['wanted'] } }),
    result: { dropped: ['a1', 'b2'] },
    check: (harness) => {
      expect(harness.calls).toHaveLength(4);
    },
  },
  {
    name: 'routes select by type, and a failure in a batch stops only its key',
    rows: rowsOf('abc', 3, { a2: 'bad', b2: 'other' }),
    options: (harness) => ({
      batch: ACROSS_KEYS,
      handle: route(
        {
          wanted: harness.handler(),
          bad: harness.handler(() => Promise.reject(new PermanentError('bad row'))),
        },
        { unknown: 'ignore' },
      ),
    }),
    result: { parked: ['a2', 'a3'], dropped: ['b2'] },
    check: (harness) => {
      expect(['a1', 'a2'].map((name) => harness.callsOf(name).length)).toEqual([1, 1]);
    },
    except: replayFailsAt('a2', ['b2']),
  },
  {
    name: 'batched routes keep their progress at a timeout',
    rows: rowsOf('a', 10),
    options: (harness) => ({
      batch: { max: 10 },
      handlerTimeout: 350,
      handle: route({ wanted: harness.handler(() => sleep(100)) }, { unknown: 'fail' }),
    }),
    check: (harness) => {
      expect(harness.calls).toHaveLength(10);
    },
  },
  ...(['route', 'filter'] as const).map((by): Feature => {
    const ignored = rowsOf(['x'], 200).map((row) => ({ ...row, type: 'other' }));
    const wanted = rowsOf(MANY_KEYS, 1);
    return {
      name: `events that a ${by} ignores do not hide an outage`,
      rows: [...wanted, ...ignored.map((row, n) => ({ ...row, key: `x${String(n % 30)}` }))],
      options: (harness) => ({
        ...QUICK_RETRIES,
        concurrency: 2,
        ...(by === 'route'
          ? { handle: route({ wanted: outage(harness) }, { unknown: 'ignore' }) }
          : { handle: outage(harness), filter: { types: ['wanted'] } }),
      }),
      result: { dropped: ignored.map(({ name }) => name) },
      check: checkOutage,
    };
  }),
];

const threads: readonly Feature[] = [
  {
    name: 'threads get batches of their own keys, and failures are retried',
    rows: rowsOf(MANY_KEYS, 3, { 'k7.2': 'flaky' }),
    options: () => ({ threads: 2, batch: ACROSS_KEYS, handle: IN_THREADS }),
    check: (harness) => {
      const calls = threadCalls(harness);
      const pairs = calls.flatMap(({ handled, threadId }) =>
        handled.map(({ key }) => key + String(threadId)),
      );
      expect(new Set(calls.map(({ threadId }) => threadId)).size).toBe(2);
      expect(new Set(pairs).size).toBe(MANY_KEYS.length);
      expect(calls.some(({ handled }) => new Set(handled.map(({ key }) => key)).size > 1)).toBe(true);
    },
  },
  {
    name: 'an event that ends its thread fails alone',
    rows: rowsOf('ab', 3, { a2: 'fatal' }),
    options: () => ({ threads: 1, retry: { attempts: 1 }, handle: IN_THREADS }),
    result: { parked: ['a2', 'a3'] },
    check: (harness) => {
      expect(harness.logs.matching('a handler thread exited')).toHaveLength(1);
    },
    except: replayFailsAt('a2'),
  },
];

export const features: readonly Feature[] = [...batches, ...timing, ...failures, ...selection, ...threads];
