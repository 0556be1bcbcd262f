import { emitEvent, insertEvent, insertEvents, type EventSchemas, type Executor } from '@strandline/outbox';
import { route, routeEffect } from 'strandline';
import { runPipeline } from 'strandline/testing';
import * as v from 'valibot';
import { expect, expectTypeOf, test, vi } from 'vitest';
import { z } from 'zod';

const schemas = {
  Placed: v.object({ customer: v.string() }),
  Paid: z.object({ cents: z.string().transform(Number) }),
  Shipped: z.object({ at: z.date() }),
};

function recorded(): Executor & { readonly run: ReturnType<typeof vi.fn<Executor['run']>> } {
  return { dialect: 'postgres', run: vi.fn<Executor['run']>(() => Promise.resolve()) };
}

test("the writer stores the schema's input, and the route gets its output", async () => {
  const executor = recorded();
  await insertEvent(executor, { key: 1, type: 'Paid', payload: { cents: '45' } }, { schemas });
  const payload: unknown = JSON.parse(String(executor.run.mock.calls[0]?.[1][3]));
  const paid: number[] = [];
  const handle = route(
    { Placed: 'ignore', Shipped: 'ignore', Paid: (event) => paid.push(event.payload.cents) },
    { schemas, unknown: 'fail' },
  );
  const { failed } = await runPipeline({ handle }, [
    { key: '1', type: 'Placed', payload: 'not validated' },
    { key: '1', type: 'Paid', payload },
    { key: '2', type: 'Paid', payload: { cents: 45 } },
    { key: '3', type: 'Refunded' },
  ]);
  expect([payload, paid]).toEqual([{ cents: '45' }, [45]]);
  expect(failed).toMatchObject([{ error: { code: 'EVENT_PAYLOAD' } }, { error: { code: 'EVENT_TYPE' } }]);
});

test('a wrong event does not compile, and nothing of its call is written', async () => {
  const executor = recorded();
  const options = { schemas, table: 'outbox' };
  const right = { key: 1, type: 'Placed', payload: { customer: 'Ada' } } as const;
  const results = await Promise.allSettled([
    // @ts-expect-error The payload is another type's.
    insertEvent(executor, { key: 1, type: 'Paid', payload: { customer: 'hunter2' } }, options),
    // @ts-expect-error A field has the wrong type.
    insertEvents(executor, [right, { key: 1, type: 'Placed', payload: { customer: ['hunter2'] } }], {
      schemas,
    }),
    // @ts-expect-error The payload is missing.
    emitEvent(executor, { key: 1, type: 'Paid', payload: null }, { schemas, prefix: 'shop' }),
    // @ts-expect-error The map has no such type.
    insertEvent(executor, { key: 1, type: 'constructor', payload: {} }, { schemas }),
    // The route would get a string.
    insertEvent(executor, { key: 1, type: 'Shipped', payload: { at: new Date() } }, { schemas }),
  ]);
  const errors = results.map((result) => (result.status === 'rejected' ? (result.reason as Error) : null));
  const error = (code: string, text: string): object => ({
    code,
    message: expect.stringContaining(text) as string,
  });
  expect(errors).toMatchObject([
    error('OUTBOX_PAYLOAD', 'payload.cents is missing'),
    error('OUTBOX_PAYLOAD', 'payload.customer must be of type string'),
    error('OUTBOX_PAYLOAD', 'payload must be of type object'),
    error('OUTBOX_EVENT', 'has no schema'),
    error('OUTBOX_PAYLOAD', 'payload.at must be of type date'),
  ]);
  expect(errors.join()).not.toContain('hunter2');
  expect(executor.run).not.toHaveBeenCalled();
});

