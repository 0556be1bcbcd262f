import type { PipelineStatus } from '@strandline/pipeline';
import { expect, test } from 'vitest';
import { healthOf } from '../src/health/verdict.js';
import { detailsOf, statusWith } from './statuses.js';

const STANDBY = { state: 'standby', owned: false, source: null } as const;
const RECONNECTING = { state: 'reconnecting', lagBytes: 0, reconnects: 1 } as const;

test.each<[Partial<PipelineStatus>, string[]]>([
  [{}, []],
  [STANDBY, []],
  [{ state: 'starting' }, ['NOT_RUNNING']],
  [{ state: 'stopping' }, ['NOT_RUNNING']],
  [{ state: 'failed' }, ['FAILED']],
  [{ source: RECONNECTING, offsetsAvailable: false }, ['SOURCE_UNREACHABLE', 'OFFSETS_UNREACHABLE']],
  [{ offsetsReached: false, offsetsAvailable: false }, ['OFFSETS_UNREACHABLE']],
  [{ ...STANDBY, offsetsReached: false }, ['OFFSETS_UNREACHABLE']],
  [{ ...STANDBY, notOpened: 'PG_CONNECT' }, ['REOPENING']],
  [{ owned: false }, ['REOPENING']],
])('readiness with %j', (overrides, codes) => {
  const status = statusWith(overrides);
  const { ready, problems, reasons } = healthOf(status, detailsOf(status));
  expect(problems.map(({ code }) => code)).toEqual(codes);
  expect([ready, reasons.length]).toEqual([codes.length === 0, codes.length]);
});

test('a stalled pipeline is ready, and the reason names the causes', () => {
  const status = statusWith({ unsettled: 5, running: 2, backoff: 1, halted: 3, paused: 'window' });
  const trends = {
    stalledAfter: 60,
    stalledFor: 61.4,
    breakerOpenFor: 0,
    failingFor: 0,
    logGrowingFor: 0,
    pendingGrowingFor: 0,
  };
  expect(healthOf(status, { ...detailsOf(status), trends })).toMatchObject({
    ready: true,
    advancing: false,
    reasons: [
      'no pending event has settled for 61 s: 2 handlers are running, 1 key is waiting to retry, reading is paused because the window is full',
    ],
    warnings: ['3 keys halted: the offset cannot advance'],
  });
});

test('health has no key and no error message', () => {
  const status = statusWith({ state: 'failed', parked: 1, backoff: 1 });
  const error = { name: 'Error', code: 'PG_DECODE', message: 'secret' };
  const failing = [{ key: 'secret', state: 'backoff', events: 1, attempt: 1, age: 99, nextTryIn: 1, error }];
  const health = healthOf(status, {
    ...detailsOf(status),
    error,
    failing,
    parkedKeys: ['secret'],
    full: 1,
    fullKeys: ['secret'],
  });
  expect(health.problems.map(({ code }) => code)).toEqual([
    'FAILED',
    'KEYS_PARKED',
    'DEAD_LETTERS_FULL',
    'KEYS_FAILING',
  ]);
  expect(JSON.stringify(health)).not.toContain('secret');
});
