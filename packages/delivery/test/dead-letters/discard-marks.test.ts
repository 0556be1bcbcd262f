import { UNDELIVERABLE_CHECKSUM } from '@strandline/core';
import { expect, test } from 'vitest';
import { mayBeOf } from '../../src/dead-letters/discard-marks.js';
import { referenceOf } from '../../src/support/current-rows.js';

const TABLE = 'snapshot:["outbox","7"]';
const event = (position: string, second: number, checksum = UNDELIVERABLE_CHECKSUM) => ({
  id: '7',
  key: 'a',
  position,
  checksum,
  transaction: { id: '1', ordinal: 1, commitTime: new Date(second * 1_000).toISOString() },
});

test.each([
  ['its event', true, event('5', 1)],
  ['its event, whose row has been corrected', true, event('5', 1, 42)],
  ['its row in the table', true, event(TABLE, 9)],
  ['a new event with its id and key', false, event('8', 9, 42)],
  ['a new event that is undeliverable too', false, event('8', 9)],
  ['a new row in the table', false, event(TABLE, 9, 42)],
])('an undeliverable dead letter fits %s: %s', (_, fits, candidate) => {
  expect(mayBeOf({ event: event('5', 1), reason: 'undeliverable' } as never)(candidate)).toBe(fits);
});

test('the dead letter of a corrected row that failed in a repair fits only its undeliverable entry', () => {
  const row = { ...referenceOf('7', TABLE, 1), type: null, payloadText: '{}' };
  const fits = mayBeOf({ event: row, reason: 'failed' } as never);
  expect([event('5', 1), event('8', 9, 42)].map(fits)).toEqual([true, false]);
});
