import { shortError } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { deadLetterError } from '../../src/dead-letters/failure.js';
import { decodeThrown, encodeThrown } from '../../src/threads/wire/thrown.js';
import { errorFields } from '../../src/support/error-fields.js';

const FIELDS = { code: 'E42', message: 'no address', details: 'PAYLOAD', cause: 'PAYLOAD', name: 'PAYLOAD' };
const circular = { ...FIELDS, self: {} };
circular.self = circular;

describe.each([
  ['in a log', errorFields],
  ['in a report', shortError],
  ['in a dead letter', deadLetterError],
  ['from a thread', (thrown: unknown) => deadLetterError(decodeThrown(encodeThrown(thrown)))],
])('a thrown object %s', (_, show) => {
  test.each([FIELDS, circular, Object.create(FIELDS) as object])(
    'shows only its code and message',
    (thrown) => {
      expect(show(thrown)).toMatchObject({ code: 'E42', message: 'no address' });
      expect(JSON.stringify(show(thrown))).not.toContain('PAYLOAD');
    },
  );

  test('shows neither if it is no string', () => {
    expect(JSON.stringify(show({ code: ['PAYLOAD'], message: { text: 'PAYLOAD' } }))).not.toContain(
      'PAYLOAD',
    );
  });

  test('is redacted like an error', () => {
    const message = 'cannot reach postgres://shop:hunter2@db/shop';
    expect(show({ message }).message).toBe(show(new Error(message)).message);
  });
});