test('a route must have exactly the types of the map', () => {
  const options = { schemas, unknown: 'ignore' } as const;
  const some = { Placed: 'ignore', Paid: 'ignore' } as const;
  // @ts-expect-error A type has no route.
  expect(() => route(some, options)).toThrow('route.routes.Shipped');
  const more = { ...some, Shipped: 'ignore', paid: () => 1 } as const;
  expect(() => route(more, options)).toThrow('route.routes.paid');
  routeEffect(
    {
      Placed: (_: 'tx', { payload }) => expectTypeOf(payload).toEqualTypeOf<{ customer: string }>(),
      Paid: (tx) => expectTypeOf(tx).toEqualTypeOf<'tx'>(),
      Shipped: 'ignore',
    },
    options,
  );
});

test('every writer and the test helpers leave out an unset field', async () => {
  const executor = recorded();
  const Paid = z.object({ coupon: z.string().optional(), unit: z.string().default('EUR') });
  const options = { schemas: { Paid } };
  const event = {
    key: '1',
    type: 'Paid',
    payload: { coupon: undefined, unit: undefined },
    headers: { tenant: undefined },
  } as const;
  await insertEvent(executor, event, options);
  await insertEvents(executor, [event], options);
  await emitEvent(executor, event, { ...options, prefix: 'shop' });
  expect(executor.run.mock.calls.map(([, params]) => params.slice(-2))).toEqual([
    ['{}', '{}'],
    ['{}', '{}'],
    ['shop', expect.stringContaining('"payload":{},"headers":{}}')],
  ]);
  const { handled } = await runPipeline({ handle: ({ payload }) => Paid.parse(payload) }, [event]);
  expect(handled).toMatchObject([{ payloadText: '{}', headersText: '{}' }]);
});

const DATE = new Date(0);
const AS_DATE = [
  'z.iso.datetime().pipe(z.coerce.date())',
  z.iso.datetime().pipe(z.coerce.date()),
  DATE.toISOString(),
] as const;

test.each<readonly [EventSchemas[string], unknown, string, z.ZodType, unknown]>([
  [z.date(), DATE, ...AS_DATE],
  [z.date(), DATE.toISOString(), ...AS_DATE],
  [v.date(), DATE, ...AS_DATE],
  [z.union([z.date(), z.number()]), DATE, 'z.iso.datetime()', z.iso.datetime(), DATE],
  [z.bigint(), 1n, 'z.coerce.bigint()', z.coerce.bigint(), 1n],
  [z.int(), 2n ** 60n, 'z.coerce.bigint()', z.literal(2n ** 60n + 1n), 2n ** 60n + 1n],
  [v.number(), 2 ** 60, 'z.coerce.bigint()', z.coerce.bigint(), 2 ** 60],
  [z.set(z.int()), new Set([1]), '[...set]', z.array(z.int()), [1]],
  [z.map(z.string(), z.int()), new Map(), 'z.record(', z.record(z.string(), z.int()), {}],
  [z.instanceof(Buffer), Buffer.from('a'), 'z.base64()', z.base64(), 'YQ=='],
  [z.void(), undefined, 'z.null()', z.null(), undefined],
])(
  'a schema that cannot be stored is shown a form that works (%#)',
  async (schema, value, form, working, stored) => {
    const insert = (T: EventSchemas[string], payload: unknown): Promise<string> =>
      insertEvent(recorded(), { key: 1, type: 'T', payload }, { schemas: { T } });
    await expect(insert(schema, value)).rejects.toThrow(form);
    await expect(insert(working, stored)).resolves.toBeTypeOf('string');
  },
);

test('a route shows that form too, unless its schema converts the text already', async () => {
  const options = { schemas: { a: z.date(), b: z.coerce.date() }, unknown: 'fail' } as const;
  const events = ['a', 'b'].map((type) => ({ key: type, type, payload: 'soon' }));
  const { failed } = await runPipeline({ handle: route({ a: () => 1, b: () => 1 }, options) }, events);
  expect(failed.map(({ error }) => String(error).includes(AS_DATE[0]))).toEqual([true, false]);
});
