import type { Pool as MysqlPool, PoolConnection } from 'mysql2/promise';
import type { Pool, PoolClient } from 'pg';
import { batchInbox, inbox, PermanentError, route, routeEffect, type OutboxEvent } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import * as v from 'valibot';
import { describe, expect, expectTypeOf, test, vi } from 'vitest';
import { z } from 'zod';

const SECRET = 'hunter2@example.com';
const amount = z.object({ cents: z.number() });

async function failureOf(
  schema: z.ZodType | v.GenericSchema | v.GenericSchemaAsync,
  payload: unknown,
): Promise<Error> {
  const handle = route({ a: { schema, handle: () => undefined } }, { unknown: 'fail' });
  return (await handle(testEvent({ type: 'a', payload }), testContext()).catch(
    (error: unknown) => error,
  )) as Error;
}

test('each type reaches its route, with the typed output of its schema', async () => {
  const seen: unknown[] = [];
  const handle = route(
    {
      paid: {
        schema: amount.transform(({ cents }) => Promise.resolve(cents / 100)),
        handle({ type, payload, headers }) {
          expectTypeOf(type).toEqualTypeOf<'paid'>();
          expectTypeOf(payload).toEqualTypeOf<number>();
          seen.push([payload, headers]);
        },
      },
      named: { schema: v.object({ name: v.string() }), handle: (event) => seen.push(event.payload.name) },
      plain: (event, ctx) => seen.push([event.payload, ctx.attempt]),
    },
    { unknown: 'fail' },
  );
  const paid = testEvent({ type: 'paid', payload: { cents: 250 }, headers: { tenant: 't' } });
  for (const event of [
    paid,
    paid,
    testEvent({ type: 'named', payload: { name: 'n' } }),
    testEvent({ type: 'plain', payload: 1 }),
  ])
    await handle(event, testContext());
  expect(seen).toEqual([[2.5, { tenant: 't' }], [2.5, { tenant: 't' }], 'n', [1, 1]]);
});

test.each([
  [
    'zod',
    z.object({ lines: z.array(amount) }),
    { lines: [{ cents: SECRET }] },
    'payload.lines[0].cents must be of type number',
  ],
  ['valibot', v.object({ cents: v.number() }), { cents: SECRET }, 'payload.cents must be of type number'],
  ['a missing field', v.object({ cents: v.number() }), {}, 'payload.cents is missing'],
  [
    'a custom message',
    z.object({ to: z.string().max(1, SECRET) }),
    { to: SECRET },
    'payload.to is invalid (too_big)',
  ],
  [
    'an asynchronous rule',
    v.objectAsync({
      to: v.pipeAsync(
        v.string(),
        v.checkAsync(() => Promise.resolve(false)),
      ),
    }),
    { to: SECRET },
    'payload.to is invalid (check)',
  ],
  ['a record', z.record(z.string(), amount), { [SECRET]: {} }, 'payload.*.cents is missing'],
  ['an extra field', z.strictObject({}), { extra: SECRET }, 'payload.extra is not allowed'],
])(
  'an invalid payload is permanent, names the field and shows no value: %s',
  async (_, schema, payload, problem) => {
    const error = await failureOf(schema, payload);
    expect(error).toBeInstanceOf(PermanentError);
    expect(error).toMatchObject({ code: 'EVENT_PAYLOAD' });
    expect(error.message).toContain(problem);
    expect(JSON.stringify([error, error.stack, error.cause])).not.toContain('hunter2');
  },
);

describe.each(['other', 'constructor', null])('an event of the unknown type %s', (type) => {
  const event = testEvent({ type });

  test('fails, is ignored or is handled, as the policy says', async () => {
    const unknown = vi.fn<(event: OutboxEvent) => void>();
    await expect(route({}, { unknown: 'fail' })(event, testContext())).rejects.toMatchObject({
      code: 'EVENT_TYPE',
    });
    await route({}, { unknown: 'ignore' })(event, testContext());
    await route({}, { unknown })(event, testContext());
    expect(unknown.mock.calls.map(([given]) => given)).toEqual([event]);
  });
});

test('the policy and the schemas are checked when the router is made', () => {
  // @ts-expect-error -- there is no default
  expect(() => route({}, {})).toThrow(/route\.unknown/);
  // @ts-expect-error -- not a schema
  expect(() => route({ a: { schema: {}, handle: () => 1 } }, { unknown: 'fail' })).toThrow(
    /route\.routes\.a/,
  );
});

test('a router opens and closes the handlers of its routes, each once', async () => {
  const close = vi.fn<() => Promise<void>>();
  const handler = Object.assign(() => undefined, { close });
  await runPipeline({ handle: route({ a: handler, b: handler }, { unknown: 'fail' }) }, [{ type: 'a' }]);
  expect(close).toHaveBeenCalledOnce();
});

describe('in a batch', () => {
  const events = [
    ['x', 1],
    ['x', 'bad'],
    ['x', 3],
    ['y', 4],
  ].map(([key, cents]) => testEvent({ type: 'a', key: String(key), payload: { cents } }));

  test('a failed event is reported and holds back only its key', async () => {
    const seen: number[] = [];
    const ctx = testContext();
    await route(
      { a: { schema: amount, handle: ({ payload }) => seen.push(payload.cents) } },
      { unknown: 'ignore' },
    )(events, ctx);
    expect(seen).toEqual([1, 4]);
    expect(ctx.failures.map(({ event }) => event)).toEqual([events[1]]);
  });

  test('an effect reports the event and throws, so that the transaction rolls back', async () => {
    const ctx = testContext();
    const effect = routeEffect({ a: { schema: amount, handle: () => undefined } }, { unknown: 'ignore' });
    await expect(effect(null, events, ctx)).rejects.toMatchObject({ code: 'EVENT_PAYLOAD' });
    expect(ctx.failures.map(({ event }) => event)).toEqual([events[1]]);
  });
});

test("an inbox's routes get the transaction type of its pool", () => {
  const define = (pg: Pool, mysql: MysqlPool): unknown[] => [
    inbox(
      pg,
      routeEffect(
        { a: { schema: amount, handle: (tx) => expectTypeOf(tx).toEqualTypeOf<PoolClient>() } },
        { unknown: 'fail' },
      ),
    ),
    batchInbox(
      mysql,
      routeEffect(
        {
          a: {
            schema: amount,
            handle: (tx, event) =>
              expectTypeOf([tx, event.payload.cents] as const).toEqualTypeOf<
                readonly [PoolConnection, number]
              >(),
          },
        },
        { unknown: 'fail' },
      ),
    ),
  ];
  expectTypeOf(define).toBeFunction();
});
