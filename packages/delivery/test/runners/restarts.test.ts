import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Restarts } from '../../src/runners/restarts.js';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

function play(restarts: Restarts, sessions: number, milliseconds: number): number[] {
  return Array.from({ length: sessions }, () => {
    restarts.began();
    vi.advanceTimersByTime(milliseconds);
    return restarts.ended();
  });
}

test('the short sessions of a failover are neither delayed nor reported', () => {
  const restarts = new Restarts();
  expect([...play(restarts, 8, 50), ...play(restarts, 1, 60_000), ...play(restarts, 8, 50)]).not.toContain(
    200,
  );
  expect(restarts.count).toBeUndefined();
});

test('a runner that keeps starting over is slowed down, and reported until a session lasts', () => {
  const restarts = new Restarts();
  expect(play(restarts, 14, 50).slice(7)).toEqual([0, 200, 400, 800, 1_600, 2_000, 2_000]);
  restarts.began();
  expect(restarts.count).toBe(14);
  vi.advanceTimersByTime(10_000);
  expect(restarts.count).toBeUndefined();
});
