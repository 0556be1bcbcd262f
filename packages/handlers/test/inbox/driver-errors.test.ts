import { readThrown } from '@strandline/core';
import { expect, test } from 'vitest';
import { unwrapped } from '../../src/inbox/common/driver-errors.js';

test("an ORM's own error at the commit is reported without the entity", () => {
  const error = new Error(
    "Value for Effect.n is required, 'null' found\nentity: Effect { k: 'private', n: null }",
  );
  expect(readThrown(unwrapped(error)).message).toBe("Value for Effect.n is required, 'null' found…");
});
