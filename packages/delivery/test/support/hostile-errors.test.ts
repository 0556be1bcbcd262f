import { shortError } from '@strandline/core';
import { expect, test } from 'vitest';
import { errorFields } from '../../src/support/error-fields.js';
import { deadLetterError } from '../../src/dead-letters/failure.js';
import { ControlHarness } from '../helpers/control-harness.js';
import { FaultyDeadLetters } from '../helpers/faulty-dead-letters.js';
import { events, until } from '../helpers/fixtures.js';

/** Client libraries fill their errors from server responses, so a field can hold anything. */
const HOSTILE: readonly (readonly [string, () => unknown])[] = [
  ['a message that is a record', () => Object.assign(new Error('x'), { message: { detail: 'secret' } })],
  ['a message that is a number', () => Object.assign(new Error('x'), { message: 42 })],
  ['no name', () => Object.assign(new Error('x'), { name: undefined })],
  ['a stack that is not a string', () => Object.assign(new Error('x'), { stack: ['a', 'b'] })],
  ['a code that throws', () => Object.defineProperty(new Error('x'), 'code', throwing())],
  ['a message that throws', () => Object.defineProperty(new Error('x'), 'message', throwing())],
  ['a cause that throws', () => Object.defineProperty(new Error('x'), 'cause', throwing())],
  ['a record without a prototype', () => Object.create(null) as unknown],
  ['a symbol', () => Symbol('x')],
  ['nothing', () => undefined],
  ['a proxy whose prototype cannot be read', () => new Proxy({}, { getPrototypeOf: () => fail() })],
];

function throwing(): PropertyDescriptor {
  return { get: fail };
}

function fail(): never {
  throw new RangeError('not to be read');
}

test.each(HOSTILE)('%s is converted to strings', (_, make) => {
  const short = shortError(make());
  expect(short).toEqual({
    name: expect.any(String) as string,
    code: null,
    message: expect.any(String) as string,
  });
  expect(deadLetterError(make())).toMatchObject({ name: expect.any(String) as string, code: null });
  expect(JSON.stringify([short, deadLetterError(make()), errorFields(make())])).not.toContain('secret');
});

test.each(HOSTILE)('%s, thrown by a handler, parks its key like any other error', async (_, make) => {
  const table = new FaultyDeadLetters();
  const harness = new ControlHarness(table, {
    retry: { initialDelay: 1, maxDelay: 1, attempts: 2 },
  });
  harness.throws.set('1', make);
  await harness.start();
  harness.stream.give(events('ab'));
  await harness.untilSettled(2);
  expect(harness.seen).toEqual(['1', '2', '1']);
  expect(await harness.pipeline.key('a')).toMatchObject({ happenings: [{}, {}, { what: 'parked' }] });
  await harness.pipeline.stop();
});

test.each(HOSTILE)('%s halts its key when there is no dead-letter table', async (_, make) => {
  const harness = new ControlHarness(null, { retry: { initialDelay: 1, maxDelay: 1, attempts: 2 } });
  harness.throws.set('1', make);
  await harness.start();
  harness.stream.give(events('ab'));
  await until('it is halted', () => harness.pipeline.status().halted === 1);
  expect(harness.pipeline.details().failing).toMatchObject([{ key: 'a', error: { code: null } }]);
  await harness.pipeline.stop();
});

test('an error for which `retryable` throws is retried like any other', async () => {
  const harness = new ControlHarness(null, {
    retry: {
      initialDelay: 1,
      maxDelay: 1,
      attempts: 3,
      retryable: (error) => (error as { response: { status: number } }).response.status !== 404,
    },
  });
  harness.bad.add('1');
  await harness.start();
  harness.stream.give(events('a'));
  await until('it is halted', () => harness.pipeline.status().halted === 1);
  expect(harness.seen).toEqual(['1', '1', '1']);
  await harness.pipeline.stop();
});
