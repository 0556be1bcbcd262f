import { afterEach, describe, expect, test, vi } from 'vitest';
import { NO_TRENDS, type Trends } from '../../src/status/instance-details.js';
import { NO_REPAIRS, statusOf, type PartitionStatus, type PipelineStatus } from '../../src/status/status.js';
import { TrendMonitor } from '../../src/status/trends.js';
import { pipelineConfig } from '../helpers/fixtures.js';

type Series = (second: number) => Partial<PipelineStatus>;

const RUNNER = { state: 'running', owned: true, notOpened: null, prune: null, ...NO_REPAIRS } as const;
const IDLE = { ...statusOf(pipelineConfig({}), RUNNER, null), offsetsReached: true, epoch: 1 };

afterEach(() => {
  vi.useRealTimers();
});

/** The trends that reach a minute at any time during ten minutes of these statuses, and those that do so at the end. */
function alarms(series: Series): { ever: string[]; last: string[] } {
  vi.useFakeTimers({ now: 0 });
  const monitor = new TrendMonitor();
  const ever = new Set<string>();
  let last: string[] = [];
  for (let second = 0; second < 600; second += 1) {
    vi.setSystemTime(second * 1_000);
    monitor.sample({ ...IDLE, ...series(second) }, second * 1_000);
    const trends = monitor.trends(second * 1_000);
    last = Object.keys(NO_TRENDS).filter(
      (name) => name !== 'stalledAfter' && trends[name as keyof Trends] >= 60,
    );
    for (const name of last) ever.add(name);
  }
  return { ever: [...ever], last };
}

const delivered = (count: number) => ({ settled: count, succeeded: count, watermark: String(count) });
const ignored = (count: number) => ({ settled: count, ignored: count });
const source = (lag: object, state: 'paused' | 'snapshot' = 'paused') => ({
  source: { state, lagBytes: null, reconnects: 0, ...lag },
});
/** Reading is paused at an event that was committed in this second. */
const reading = (second: number) => ({
  paused: 'window' as const,
  unsettled: 1_000,
  newestCommit: new Date(second * 1_000).toISOString(),
});
const partition = (number: number, overrides: Partial<PartitionStatus>): PartitionStatus => ({
  ...IDLE,
  partition: number,
  ...overrides,
});

