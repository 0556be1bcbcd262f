import { afterEach, beforeEach, vi } from 'vitest';

/** Fakes all timers and clocks in each test of the enclosing suite. */
export function useManualClock(): void {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });
}

export async function pass(milliseconds: number): Promise<void> {
  await vi.advanceTimersByTimeAsync(milliseconds);
}

/** Resolves when the clock has advanced. A handler uses it to take time. */
export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, milliseconds);
  });
}
