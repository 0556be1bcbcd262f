import { expect, test } from 'vitest';
import { MYSQL_OPERATIONS } from '../src/dba/mysql-operations.js';
import { drawDbaPlan } from '../src/dba/plan.js';
import { POSTGRES_OPERATIONS } from '../src/dba/postgres-operations.js';
import { judgeStep } from '../src/dba/verdict.js';

const rows = (ids: readonly number[]) => ids.map((id) => ({ id, key: 'a', type: `type-${id}` }));
const GAP = { code: 'GAP', message: '' };

test.each([
  ['redelivery', [1, 2, 1, 2, 3], null, /^$/],
  ['a stop before the gap', [1], GAP, /^$/],
  ['a late stop that names the complete position', [1, 3], { ...GAP, message: 'complete up to 1' }, /^$/],
  ['a late stop that does not', [1, 3], GAP, /names no complete position: 2/],
  ['silent loss', [1, 3], null, /skipped: 2/],
  ['a stall', [1], null, /not delivered: 2, 3/],
  ['a swap', [1, 3, 2], null, /Row 2 came after/],
  ['another error', [1, 2, 3], { ...GAP, code: 'OTHER' }, /Unexpected stop with OTHER/],
])('the verdict on %s', (_, ids, stop, finding) => {
  expect(
    judgeStep({ expected: rows([1, 2, 3]), delivered: rows(ids), stop, allowedStops: ['GAP'] }).join(),
  ).toMatch(finding);
});

test('shifted columns are a finding', () => {
  const delivered = [{ id: 1, key: 'type-1', type: 'a' }];
  expect(judgeStep({ expected: rows([1]), delivered, stop: null, allowedStops: [] })).toEqual([
    'Row 1 has wrong values.',
  ]);
});

test.each([
  ['postgres', POSTGRES_OPERATIONS],
  ['mysql', MYSQL_OPERATIONS],
] as const)(
  '%s: consecutive seeds cover every disruptive operation in every state',
  (database, { disruptive }) => {
    const length = Object.keys(disruptive).length * 3;
    const plans = () => Array.from({ length }, (_, at) => drawDbaPlan(100 + at, database));
    expect(new Set(plans().map(({ steps }) => JSON.stringify(steps.at(-1)))).size).toBe(length);
    expect(plans()).toEqual(plans());
  },
);
