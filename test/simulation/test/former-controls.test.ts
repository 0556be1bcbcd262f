import { Random } from '@strandline/test-kit/random';
import { testSeed } from '@strandline/test-kit/seed';
import { afterEach, expect, test, vi } from 'vitest';
import { FormerControlsWorld } from './former-controls/world.js';

const RUNS = 1_500;

afterEach(() => vi.useRealTimers());

test(`the move of former controls loses no entry and revives none (${String(RUNS)} schedules from seed ${String(testSeed)})`, async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const seen = { crashes: 0, restores: 0, lifts: 0, olderWrites: 0 };
  for (let seed = testSeed; seed < testSeed + RUNS; seed += 1) {
    const world = new FormerControlsWorld(new Random(seed), seen, (ms) => vi.setSystemTime(Date.now() + ms));
    expect(await world.play(), `seed ${String(seed)}`).toEqual([]);
  }
  for (const count of Object.values(seen)) expect(count).toBeGreaterThan(RUNS / 10);
}, 120_000);
