import { Executor } from '@strandline/core';
import { testRandom } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { event, position, STEADY } from '../../../delivery/test/helpers/fixtures.js';
import { UnsettledIds } from '../../src/history/unsettled-ids.js';

const IDS = Array.from({ length: 12 }, (_, n) => String(n));

test('the unsettled ids and the unsettled tail follow the executor, also when ids are reused', () => {
  const options = { start: position(0), concurrency: 1_000, batch: 1, retry: STEADY, random: testRandom };
  const executor = new Executor(options);
  const unsettled = new UnsettledIds();
  const keys: string[] = [];
  let before: string[] = [];
  for (let round = 0; round < 300; round += 1) {
    for (const id of IDS.filter(() => testRandom() < 0.2))
      executor.admit({ ...event(String(keys.length), keys.push(String(keys.length))), id });
    while (executor.take() !== null);
    for (const strand of executor.strands.values()) if (testRandom() < 0.4) executor.succeed(strand);

    const now = [...executor.progress.unsettledEvents()].map(({ id }) => id);
    const gone = new Set(before.filter((id) => !now.includes(id)));
    expect(unsettled.update(executor.progress.takeChanges()).sort()).toEqual([...gone].sort());
    expect(IDS.filter((id) => unsettled.has(id))).toEqual(IDS.filter((id) => now.includes(id)));
    const lastSettled = keys.findLastIndex((key) => !executor.strands.has(key));
    expect(executor.progress.unsettledTail).toBe(keys.length - 1 - lastSettled);
    before = now;
  }
});
