import type { HistoryRead } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { Repeats } from '../../src/replay/handover/repeats.js';

const ENTRIES = Array.from({ length: 5_000 }, (_, n) => ({ id: String(n), key: `k${String(n % 2_500)}` }));
const keysBelow = (count: number): string[] => ENTRIES.slice(0, count).map(({ key }) => key);

test.each([
  { keys: ['k1', 'k2'], entries: 4 },
  { keys: ['absent'], entries: 0 },
  { keys: keysBelow(1_500), entries: 3_000 },
  { keys: undefined, entries: 5_000 },
])('of a second snapshot, it reads only the entries of its keys: $entries', async ({ keys, entries }) => {
  let count = 0;
  const store = {
    state: () => Promise.resolve({ spans: [1, 2].map((id) => ({ id, after: 'snapshot:start' })) }),
    read: (_: string, read: HistoryRead) => {
      expect(read.keys?.length ?? 0).toBeLessThanOrEqual(1_000);
      const wanted = read.keys && new Set(read.keys);
      const page = ENTRIES.filter(({ key }) => wanted?.has(key) !== false);
      count += page.length;
      return [page];
    },
  };
  const repeats = await Repeats.read({ name: 'shop', history: { store } } as unknown as PipelineConfig, keys);
  expect([count, repeats.arePossible]).toEqual([entries, entries > 0]);
});
