import { expect, test } from 'vitest';
import { errorFields } from '../../src/support/error-fields.js';

test('name, message, code and causes of an error are logged', () => {
  const cause = Object.assign(new Error('connection refused'), { code: 'ECONNREFUSED' });
  expect(errorFields(new TypeError('no mail sent', { cause }))).toMatchObject({
    type: 'TypeError',
    message: 'no mail sent',
    cause: { type: 'Error', message: 'connection refused', code: 'ECONNREFUSED' },
  });
});

test("the other fields of a client's error are not logged", () => {
  const error = Object.assign(new Error('403'), {
    config: { headers: { authorization: 'secret' } },
    payload: 'secret',
  });
  expect(JSON.stringify(errorFields(error))).not.toContain('secret');
});

test('a thrown value that is not an error is not logged, because it may be the payload', () => {
  expect(JSON.stringify(errorFields({ card: 'secret' }))).not.toContain('secret');
});

test('circular causes give a bounded result', () => {
  const error = new Error('round');
  // The length of a real stack depends on the test runner.
  error.stack = 'Error: round\n    at somewhere';
  error.cause = error;
  expect(JSON.stringify(errorFields(error)).length).toBeLessThan(10_000);
});
