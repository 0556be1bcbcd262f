import { expect, test } from 'vitest';
import { missingLine } from './shown-output.js';

test.each([
  ['other spacing, a rule and an ellipsis', ' id |  cents\n---+---\n7 | …', undefined],
  ['an omitted line', '8 | 1.5', undefined],
  ['a part of a line', '7 | 45', '7 | 45'],
  ['another order', '8 | 1.5\n7 | 450', '7 | 450'],
  ['a line that came only once', '7 | 450\n7 | 450', '7 | 450'],
  ['a dot, which is no wildcard', '7 | 4.0', '7 | 4.0'],
])("a guide's output with %s", (_, shown, missing) => {
  expect(missingLine(shown, 'id | cents\n7 | 450\n8 | 1.5\n')).toBe(missing);
});
