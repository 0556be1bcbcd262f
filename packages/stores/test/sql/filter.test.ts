import { expect, test, vi } from 'vitest';
import type { Dialect } from '../../src/sql/database/dialect.js';
import { conditionsOf } from '../../src/sql/dead-letters/filter.js';

test('olderThan is milliseconds', () => {
  using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.parse('2030-01-01T12:00:00Z'));
  expect(conditionsOf('p', { olderThan: 3_600_000 }, {} as Dialect).values).toEqual([
    '2030-01-01T11:00:00.000Z',
  ]);
});
