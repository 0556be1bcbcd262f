import { expect, test } from 'vitest';
import { inOrder } from '../../src/operations/story/event-outcome.js';

test('imprecise times show no event overtaking its predecessor, and a late retry stays late', () => {
  const at = (second: number): string => new Date(second * 1_000).toISOString();
  const events = [12, 10, 13, 90, 14, 14].map((second) => ({
    outcome: { state: 'delivered', deliveredAt: at(second) } as const,
  }));
  expect(inOrder(events).map(({ outcome }) => outcome.deliveredAt)).toEqual([12, 12, 13, 90, 14, 14].map(at));
});
