import { expect, test } from 'vitest';
import { slotInDatabase } from '../src/continuity/environment.js';

test('each database gets a valid slot name of its own', () => {
  const databases = ['shop_dev', 'shop-dev', 'Shop_dev', 'shöp', 'shäp', 'x'.repeat(62), 'x'.repeat(63)];
  const names = databases.map((database) => slotInDatabase('orders', database));
  expect(names[0]).toBe('strandline_orders__shop_dev');
  expect(new Set(names).size).toBe(databases.length);
  for (const name of names) expect(name).toMatch(/^[a-z0-9_]{1,63}$/);
});
