import { shortKey } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { StoredKeys } from '../src/erase/stored-keys.js';

const LONG = 'y'.repeat(300);
const stored = new StoredKeys(['42', '7', 'customer-2', LONG], ['42', 'customer-2', LONG]);

test.each([
  [{ key: '42' }, true],
  [{ parkedKeys: ['1', '42'] }, true],
  [{ asked: JSON.stringify({ key: '42' }) }, true],
  [{ failing: [{ key: shortKey(LONG, 64) }] }, true],
  [{ message: 'cannot mail "customer-2".' }, true],
  [{ key: 'order:customer-2' }, true],
  [{ key: '7' }, false],
  [{ id: '42', stack: 'at handler.js:42:7' }, false],
  [{ message: 'cannot mail customer-25' }, false],
])('%j has a key: %s', (record, expected) => {
  expect(stored.areIn(record)).toBe(expected);
});
