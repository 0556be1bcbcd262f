import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startSchema } from '../../src/replay/request/options.js';
import { targetText } from '../../src/replay/request/targets.js';
import { parseTime } from '../../src/replay/request/time.js';

const NOW = Date.parse('2026-12-25T12:00:00.250Z');

beforeEach(() => {
  vi.stubEnv('TZ', 'Europe/Berlin');
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

test.each([
  ['7d', '2026-12-18T12:00:00.250000Z', 'Europe/Berlin'],
  ['2h ago', '2026-12-25T10:00:00.250000Z', 'Europe/Berlin'],
  ['1h30m', '2026-12-25T10:30:00.250000Z', 'Europe/Berlin'],
  [' 1.5 hours  ago', '2026-12-25T10:30:00.250000Z', 'Europe/Berlin'],
  ['2026-12-18', '2026-12-17T23:00:00.000000Z', 'Europe/Berlin'],
  ['2026-07-18 10:00', '2026-07-18T08:00:00.000000Z', 'Europe/Berlin'],
  ['2026-10-25 02:30', '2026-10-25T00:30:00.000000Z', 'Europe/Berlin'],
  ['2028-02-29 9:05 UTC', '2028-02-29T09:05:00.000000Z', 'UTC'],
  ['2026-12-18 10:00:00.1234567-03', '2026-12-18T13:00:00.123456Z', 'UTC-03:00'],
  ['2026-12-18T10:00+05:30', '2026-12-18T04:30:00.000000Z', 'UTC+05:30'],
])('%j is %s', (text, instant, zone) => {
  expect(parseTime(text, NOW)).toMatchObject({ instant, zone });
});

test.each([
  ['2026-02-29', 'there is no 2026-02-29'],
  ['2026-18-12', 'there is no 2026-18-12'],
  ['2026-12-18 25:00', 'there is no 25:00:00'],
  ['2026-12-18 10:00+24:00', 'there is no zone'],
  ['2026-03-29 02:30', 'does not exist in Europe/Berlin'],
  ['99999w', 'before 1970'],
])('%j is an invalid time', (text, problem) => {
  expect(parseTime(text, NOW)).toEqual({ problem: expect.stringContaining(problem) as string });
  expect(startSchema.safeParse({ time: text }).error?.message).toContain(problem);
});

test.each(['7', '3M', '2fa', 'ago', 'v1', '16/B374D848:3'])('%j is not a time', (text) => {
  expect(parseTime(text, NOW)).toBeNull();
});

test('a replay from a relative time is recognized when it is requested again later', () => {
  const asked = (now: number): string => {
    vi.setSystemTime(now);
    const from = startSchema.parse({ time: '7d' });
    return typeof from === 'object' && 'time' in from ? targetText(from) : '';
  };
  expect([asked(NOW), asked(NOW + 60_000)]).toEqual(['time:7d', 'time:7d']);
});
