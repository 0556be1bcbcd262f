import type { HeldKey } from '@strandline/core';
import { hashedKey, type HistoryConfig, type Session } from '@strandline/delivery';
import { describe, expect, test } from 'vitest';
import { nextGroupSize } from '../../src/key-replay/group-size.js';
import { busyDigest, holdReportOf, receiptsFor } from '../../src/replay/holds/hold-receipts.js';

test.each([
  { story: 'is small at first', size: 0, handling: 0, holding: 0, next: 32 },
  { story: 'grows in steps', size: 32, handling: 1, holding: 1, next: 256 },
  { story: 'shrinks for a slow handler', size: 256, handling: 4_000, holding: 5_000, next: 128 },
  { story: 'does not shrink for slow connections', size: 256, handling: 10, holding: 60_000, next: 1_000 },
  { story: 'is large if the hold was short', size: 1_000, handling: 100, holding: 500, next: 4_000 },
  { story: 'shrinks if a large one was held long', size: 4_000, handling: 500, holding: 8_000, next: 2_000 },
  { story: "keeps to an adapter's limit", size: 999, handling: 1, holding: 1, store: {}, next: 999 },
])('the next group $story', ({ store = { maxReadKeys: 10_000 }, next, ...cost }) => {
  expect(nextGroupSize({ concurrency: 64, history: { store } as HistoryConfig }, cost)).toBe(next);
});

describe('the receipts of a group', () => {
  const keys = Array.from({ length: 4_000 }, (_, index) => `k${String(index)}`);
  const holds = (group?: string, some = keys): HeldKey[] => {
    const note = JSON.stringify({ from: 'earliest', to: 'now', automatic: true, group });
    return some.map((key) => ({ key: `replay:mine:${key}`, by: 'replay process a', at: 'noon', note }));
  };
  const reportOf = (held: HeldKey[], running: string[] = []): ReturnType<typeof holdReportOf> =>
    holdReportOf([
      {
        controls: { current: { held } },
        dispatcher: { inFlight: { keys: () => running } },
        holdFlush: { ensureSaved: () => true },
      } as unknown as Session,
    ]);

  test('are one, which names all of its running keys', () => {
    const [held, running] = [holds('a'), keys.slice(0, 500)];
    const busy = held.slice(0, 500).map((entry, index) => busyDigest(entry, running[index] ?? ''));
    const report = reportOf(held, [...running, 'not held']);
    expect(receiptsFor(held, report)).toEqual({ own: [{ hold: 'a', busy }], isComplete: true });
    expect(report?.replayHolds).toHaveLength(1);
  });

  test('confirm no other group, even with the same keys and time', () => {
    expect(receiptsFor(holds('b'), reportOf(holds('a')))).toEqual({ own: [], isComplete: false });
  });

  test('do not confirm the keys that a later attempt has added', () => {
    const [inherited, added] = [holds('a', ['x']), holds('b', ['y'])];
    const all = [...inherited, ...added];
    expect([inherited, all].map((held) => receiptsFor(all, reportOf(held)).isComplete)).toEqual([
      false,
      true,
    ]);
  });

  test('go key by key for holds without a group', () => {
    const replayHolds = holds().map(({ key, at }) => ({ hold: hashedKey(key, at), busy: [] }));
    expect(reportOf(holds())?.replayHolds).toEqual(replayHolds);
    expect(receiptsFor(holds(), { replayHolds, replayHoldsSaved: true }).isComplete).toBe(true);
    expect(
      receiptsFor(holds(), { replayHolds: replayHolds.slice(1), replayHoldsSaved: true }).isComplete,
    ).toBe(false);
  });
});
