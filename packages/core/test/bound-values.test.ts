import { expect, test } from 'vitest';
import { readThrown } from '../src/errors/thrown.js';

test.each([
  [
    'Failed query: insert into t values ($1)\nparams: private',
    'Failed query: insert into t values ($1)\nparams: …',
  ],
  [
    "insert into `t` (`a`) values ('private - private') - Deadlock found",
    'insert into `t` … - Deadlock found',
  ],
  [
    'insert into "t" values (\'private\') - violates a key\n - detail: private',
    'insert into "t" values … - violates a key…',
  ],
  ["insert into `t` (`a`) values ('private', 'Key (a)=(b') - Deadlock found", 'insert into `t` … - …'],
  ["Duplicate entry 'private' for key 't.a'", "Duplicate entry … for key 't.a'"],
  ['invalid input syntax for type uuid: "private"', 'invalid input syntax for type uuid: …'],
  [
    'Could not find any entity of type "User" matching: {\n "a": "private" }',
    'Could not find any entity of type "User" matching: …',
  ],
])(
  'the values in %j are left out, also if an application has copied it into its own error',
  (message, reported) => {
    for (const prefix of ['', 'cannot pay: ']) {
      const read = readThrown(new Error(prefix + message));
      expect(read.message).toBe(prefix + reported);
      expect(read.stack).toMatch(/^(?![^]*private)[^]*bound-values\.test/);
    }
  },
);

test.each([
  '503 - Service Unavailable',
  'cannot update order 7 - it is "paid"',
  'Quantity is out of range: "12"',
  '',
])('the error %j is reported as it is', (message) => {
  const error = new Error(message);
  expect(readThrown(error)).toMatchObject({ message, stack: error.stack });
});
