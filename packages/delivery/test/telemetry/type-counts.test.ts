import { expect, test } from 'vitest';
import { mergeDetails } from '../../src/status/aggregate.js';
import { NO_DETAILS } from '../../src/status/observer.js';
import { TypeCounts } from '../../src/telemetry/type-counts.js';

test('the number and length of the types are bounded, and no event is left out', () => {
  const counts = new TypeCounts();
  for (let n = 0; n < 1_000; n += 1) counts.of(`${String(n % 100)}${'x'.repeat(500)}`).handled += 1;
  const list = counts.list();
  expect(list).toHaveLength(33);
  expect(list[0]).toEqual({ type: '(other)', handled: 680, filtered: 0, ignored: 0 });
  expect(list.slice(1).every(({ handled, type }) => handled === 10 && type?.length === 101)).toBe(true);
});

test('the reports of several processes add up, beside one of an older release', () => {
  const types = [{ type: 'a', handled: 1, filtered: 2, ignored: 3 }];
  const mistakes = [{ code: 'HANDLER_GOT_BATCH', message: 'Loop.' }];
  const details = { ...NO_DETAILS, types, mistakes };
  expect(mergeDetails([details, NO_DETAILS, details])).toMatchObject({
    types: [{ type: 'a', handled: 2, filtered: 4, ignored: 6 }],
    mistakes,
  });
});
