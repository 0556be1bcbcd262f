import * as fc from 'fast-check';
import { stringifyJson } from 'strandline';
import { runPipeline, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';

const ID = 1541815603606036481n;

function parsed(payloadText: string): unknown {
  return testEvent({ payloadText }).payload;
}

test.each<[string, unknown]>([
  ['9007199254740991', 9007199254740991],
  ['-9007199254740991', -9007199254740991],
  ['9007199254740992', 9007199254740992n],
  ['-9007199254740993', -9007199254740993n],
  ['1767225600000001', 1767225600000001],
  [`1${'0'.repeat(400)}`, 10n ** 400n],
  ['9007199254740993.5', 9007199254740994],
  ['10000000000000000e3', 1e19],
  ['0.12345678901234567890', 0.12345678901234568],
  ['-0', -0],
  ['"9007199254740993"', '9007199254740993'],
  [String.raw`"a\\\":9007199254740993,\\"`, 'a\\":9007199254740993,\\'],
])('%s is read exactly, alone and beside a bigint', (text, value) => {
  expect(parsed(text)).toBe(value);
  expect(parsed(`{"a": [${text},\n${String(ID)}, ${text}]}`)).toEqual({ a: [value, ID, value] });
});

test('names are read as JSON.parse reads them', () => {
  const payload = parsed(
    `{"a": 1, "a": ${String(ID)}, "b": ${String(ID)}, "b": 2, "__proto__": ${String(ID)}}`,
  );
  expect(Object.entries(payload as object)).toEqual([
    ['a', ID],
    ['b', 2],
    ['__proto__', ID],
  ]);
  expect(parsed(`{"__proto__": {"n": ${String(ID)}}}`)).not.toHaveProperty('n');
});

test('a bigint is found at any depth', () => {
  let value = parsed(`${'['.repeat(100_000)}${String(ID)}${']'.repeat(100_000)}`);
  while (Array.isArray(value)) [value] = value as unknown[];
  expect(value).toBe(ID);
});

test('a bigint is found beside a long string', () => {
  const payload = { text: 'x'.repeat(10_000), id: ID };
  expect(parsed(stringifyJson(payload))).toEqual(payload);
});

test('invalid JSON with a large integer stays invalid', () => {
  expect(() => parsed(`[0${String(ID)}]`)).toThrow(expect.objectContaining({ code: 'EVENT_JSON' }));
});

test('stringifyJson writes what is read back', async () => {
  const large = fc.bigInt({ min: 2n ** 53n, max: 2n ** 80n });
  const leaf = fc.oneof(
    large,
    large.map((n) => -n),
    large.map(String),
    fc.maxSafeInteger(),
    fc.string(),
  );
  await fc.assert(
    fc.property(fc.array(fc.dictionary(fc.oneof(fc.string(), large.map(String)), leaf)), (value) => {
      expect(parsed(stringifyJson(value))).toEqual(value);
    }),
  );
  expect(stringifyJson({ at: new Date(0), unset: undefined, n: 1n })).toBe(
    '{"at":"1970-01-01T00:00:00.000Z","n":1}',
  );
});

test('stringifyJson ignores a toJSON that the application has given to bigints', () => {
  Reflect.set(BigInt.prototype, 'toJSON', () => 0);
  try {
    expect(stringifyJson({ ids: [ID] })).toBe(`{"ids":[${String(ID)}]}`);
  } finally {
    Reflect.deleteProperty(BigInt.prototype, 'toJSON');
  }
});

test('the JSON of an event has its bigints as strings', () => {
  const event = testEvent({ payload: { ids: [ID] }, headers: { tenant: ID } });
  expect(JSON.parse(JSON.stringify(event))).toMatchObject({
    payload: { ids: [String(ID)] },
    headers: { tenant: String(ID) },
  });
  expect([event.payload, event.headers]).toEqual([{ ids: [ID] }, { tenant: ID }]);
});

test('accounts that would round to one number are different groups', async () => {
  const running = new Set<unknown>();
  let release = (): void => undefined;
  const together = new Promise<void>((resolve) => (release = resolve));
  await runPipeline(
    {
      groups: { by: { payload: 'account' }, concurrency: 1 },
      handle: ({ payload }) => {
        if (running.add((payload as { account: bigint }).account).size === 2) release();
        return together;
      },
    },
    [ID, ID + 1n].map((account) => ({ key: String(account), payload: { account } })),
  );
  expect([...running]).toEqual([ID, ID + 1n]);
});
