import { expect, test } from 'vitest';
import { DropTracker } from '../src/protocol/drop-tracker.js';

test.each([
  ['drop database shop', true],
  ['drop table outbox; create table outbox (id int)', true],
  ['drop database shop_test', false],
  ['drop table other.outbox; create table other.outbox (id int)', false],
  ['create table if not exists outbox (id int)', false],
  ['rename table outbox to old, new to outbox; drop table old', false],
  ['rename table outbox to old; create table outbox like old', false],
  ['drop table outbox; rename table new to outbox; create table if not exists outbox (id int)', false],
])('the outbox begins anew after "%s": %s', (statements, expected) => {
  const tracker = new DropTracker({
    schema: 'shop',
    name: 'outbox',
    label: 'shop.outbox',
    ignoresCase: false,
  });
  expect(statements.split('; ').some((statement) => tracker.apply(statement, 'shop'))).toBe(expected);
});
