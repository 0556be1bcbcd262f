import { describe, expect, test } from 'vitest';
import { aggregateStatus, mergeDetails } from '../../src/status/aggregate.js';
import type { InstanceDetails } from '../../src/status/instance-details.js';
import { NO_DETAILS } from '../../src/status/observer.js';
import { NO_REPAIRS, statusOf, type RunnerStatus } from '../../src/status/status.js';
import { pipelineConfig } from '../helpers/fixtures.js';

type OptionalField<T> = { [Field in keyof T]-?: object extends Pick<T, Field> ? Field : never }[keyof T];

const HAZARD = { problem: 'Commits are not flushed.', remedy: 'Flush them.' };
const STREAMING = { state: 'streaming', lagBytes: 0, lagEvents: 0, reconnects: 0 } as const;
const TROUBLED = {
  ...STREAMING,
  readOnly: true,
  withheld: 'a standby lags',
  failure: 'KAFKA_UNAVAILABLE',
  hazard: HAZARD,
} as const;
const RECOVERY = {
  repairing: true,
  compared: 7,
  repairs: 2,
  undelivered: 2,
  lastRepair: { at: '2026-01-01T00:00:00Z', code: 'PG_SLOT_LOST', rows: 3 },
  startFrom: {
    pipeline: 'old',
    caughtUp: false,
    caughtUpAt: null,
    events: 5,
    remaining: 1,
    complete: true,
    omissions: [],
  },
};

/** The type requires an example of each field that a report may leave out. */
const EXAMPLES: Required<Pick<InstanceDetails, Exclude<OptionalField<InstanceDetails>, 'retrying'>>> &
  Partial<InstanceDetails> = {
  ...RECOVERY,
  source: TROUBLED,
  storeHazard: HAZARD,
  loginRefused: { causeCode: 'PG_AUTHENTICATION', remedy: 'Check the password.' },
  fault: {
    code: 'PG_SLOT_MISSING',
    causeCode: 'PG_SLOT_MISSING',
    message: 'The slot is gone.',
    remedy: 'Repair the gap.',
  },
  retryingStored: 2,
  sqlStoreUnwritable: true,
  inboxUnavailable: true,
  halfRebuilt: true,
  throttled: true,
  outageError: { name: 'Error', code: null, message: 'unreachable' },
  givesUp: 'always',
  notOpened: 'OFFSETS_UNAVAILABLE',
  restarts: 12,
  storedEvents: 3,
  holdsLog: { key: 'a', age: 61 },
  waitsFor: { name: 'open transaction 812 of backend 4711', remedy: 'End it.' },
  groups: { active: 2, failing: 1, throttled: 0, listed: [] },
  types: [{ type: 'Paid', handled: 1, filtered: 0, ignored: 0 }],
  mistakes: [{ code: 'HANDLER_MISTAKE', message: 'It returned an error.' }],
  deferred: [{ key: 'a', nextTryIn: 1 }],
  trends: {
    stalledAfter: 60,
    stalledFor: 1,
    breakerOpenFor: 2,
    failingFor: 3,
    logGrowingFor: 4,
    pendingGrowingFor: 5,
  },
  prune: {
    outbox: 'outbox',
    state: 'idle',
    rowsDeleted: 9,
    partitionsDropped: 0,
    candidates: 0,
    oldest: null,
    finishedAt: null,
    heldBack: [],
    paused: null,
    error: null,
  },
};

describe('what only one of several reports', () => {
  test.each(Object.entries(EXAMPLES))('is in the merged details: %s', (field, value) => {
    const quiet = { ...NO_DETAILS, source: STREAMING };
    expect(mergeDetails([quiet, { ...quiet, [field]: value }, quiet])).toHaveProperty(field, value);
  });

  test.each(Object.entries({ ...RECOVERY, source: TROUBLED }))(
    'is in the merged status: %s',
    (field, value) => {
      const config = pipelineConfig();
      const runner = { state: 'running', owned: true, notOpened: null, prune: null, ...NO_REPAIRS } as const;
      const quiet: RunnerStatus = { ...statusOf(config, runner, null), source: STREAMING };
      const partitions = new Map([quiet, { ...quiet, [field]: value }, quiet].entries());
      expect(aggregateStatus(config, 'running', partitions)).toHaveProperty(field, value);
    },
  );
});

test('a field that no report has stays absent', () => {
  const quiet = { ...NO_DETAILS, source: STREAMING };
  const merged = mergeDetails([quiet, quiet]);
  expect(merged).not.toHaveProperty('storeHazard');
  expect(merged.source).toStrictEqual(STREAMING);
});
