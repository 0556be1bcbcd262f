import type { InstanceReport } from '@strandline/core';
import { expect, test } from 'vitest';
import { aged, changeOf } from '../../src/state/report-changes.js';

const idle = {
  watermark: 'p1',
  watermarkAge: 1,
  settled: 5,
  parkedKeys: 0,
  rates: { settled: 4 },
  source: { state: 'streaming', lagBytes: 0 },
};

const reportOf = (details: object = {}, fields: Partial<InstanceReport> = {}): InstanceReport => ({
  id: 'a',
  host: 'h',
  pid: 1,
  state: 'running',
  epoch: 1,
  startedAt: '2026-01-01T00:00:00.000Z',
  reportedAt: '2026-01-01T00:00:10.000Z',
  details: { ...idle, ...details },
  ...fields,
});

test.each([
  ['the log advances without events', reportOf({ watermark: 'p2', watermarkAge: 0 }), 'none'],
  ['a little log is unread', reportOf({ source: { state: 'streaming', lagBytes: 200 } }), 'none'],
  ['much log is unread', reportOf({ source: { state: 'streaming', lagBytes: 1e6 } }), 'progress'],
  ['an event has settled', reportOf({ settled: 6 }), 'progress'],
  ['the source reconnects', reportOf({ source: { state: 'reconnecting', lagBytes: 0 } }), 'other'],
  ['a key is parked', reportOf({ parkedKeys: 1 }), 'other'],
  ['a new kind of detail appears', reportOf({ unknown: 1 }), 'other'],
  ['ownership changes', reportOf({}, { state: 'standby', epoch: null }), 'other'],
])('when %s', (_, next, change) => {
  expect(changeOf(reportOf(), next)).toBe(change);
});

test('a report that was not rewritten is read as of the last heartbeat', () => {
  expect(aged(reportOf({}, { unchangedFor: 5_000 }))).toEqual(
    reportOf({ watermarkAge: 6, rates: { settled: 2 } }, { reportedAt: '2026-01-01T00:00:15.000Z' }),
  );
  expect(aged(reportOf({}, { unchangedFor: 30_000 })).details).toMatchObject({ rates: { settled: 0 } });
});
