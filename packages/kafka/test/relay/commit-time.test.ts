import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { timeOf } from '../../src/relay/commit-time.js';

const near = fc.integer({ min: 0, max: 3_000 }).map((since) => 1_767_225_598_000 + since);
const any = fc.integer({ min: -62_000_000_000_000, max: 253_402_300_799_999 });
const ending = fc.constantFrom('Z', '000Z', '999Z', '456789Z', '+01:00', '9999');

test('gives the result of Date.parse for any sequence of commit times', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.oneof(near, near, any), ending)), (times) => {
      const texts = times.map(([time, end]) => new Date(time).toISOString().replace('Z', end));
      expect(texts.map(timeOf)).toEqual(texts.map(Date.parse));
    }),
  );
});
