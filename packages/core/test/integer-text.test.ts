import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { integerText } from '../src/events/integer-text.js';

it('integerText prints every number as String does', async () => {
  const edges = [0, -0, 999, 1_000, 1_001, 1_000_000, 1_000_007, -1_000, 2 ** 53 - 1, 2 ** 53, 1_000.5, NaN];
  await fc.assert(
    fc.property(fc.oneof(fc.nat(), fc.maxSafeInteger(), fc.double()), (value) => {
      expect(integerText(value)).toBe(String(value));
    }),
    { examples: edges.map((value): [number] => [value]) },
  );
});
