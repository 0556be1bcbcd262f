import { expect, test, vi } from 'vitest';
import { CheckpointSchedule } from '../../src/checkpoint/schedule.js';
import { useManualClock } from '../helpers/manual-clock.js';

useManualClock();

/** The times of the checkpoints in 9 seconds, with a commit every 100 ms. */
function checkpointsOf(eventsAt: (time: number) => number): number[] {
  const schedule = new CheckpointSchedule(100);
  const times = [];
  for (let time = 100, covered = 0; time <= 9_000; time += 100) {
    vi.advanceTimersByTime(100);
    const events = eventsAt(time);
    if (events === covered || schedule.mayWait(events, covered)) continue;
    schedule.attempted();
    covered = events;
    times.push(time);
  }
  return times;
}

test('few events share a checkpoint every four seconds', () => {
  expect(checkpointsOf((time) => Math.ceil(time / 200))).toEqual([4_000, 8_000]);
});

test('forty events get one at once', () => {
  expect(checkpointsOf((time) => Math.min(time / 5, 120))).toEqual([200, 400, 600]);
});

test('the last events get theirs soon after the log is quiet', () => {
  expect(checkpointsOf((time) => Math.min(time / 100, 3))).toEqual([600]);
});

test.each([
  [null, 20_000],
  [2_000, 20_000],
  [1_000_000, 5_000],
])('without events and with %s bytes of log to release, one is due after %s ms', (bytes, due) => {
  const schedule = new CheckpointSchedule(100);
  vi.advanceTimersByTime(due - 1);
  expect(schedule.isDueWhileIdle(bytes)).toBe(false);
  vi.advanceTimersByTime(1);
  expect(schedule.isDueWhileIdle(bytes)).toBe(true);
});
