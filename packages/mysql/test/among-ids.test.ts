import { expect, test } from 'vitest';
import { amongIds } from '../src/table/among-ids.js';

test.each([
  ['bigint', ['3', '1', '2'], 'id between 1 and 3'],
  ['int unsigned', ['1', '4'], 'id between 1 and 4 and id + 0 in (1, 4)'],
  ['int', ['-1', '-1', '1'], 'id between -1 and 1 and id + 0 in (-1, -1, 1)'],
  ['int', ['1', '1000'], 'id in (1, 1000)'],
  ['int', ['1', 'x'], 'id in (1, null)'],
  ['bigint', ['9007199254740992', '9007199254740993'], 'id in (9007199254740992, 9007199254740993)'],
  ['decimal(9,1)', ['1', '2'], 'id in (1, 2)'],
])('the condition for a column of type %s and the ids %j', (type, ids, condition) => {
  expect(amongIds('id', type, ids)).toBe(condition);
});

test('texts that look like integers are not read as a range', () => {
  expect(amongIds('id', 'varchar(9)', ['9', '10'])).toMatch(/^id in /);
});
