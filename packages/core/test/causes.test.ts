import { expect, test } from 'vitest';
import { withCauses, joinCauses, splitCauses } from '../src/errors/causes.js';
import { shortError } from '../src/errors/short-error.js';

const refused = (address: string): Error =>
  Object.assign(new Error(`connect ECONNREFUSED ${address}`), { code: 'ECONNREFUSED' });
const failed = (cause: unknown, message = 'failed'): Error => new Error(message, { cause });
const cycle = failed(undefined, 'inner');
cycle.cause = failed(cycle, 'outer');

test.each([
  ['no cause', new Error('failed\nmore'), 'failed\nmore'],
  [
    'a chain',
    failed(new TypeError('fetch failed', { cause: refused('a') })),
    'failed; caused by TypeError: fetch failed; caused by connect ECONNREFUSED a',
  ],
  [
    'every address of a host',
    failed(new AggregateError([refused('a'), refused('b')])),
    'failed; caused by AggregateError; caused by connect ECONNREFUSED a; caused by connect ECONNREFUSED b',
  ],
  ['no message of its own', new AggregateError([refused('a')]), 'caused by connect ECONNREFUSED a'],
  [
    'a code',
    failed(Object.assign(new Error('deadlock'), { code: '40P01' })),
    'failed; caused by 40P01: deadlock',
  ],
  [
    'a cause that it quotes',
    failed(refused('a'), 'mail: connect ECONNREFUSED a'),
    'mail: connect ECONNREFUSED a',
  ],
  ['several lines', failed(new Error('no\nparams: secret'), 'query\nrest'), 'query; caused by no\nrest'],
  ['a text', failed('HTTP 503'), 'failed; caused by HTTP 503'],
  ['a credential', failed(new Error('no amqp://u:secret@h')), 'failed; caused by no amqp://***@h'],
  ['a payload', failed({ card: 'secret' }), 'failed'],
  [
    'a parser that quotes',
    failed(new SyntaxError(`Unexpected token 's', "secret" is not valid JSON`)),
    'failed; caused by SyntaxError: invalid JSON',
  ],
  ['a cycle', cycle, 'inner; caused by outer'],
])('the message of an error with %s', (_, error, message) => {
  expect(withCauses(error.message, error)).toBe(message);
});

test('a summary keeps the root cause behind long messages', () => {
  let error = refused('10.0.0.7:443');
  for (let depth = 0; depth < 10; depth += 1) error = failed(error, `${String(depth)} ${'x'.repeat(5_000)}`);
  const { message } = shortError(error);
  expect(message).toMatch(/^9 x+…; caused by connect ECONNREFUSED 10.0.0.7:443$/);
  expect(message.length).toBeLessThanOrEqual(121);
});

test.each([
  ['no stock', undefined],
  ['no stock\nsecond line', 'a; caused by b'],
  ['late; caused by weather', undefined],
  ['late; caused by weather', 'ETIMEDOUT'],
  ['caused by me', undefined],
  ['', 'ECONNREFUSED'],
])('the message %j and the causes %j come apart again', (message, causes) => {
  const error = { name: 'Error', code: null, stack: `Error: ${message}\n    at handle`, message, causes };
  expect(splitCauses({ ...error, causes: undefined as never, message: joinCauses(error as never) })).toEqual(
    error,
  );
});
