import * as fc from 'fast-check';
import { insertEvent, type InsertOptions } from '@strandline/outbox';
import { describe, expect, test } from 'vitest';
import { recorded } from './recorded.js';

async function written(payload: unknown, options: InsertOptions = {}): Promise<unknown> {
  const executor = recorded();
  await insertEvent(executor, { key: 'k', type: 't', payload }, options);
  return executor.statements[0]?.params[3];
}

async function refusal(payload: unknown, options: InsertOptions = {}): Promise<unknown> {
  const executor = recorded();
  const error: unknown = await insertEvent(executor, { key: 'k', type: 't', payload }, options).then(
    () => expect.fail('it was written'),
    (reason: unknown) => reason,
  );
  expect(executor.statements, 'nothing is sent').toEqual([]);
  return error;
}

const cycle: Record<string, unknown> = {};
cycle['list'] = [{ again: cycle }];
const deep: unknown[] = [];
for (let n = 0, inner = deep; n < 50_000; n += 1) {
  const next: unknown[] = [];
  inner.push(next);
  inner = next;
}
const shared = { a: [1] };

test('any JSON value is the text that JSON.stringify makes', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'grapheme' }), async (value) => {
      expect(await written(value)).toBe(value === null ? null : JSON.stringify(value));
    }),
  );
});

test.each([
  ['an object that comes twice', { x: shared, y: shared, list: [shared, shared] }],
  ['unset properties', { a: undefined, b: { c: undefined }, list: [{ d: undefined, e: null }] }],
  ['a date', { at: new Date(0) }],
  ['what has a toJSON', { toJSON: () => ({ a: 1 }) }],
  [
    'an instance of a class',
    new (class Order {
      readonly id = 7;
    })(),
  ],
  ['an object without a prototype', Object.assign(Object.create(null), { a: 1 })],
  ['the name __proto__', JSON.parse('{"__proto__": {"a": 1}}')],
])('%s', async (_, value) => {
  expect(await written(value)).toBe(JSON.stringify(value));
});

test.each([
  ['NaN after an unset property', { a: { b: undefined }, c: NaN }, 'payload.c is NaN'],
  ['undefined in an array', [1, undefined], 'payload.1 is undefined'],
  ['a hole', new Array<number>(1), 'payload.0 is undefined'],
  ['a function', { f: () => 1 }, 'payload.f is a function'],
  ['a function alone', () => 1, 'payload is a function'],
  ['a symbol', [Symbol('s')], 'payload.0 is a symbol'],
  ['NaN', { n: NaN }, 'payload.n is NaN'],
  ['Infinity', [[-Infinity]], 'payload.0.0 is -Infinity'],
  ['NaN after others', { a: { b: [1] }, c: [{ n: NaN }] }, 'payload.c.0.n is NaN'],
  ['a cycle', cycle, 'payload.list.0.again contains itself'],
  ['a map', { m: new Map([[1, 2]]) }, 'payload.m is of type Map, whose contents JSON would lose'],
  ['a set', new Set([1]), 'payload is of type Set'],
  ['an error', { e: new Error('x') }, 'payload.e is of type Error'],
  ['a regular expression', { r: /x/ }, 'payload.r is of type RegExp'],
  ['bytes', { b: new Uint8Array(2) }, 'payload.b is of type Uint8Array'],
  ['a boxed number', { n: Object(NaN) as unknown }, 'payload.n is of type Number'],
  ['a promise', { p: Promise.resolve() }, 'payload.p is of type Promise'],
  ['half of a surrogate pair', ['x\ud800y'], 'payload.0 has an unpaired surrogate'],
  ['half of one in a name', { '\udc00': 1 }, 'payload.\udc00 has a property name with an unpaired surrogate'],
  [
    'a toJSON that fails',
    {
      toJSON: () => {
        throw new Error('secret');
      },
    },
    'payload cannot be serialized as JSON',
  ],
  ['a toJSON that gives nothing', { a: { toJSON: () => undefined } }, 'payload.a is undefined'],
  ['what is nested too deep', deep, 'payload is nested too deep'],
])('%s is refused, and told where it is', async (_, payload, problem) => {
  const error = await refusal(payload);
  expect(error).toMatchObject({ code: 'OUTBOX_PAYLOAD', key: 'k' });
  expect(String(error)).toContain(`Cannot write the event with key "k": ${problem}`);
  expect(String(error)).not.toContain('secret');
});

describe('a bigint', () => {
  test('is written as a number, in the payload and the headers', async () => {
    const executor = recorded();
    const payload = { id: 2n ** 64n + 1n, list: [-9007199254740993n, 1n], text: '9007199254740993' };
    await insertEvent(executor, { key: 'k', type: 't', payload, headers: { tenant: 9007199254740993n } });
    expect(executor.statements[0]?.params.slice(3)).toEqual([
      '{"id":18446744073709551617,"list":[-9007199254740993,1],"text":"9007199254740993"}',
      '{"tenant":9007199254740993}',
    ]);
    expect(await written(9007199254740993n)).toBe('9007199254740993');
  });

  test('is refused where MySQL would round it', async () => {
    const insert = (n: bigint): Promise<unknown> =>
      insertEvent({ ...recorded(), dialect: 'mysql' }, { key: 'k', type: 't', payload: { n } });
    for (const n of [-(2n ** 63n), 2n ** 64n - 1n]) await expect(insert(n)).resolves.toBeTypeOf('string');
    for (const n of [-(2n ** 63n) - 1n, 2n ** 64n])
      await expect(insert(n)).rejects.toThrow('payload.n has more than 64 bits');
  });
});

describe('size', () => {
  test('is counted in bytes of the JSON, and its limit can be moved', async () => {
    const payload = 'ü'.repeat(10); // 22 bytes with the quotes
    expect(await written(payload, { limits: { payload: 22 } })).toBe(JSON.stringify(payload));
    const error = await refusal(payload, { limits: { payload: 21 } });
    expect(error).toMatchObject({ code: 'OUTBOX_PAYLOAD_TOO_LARGE', size: 22, limit: 21, key: 'k' });
    expect(String(error)).toContain(
      'The payload of the event with key "k" has 22 bytes, but the limit is 21.',
    );
    expect(String(error)).not.toContain('ü');
  });

  test('is a MiB at most by default', async () => {
    const mib = 1024 * 1024;
    expect(await written('x'.repeat(mib - 2))).toHaveLength(mib);
    expect(await refusal('x'.repeat(mib - 1))).toMatchObject({ size: mib + 1, limit: mib });
  });
});

describe('formats', () => {
  test('a text is written as it is', async () => {
    expect(await written('{"n": 9007199254740993}', { payloadFormat: 'text' })).toBe(
      '{"n": 9007199254740993}',
    );
    expect(await written(null, { payloadFormat: 'text' })).toBeNull();
    expect(await refusal({ a: 1 }, { payloadFormat: 'text' })).toMatchObject({ code: 'OUTBOX_PAYLOAD' });
    expect(await refusal('a\0', { payloadFormat: 'text' })).toMatchObject({ code: 'OUTBOX_PAYLOAD' });
  });

  test('bytes are written as they are', async () => {
    const bytes = Buffer.from([0, 255]);
    expect(await written(bytes, { payloadFormat: 'bytes' })).toBe(bytes);
    expect(await refusal('text', { payloadFormat: 'bytes' })).toMatchObject({ code: 'OUTBOX_PAYLOAD' });
    expect(await refusal(bytes, { payloadFormat: 'bytes', limits: { payload: 1 } })).toMatchObject({
      size: 2,
    });
  });
});
