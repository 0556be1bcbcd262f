import { testRandom } from '@strandline/test-kit';
import { expect, it, onTestFinished, vi } from 'vitest';
import { KeySample } from '../../src/dead-letters/key-sample.js';
import { event } from '../helpers/fixtures.js';

function sampleOf(
  transactions: readonly (readonly [prefix: string, events: number])[],
  bytes = 1,
): KeySample {
  const random = vi.spyOn(Math, 'random').mockImplementation(testRandom);
  onTestFinished(() => {
    random.mockRestore();
  });
  const sample = new KeySample(1_000);
  for (const [prefix, count] of transactions)
    for (let n = 0; n < count; n += 1) {
      const one = event(`${prefix}${String(n)}`, n, bytes);
      sample.see(one.key);
      sample.add({ ...one, transaction: { ...one.transaction, id: prefix } });
    }
  return sample;
}

it('keeps a small transaction between two bulk jobs, and the newest events', () => {
  const sample = sampleOf([
    ['first', 2_000],
    ['small', 1],
    ['last', 2_000],
  ]);
  const { newest, random } = sample.events(() => true);
  expect(newest[0]?.key).toBe('last1999');
  expect(random.map(({ key }) => key)).toContain('small0');
  expect(random.length).toBeLessThan(50);
  expect(['first0', 'last1999', 'other'].map((key) => sample.hasSeen(key))).toEqual([true, true, false]);
});

it('is bounded in events and in bytes', () => {
  const transactions = Array.from({ length: 600 }, (_, n) => [`t${String(n)}-`, 1] as const);
  expect(sampleOf(transactions).events(() => true).random).toHaveLength(256);
  const { newest, random } = sampleOf(transactions, 400).events(() => true);
  expect([newest.length, random.length]).toEqual([2, 2]);
});
