import { testRandom } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { UnsettledIds } from '../../src/history/unsettled-ids.js';

const IDS = Array.from({ length: 12 }, (_, n) => String(n));

test('the unsettled ids are those of the latest list, also when ids are reused', () => {
  const unsettled = new UnsettledIds();
  let before: string[] = [];
  for (let round = 0; round < 500; round += 1) {
    const added = IDS.filter(() => testRandom() < 0.2);
    const now = [...before.filter(() => testRandom() < 0.6), ...added];
    const gone = new Set(before.filter((id) => !now.includes(id)));
    expect(unsettled.update(now).sort()).toEqual([...gone].sort());
    expect(IDS.filter((id) => unsettled.has(id))).toEqual(IDS.filter((id) => now.includes(id)));
    before = now;
  }
});