describe('an alarm', () => {
  test.each<[string, string, Series]>([
    ['stalledFor', 'an event that does not settle', () => ({ unsettled: 1 })],
    ['stalledFor', 'a log that is not read', () => source({ lagBytes: 9 })],
    ['stalledFor', 'a held event among ignored ones', (n) => ({ ...ignored(n), unsettled: 1, held: 1 })],
    [
      'stalledFor',
      'one of two partitions',
      (n) => ({
        ...delivered(n),
        partitions: [partition(0, delivered(n)), partition(3, { ...ignored(n), unsettled: 1 })],
      }),
    ],
    [
      'failingFor',
      'one parked key with new events',
      (n) => ({ parked: 1, parkedEvents: Math.floor(n / 20) }),
    ],
    [
      'failingFor',
      'two parked keys among ignored events',
      (n) => ({ ...ignored(n), parked: 2, parkedEvents: 2 }),
    ],
    [
      'failingFor',
      'released keys that keep failing',
      () => ({ parked: 2, releasing: ['a', 'b'], backoff: 2 }),
    ],
    ['failingFor', 'overflowing keys that wait in the table', () => ({ parked: 2, overflowing: 2 })],
    [
      'pendingGrowingFor',
      'a window that fills',
      (n) => ({ ...delivered(10 * n), unsettled: 2 * n + (n % 7) * 30 }),
    ],
    [
      'pendingGrowingFor',
      'a released key that falls behind',
      (n) => ({ settled: 50 * n, succeeded: 20 * n, storedEvents: 30 * n, parked: 1, releasing: ['a'] }),
    ],
    [
      'pendingGrowingFor',
      'an overflowing key that falls behind',
      (n) => ({ settled: 50 * n, succeeded: 49 * n, storedEvents: n, parked: 1, overflowing: 1 }),
    ],
    ['logGrowingFor', 'more unread records', (n) => ({ ...delivered(n), ...source({ lagEvents: 5 * n }) })],
    ['logGrowingFor', 'events read ever later', (n) => ({ ...delivered(n), ...reading(n / 2) })],
    [
      'logGrowingFor',
      'a log that grew before the takeover too',
      (n) => ({ ...delivered(n), ...reading(n / 2 - 9_000), ...source({ lagBytes: 9_000 * n }) }),
    ],
  ])('%s: %s', (trend, _, series) => {
    expect(alarms(series).last).toEqual([trend]);
  });

  test('does not pause when a failing key is parked', () => {
    const series: Series = (n) =>
      n < 530 ? {} : n < 570 ? { backoff: 1, strands: 1 } : { parked: 1, parkedEvents: n };
    expect(alarms(series).last).toEqual(['failingFor']);
  });

  test.each<[string, Series]>([
    ['a success', (n) => ({ parked: 1, parkedEvents: n, succeeded: n < 590 ? 0 : 1 })],
    ['a takeover', (n) => ({ unsettled: 1, epoch: n < 590 ? 1 : 2 })],
    ['the loss of ownership', (n) => ({ unsettled: 1, owned: n < 590 })],
    ['a backlog that drains', (n) => ({ ...delivered(n), unsettled: 10 * Math.min(n, 1_100 - n) })],
    ['a backlog that is gone at once', (n) => ({ ...delivered(n), unsettled: n < 599 ? 10 * n : 3 })],
    [
      'the recovery of a tenant',
      (n) => ({
        ...delivered(n),
        unsettled: 10 * n,
        groups: { active: 2, failing: n < 599 ? 1 : 0, throttled: 0, listed: [] },
      }),
    ],
    [
      'a discard',
      (n) => ({ settled: 6 * n, succeeded: n, ...(n < 599 && { overflowing: 3, storedEvents: 5 * n }) }),
    ],
  ])('ends with %s', (_, series) => {
    const { ever, last } = alarms(series);
    expect([ever.length, last]).toEqual([1, []]);
  });
});

test.each<[string, Series]>([
  ['an idle pipeline', () => ({})],
  ['a standby', () => ({ state: 'standby', unsettled: 1 })],
  ['a backlog of ignored events', (n) => ({ ...ignored(n), unsettled: 100, watermark: String(n) })],
  [
    'one poison key among ignored events',
    (n) => ({ ...ignored(n), parked: 1, parkedEvents: Math.min(n, 5) }),
  ],
  [
    'a held key whose events are all the traffic',
    (n) => ({ settled: n, parkedEvents: n, parked: 1, overflowing: 1, heldReleased: 1 }),
  ],
  ['one poison key with a rare event', (n) => ({ parked: 1, parkedEvents: Math.floor(n / 200) })],
  ['the scheduled retry of one poison key', () => ({ parked: 1, releasing: ['a'], backoff: 1, strands: 1 })],
  [
    'a busy parked key among healthy ones',
    (n) => ({ settled: 51 * n, succeeded: n, parkedEvents: 50 * n, parked: 1 }),
  ],
  [
    'a released key that catches up',
    (n) => ({ settled: 20 * n, succeeded: 50 * n, parked: 1, releasing: ['a'] }),
  ],
  [
    'bursts that drain',
    (n) => ({ ...delivered(n), unsettled: 100 * Math.min(5 * (n % 200), 200 - (n % 200)) }),
  ],
  ['rising traffic', (n) => ({ ...delivered(n * n), unsettled: 2 * n })],
  ['a burst in the log', (n) => ({ ...delivered(n), ...reading(n / 12), ...source({ lagBytes: 1e6 + n }) })],
  ['a log that shrinks', (n) => ({ ...delivered(n), ...reading(n / 2), ...source({ lagBytes: 1e9 - n }) })],
  ['a backlog from before the takeover', (n) => ({ ...delivered(n), ...reading(n / 2 - 9_000) })],
  [
    'a snapshot',
    (n) => ({
      ...delivered(n),
      ...reading(n / 2),
      unsettled: 9 * n,
      ...source({ lagBytes: 9 * n }, 'snapshot'),
    }),
  ],
])('no alarm for %s', (_, series) => {
  expect(alarms(series).ever).toEqual([]);
});
