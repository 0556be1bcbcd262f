import { createServer } from 'node:http';
import { once } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import {
  batchInbox,
  DeferError,
  definePipeline,
  inbox,
  memoryOffsets,
  PermanentError,
  postgres,
  route,
  routeEffect,
  webhook,
  webhookBatch,
} from 'strandline';
import { memorySource, runPipeline } from 'strandline/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { InboxDatabase } from '../shared/inbox-database.js';
import { FORMS } from './mistakes/forms.mjs';

const EVENTS = ['a', 'a', 'b'].map((key) => ({ key, type: 'OrderPaid', payload: { n: 1 } }));
const FAIL = { unknown: 'fail' };
const BATCH = { max: 10 };

let db;
let pool;
beforeAll(async () => {
  db = await InboxDatabase.create('postgres');
  ({ pool } = db.open(5));
  await runPipeline({ handle: inbox(pool, () => undefined) }, EVENTS);
});
afterAll(() => db[Symbol.asyncDispose]());

const asEffect = (handle) => (_tx, input, ctx) => handle(input, ctx);
/** Runs another of Strandline's handlers for as long as the inbox. */
const beside = (handle) => (event, ctx) => {
  const done = handle(event, ctx);
  return Promise.all([done, route({}, { unknown: () => done })(event, ctx)]);
};
const moduleOf = (form) => new URL(`mistakes/forms.mjs?form=${FORMS.indexOf(form)}`, import.meta.url);

/** Each row: its name, the input that the form gets there, and the pipeline's options. */
const PLACES = [
  ['a handler', 'event', ({ handle }) => ({ handle })],
  ['a loaded handler', 'event', ({ handle }) => ({ load: () => ({ handle }) })],
  ['a route', 'event', ({ handle }) => ({ handle: route({ OrderPaid: handle }, FAIL) })],
  [
    'a route with a schema, in a batch',
    'event',
    ({ handle }) => ({ batch: BATCH, handle: route({ OrderPaid: { schema: z.object({}), handle } }, FAIL) }),
  ],
  [
    'a batch of one key',
    'batch',
    ({ handle }) => ({ batch: BATCH, filter: { types: ['OrderPaid'] }, handle }),
  ],
  ['a batch across keys', 'batch', ({ handle }) => ({ batch: { across: 'keys' }, handle })],
  ['an inbox', 'event', ({ handle }) => ({ handle: inbox(pool, asEffect(handle)) })],
  [
    'an inbox with routes',
    'event',
    ({ handle }) => ({ handle: inbox(pool, routeEffect({ OrderPaid: asEffect(handle) }, FAIL)) }),
  ],
  ['a batch inbox', 'batch', ({ handle }) => ({ batch: BATCH, handle: batchInbox(pool, asEffect(handle)) })],
  ['a wrapped inbox', 'event', ({ handle }) => ({ handle: beside(inbox(pool, asEffect(handle))) })],
  ['a thread', 'event', (form) => ({ threads: 1, handle: moduleOf(form) })],
  ['a batch in a thread', 'batch', (form) => ({ threads: 1, batch: BATCH, handle: moduleOf(form) })],
];

async function run(options, events = EVENTS) {
  const warnings = [];
  const ignore = () => undefined;
  const warn = (fields) => warnings.push(fields.code);
  const log = { debug: ignore, info: ignore, warn, error: ignore, child: () => log };
  const result = await runPipeline({ log, retry: { attempts: 2 }, ...options }, events);
  return { ...result, codes: result.mistakes.map(({ code }) => code), warnings: warnings.filter(Boolean) };
}

describe.each(PLACES)('%s', (place, given, optionsOf) => {
  // A thread takes long to start, so it gets one form of each kind.
  const isSampled = (form, index, all) => all.findIndex(({ code }) => code === form.code) === index;
  const forms = FORMS.filter((form) => [given, 'any'].includes(form.given)).filter(
    place.includes('thread') ? isSampled : Boolean,
  );

  test.each(forms.filter(({ code }) => code === null))('is right if it $name', async (form) => {
    const { handled, codes, warnings } = await run({ onMistake: 'fail', ...optionsOf(form) });
    expect([handled.length, codes, warnings]).toEqual([3, [], []]);
  });

  test.each(forms.filter(({ code }) => code !== null))('is flagged if it $name', async (form) => {
    const { code, remark } = form;
    const warned = await run({ onMistake: 'warn', ...optionsOf(form) });
    // With a mere warning, it depends on whether the router ends before the commit.
    if (place !== 'a wrapped inbox' || form.name !== 'does not await a router')
      expect([warned.handled.length, warned.codes, warned.warnings]).toEqual([
        remark === 'throws' ? 0 : 3,
        [code],
        [code],
      ]);

    const records = await db.records();
    const { handled, failed, codes } = await run(optionsOf(form));
    expect(codes).toEqual([code]);
    expect(handled).toEqual([]);
    const errors = failed.map(({ error }) => [error.code ?? error.message, error instanceof PermanentError]);
    const expected = [
      form.name === 'returns an error' ? 'no stock' : code,
      !['HANDLER_RETURNED_FAILURE', 'HANDLER_ERROR_RESULT', 'HANDLER_RETRY_AFTER'].includes(code),
    ];
    expect(errors).toEqual([expected, expected]);
    // A record would make the retry skip the corrected effect.
    expect(await db.records()).toBe(records);
  });
});

test('a batch inbox is flagged for an unawaited router that ends before the commit', async () => {
  const quick = route({}, { unknown: () => new Promise((resolve) => process.nextTick(resolve)) });
  const handle = batchInbox(pool, (_tx, events, ctx) => void quick(events, ctx));
  expect((await run({ batch: BATCH, handle })).codes).toEqual(['HANDLER_NOT_AWAITED']);
});

describe.each(databaseKinds.filter((kind) => kind !== 'mariadb'))('%s: an effect', (kind) => {
  const router = routeEffect({ OrderPaid: (tx) => tx.query('SELECT 1') }, FAIL);

  test.each([
    ['lacks tx', 'HANDLER_PARAMETERS', inbox, (event) => void event.type],
    [
      'lacks tx and has ctx',
      'HANDLER_PARAMETERS',
      inbox,
      async (event, ctx) => (await turn(), ctx.replay ?? event.payload),
    ],
    ['of a batch lacks tx', 'HANDLER_PARAMETERS', batchInbox, (events) => events.length],
    [
      'does not await its router',
      'HANDLER_NOT_AWAITED',
      inbox,
      (tx, event, ctx) => void router(tx, event, ctx),
    ],
    ['awaits its router', null, inbox, async (tx, event, ctx) => void (await router(tx, event, ctx))],
    ['uses only tx', null, inbox, (tx) => tx.query('SELECT 1')],
  ])('that %s', async (_, code, define, effect) => {
    await using own = await InboxDatabase.create(kind);
    const { codes, handled } = await run({ onMistake: 'fail', handle: define(own.open(2).pool, effect) });
    expect([codes, handled.length]).toEqual(code === null ? [[], 3] : [[code], 0]);
    expect((await own.records()) > 0).toBe(code === null);
  });
});

describe('a delay', () => {
  const ACROSS = { batch: { across: 'keys' } };

  test("of a webhook is no mistake of the wrapper that catches the webhook's error", async () => {
    const server = createServer((_request, response) =>
      response.writeHead(429, { 'retry-after': '1' }).end(),
    );
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const send = webhook({ url: `http://127.0.0.1:${server.address().port}`, secret: null });
    const { handled, codes } = await run(
      { handle: (event, ctx) => send(event, ctx).catch(() => turn()) },
      EVENTS.slice(0, 1),
    );
    expect([handled.length, codes]).toEqual([1, []]);
  });

  test('for an event that a batch has failed is no mistake of the route that gets the others', async () => {
    const send = route({ OrderPaid: () => turn() }, FAIL);
    const handle = (events, ctx) => {
      for (const event of events.filter(({ key }) => key === 'a')) {
        ctx.fail(event, new Error('busy'));
        ctx.retryAfter(1);
      }
      return send(
        events.filter(({ key }) => key === 'b'),
        ctx,
      );
    };
    const { handled, codes } = await run({ ...ACROSS, handle });
    expect([handled.map(({ key }) => key), codes]).toEqual([['b'], []]);
  });

  test('of one route in a batch fails only its key, also after the failure of another', async () => {
    const OrderPaid = ({ key }, ctx) => {
      if (key === 'a') throw new PermanentError('no');
      if (key === 'b') ctx.retryAfter(1);
    };
    const events = ['a', 'b', 'c'].map((key) => ({ key, type: 'OrderPaid' }));
    const { handled } = await run({ ...ACROSS, handle: route({ OrderPaid }, FAIL) }, events);
    expect(handled.map(({ key }) => key)).toEqual(['c']);
  });
});

test.each([
  ['reads its payload', 'warn', (event) => event.payload, 3, ['HANDLER_ARGUMENTS']],
  ['reads its payload', 'fail', (event) => event.payload, 0, ['HANDLER_ARGUMENTS']],
  ['does not need its payload', 'fail', (event) => event.id, 3, []],
  ['sets its payload', 'fail', (event) => Object.assign(event, { payload: { n: 2 } }).payload.n, 3, []],
])('a route that gets a spread event and %s, with %s', async (_, onMistake, OrderPaid, count, expected) => {
  const send = route({ OrderPaid }, FAIL);
  const { handled, codes } = await run({ onMistake, handle: (event, ctx) => send({ ...event }, ctx) });
  expect([handled.length, codes]).toEqual([count, expected]);
});

describe('a returned failure counts as thrown', () => {
  test.each([
    ['an error is retried', () => new Error('once'), 2, 1],
    ['a response is retried', () => new Response('', { status: 503 }), 2, 1],
    ['a deferral comes again', () => new DeferError(1), 2, 1],
    ['a permanent error is not retried', () => new PermanentError('no'), 1, 0],
  ])('%s', async (_, failure, attempts, settled) => {
    let calls = 0;
    const handle = () => Promise.resolve((calls += 1) === 1 ? failure() : undefined);
    const { handled } = await run({ onMistake: 'fail', handle }, EVENTS.slice(0, 1));
    expect([calls, handled.length]).toEqual([attempts, settled]);
  });

  test('in a replay', async () => {
    await using pipeline = definePipeline({
      name: 'replayed',
      source: memorySource(EVENTS),
      offsets: memoryOffsets(),
      retry: { attempts: 1 },
      onMistake: 'fail',
      handle: turn,
      handlers: { returning: () => Promise.resolve(new Error('no')), batch: (events) => events.length },
      log: {
        debug() {},
        info() {},
        warn() {},
        error() {},
        child() {
          return this;
        },
      },
    });
    for (const [handler, cause] of [
      ['returning', 'Error.'],
      ['batch', 'HANDLER_GOT_EVENT'],
    ]) {
      const replay = await pipeline.replay({ from: 'earliest', handler, as: handler });
      await expect(replay.finished).rejects.toMatchObject({
        code: 'REPLAY_FAILED',
        message: expect.stringContaining(cause),
      });
    }
  });
});

test("a key's next event waits for the work that a failed call has left running, whose rejection ends nothing", async () => {
  const steps = [];
  const slow = route(
    {},
    {
      async unknown() {
        steps.push('begin');
        await turn();
        steps.push('end');
        throw new Error('late');
      },
    },
  );
  const handle = (events, ctx) => void slow(events[0], ctx);
  const { failed } = await run({ onMistake: 'fail', batch: BATCH, handle }, EVENTS.slice(0, 2));
  expect(failed).toHaveLength(1);
  expect(steps).toEqual(['begin', 'end', 'begin', 'end']);
});

test('a handler that is called after its event has settled gets a warning', async () => {
  const send = route({}, { unknown: turn });
  const late = [];
  const handle = (event, ctx) => void late.push(() => send(event, ctx));
  const source = memorySource(EVENTS);
  const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };
  await using pipeline = definePipeline({ name: 'late', source, offsets: memoryOffsets(), log, handle });
  await pipeline.start();
  await waitUntil('the events are settled', () => pipeline.status().settled === 3);
  await late[0]();
  expect(pipeline.details().mistakes).toMatchObject([{ code: 'HANDLER_NOT_AWAITED' }]);
});

test("a user's proxy around a router is called", async () => {
  let calls = 0;
  const apply = (...args) => ((calls += 1), Reflect.apply(...args));
  await run({ handle: new Proxy(route({}, { unknown: turn }), { apply }) });
  expect(calls).toBe(3);
});

describe.each([
  ['a filter', (names) => ({ filter: { types: names }, handle: turn })],
  [
    'an ignoring route',
    (names) => ({
      handle: route(Object.fromEntries(names.map((name) => [name, () => undefined])), { unknown: 'ignore' }),
    }),
  ],
  [
    'a route with a function for other types, in a batch',
    (names) => ({
      batch: { across: 'keys' },
      handle: route(Object.fromEntries(names.map((name) => [name, () => undefined])), {
        unknown: () => undefined,
      }),
    }),
  ],
])('%s', (_, optionsOf) => {
  test.each([
    [['orderPaid'], ['OrderPaid', 'OrderPlaced'], ['OrderPaid']],
    [['OrderPaid'], ['OrderPaid', 'orderPaid'], ['orderPaid']],
    [['Order*'], ['OrderPaid', 'InvoiceSent'], ['OrderPaid']],
    [
      ['order.#', 'invoice.%'],
      ['order.paid', 'invoice.sent', 'orders'],
      ['order.paid', 'invoice.sent'],
    ],
    [
      ['#.paid', 'order.#.eu'],
      ['order.paid', 'order.sent.eu', 'order.sent'],
      ['order.paid', 'order.sent.eu'],
    ],
    [
      ['order/+', 'invoice.+'],
      ['order/paid', 'invoice.sent', 'orders'],
      ['order/paid', 'invoice.sent'],
    ],
    [
      ['^Order.*$', String.raw`bill\..*`],
      ['OrderPaid', 'bill.sent', 'billing'],
      ['OrderPaid', 'bill.sent'],
    ],
    [
      ['OrderPai?', 'bill.{sent,paid}'],
      ['OrderPaid', 'bill.paid', 'bill.lost'],
      ['OrderPaid', 'bill.paid'],
    ],
    [['Order+Paid', 'Order#paid'], ['Order+Item+Paid', 'OrderItem#paid'], []],
    [['*'], ['OrderPaid'], ['OrderPaid']],
    [['OrderPaid, OrderPlaced'], ['OrderPlaced'], ['OrderPlaced']],
    [['Pay\uFFFDe'], ['Payée'], ['Payée']],
    [['order.paid'], ['order_paid', 'OrderPaid'], []],
    [['OrderPaid'], [null, 'OrderPlaced', null], []],
    [['OrderPaid', 'Order(.+'], ['OrderPlaced', 'OrderPaid2'], []],
    [['Order*'], ['Order*', 'InvoiceSent'], []],
  ])('that names %j, with events of %j, fails those of %j', async (names, types, missed) => {
    const events = types.map((type, index) => ({ key: String(index), type }));
    const codes = missed.map(() => 'EVENT_TYPE_UNMATCHED');
    const { failed } = await run(optionsOf(names), events);
    expect(failed.map(({ event }) => event.type)).toEqual(missed);
    expect(failed.map(({ error }) => error instanceof PermanentError && error.code)).toEqual(codes);
    expect(await run({ onMistake: 'warn', ...optionsOf(names) }, events)).toMatchObject({
      failed: [],
      codes,
      warnings: codes,
    });
  });

  test('fails the events of a source that maps no type', async () => {
    const { keyMapping } = postgres({
      url: 'postgres://localhost/shop',
      outbox: { table: 'outbox', id: 'id', key: 'key' },
    });
    const source = Object.assign(memorySource([{ key: 'a', type: null }]), { keyMapping });
    const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };
    await using pipeline = definePipeline({
      name: 'untyped',
      source,
      offsets: memoryOffsets(),
      log,
      ...optionsOf(['OrderPaid']),
    });
    await pipeline.start();
    await waitUntil('the key has halted', () => pipeline.status().halted === 1);
    expect(pipeline.details().mistakes[0].message).toContain('maps no type');
  });
});

test.each([{ OrderPaid: turn, orderPaid: 'ignore' }, { 'order*': 'ignore' }])(
  'the routes %j ignore orderPaid',
  async (routes) => {
    const { failed, codes } = await run({ handle: route(routes, { unknown: 'ignore' }) }, [
      { type: 'orderPaid' },
    ]);
    expect([failed, codes]).toEqual([[], []]);
  },
);

/** The event of a log has these two as getters as well. */
const spread = ({ position: _position, transaction: _transaction, ...rest }) => rest;

describe.each([
  ['omits ctx', (send) => (input) => send(input), /omitted ctx/],
  [
    'spreads the event',
    (send) => (input, ctx) => send(Array.isArray(input) ? input.map(spread) : spread(input), ctx),
    /\.\.\.event/,
  ],
])('a wrapper that %s', (_, wrap, message) => {
  test.each([
    ['a route', () => route({ OrderPaid: { schema: z.object({ n: z.number() }), handle: turn } }, FAIL)],
    ['an inbox', () => inbox(pool, (_tx, event) => event.payload.n)],
    ['a webhook', (url) => webhook({ url, secret: null })],
    ['a webhook for batches', (url) => webhookBatch({ url, secret: null }), BATCH],
  ])('is told so by %s', async (__, handlerOf, batch) => {
    const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const handle = wrap(handlerOf(`http://127.0.0.1:${server.address().port}`));
    const { failed } = await run({ batch, handle });
    expect(failed[0]?.error).toMatchObject({
      code: 'HANDLER_ARGUMENTS',
      message: expect.stringMatching(message),
    });
  });
});

describe.each(['warn', 'fail'])('with onMistake %s, a correct program', (onMistake) => {
  const upgrading = (send) => (event, ctx) => send({ ...event, payload: event.payload }, ctx);
  const ONE = EVENTS.slice(0, 1);

  describe.each([
    ['a route under a wrapper', (fail) => upgrading(route({ OrderPaid: fail }, FAIL))],
    [
      'a route that needs no payload',
      (fail) => (event, ctx) => route({ OrderPaid: fail }, FAIL)([{ ...event }], ctx),
    ],
    ['an effect that needs no payload', (fail) => (event, ctx) => inbox(pool, fail)({ ...event }, ctx)],
    ['a nested route', (fail) => upgrading(route({}, { unknown: route({ OrderPaid: fail }, FAIL) }))],
    [
      'a schema',
      (validate) =>
        upgrading(route({ OrderPaid: { schema: { '~standard': { validate } }, handle: turn } }, FAIL)),
    ],
    ['an effect under a wrapper', (fail) => upgrading(inbox(pool, fail))],
    ['a route of an effect', (fail) => upgrading(inbox(pool, routeEffect({ OrderPaid: fail }, FAIL)))],
    [
      'a route with a copied context',
      (fail) => (event, ctx) => route({ OrderPaid: fail }, FAIL)(event, { ...ctx }),
    ],
    ['a handler that has probed its input', (fail) => (input) => input.length ?? fail()],
  ])('keeps the error and the retries of %s', (_, handlerOf) => {
    test.each(['fetch failed', "Cannot read properties of undefined (reading 'token')"])(
      '%s',
      async (message) => {
        const error = new TypeError(message);
        let calls = 0;
        const handle = handlerOf(() => ((calls += 1), Promise.reject(error)));
        const { failed, codes } = await run({ onMistake, handle }, ONE);
        expect(failed[0].error).toBe(error);
        expect([calls, codes.length]).toEqual([2, message === 'fetch failed' ? 0 : 1]);
      },
    );
  });

  test('has an invalid payload refused at once under a wrapper', async () => {
    const handle = upgrading(route({ OrderPaid: { schema: z.string(), handle: turn } }, FAIL));
    const { failed, codes } = await run({ onMistake, handle }, ONE);
    expect([failed[0].error.code, failed[0].error instanceof PermanentError, codes]).toEqual([
      'EVENT_PAYLOAD',
      true,
      [],
    ]);
  });

  test('gets no payload added to its copy of an event', async () => {
    const send = route({ OrderPaid: (event) => ('payload' in event ? event.payload : null) }, FAIL);
    const copies = [];
    const handle = (event, ctx) => send((copies[0] = { ...event }), ctx);
    const { handled, codes } = await run({ onMistake, handle }, ONE);
    expect([handled.length, codes, copies[0].payload]).toEqual([1, [], undefined]);
  });

  test("has the wrapper's context in an effect, and its own view of it in a route", async () => {
    const known = new WeakSet();
    const seen = [];
    const apply = inbox(pool, (_tx, _event, ctx) => seen.push(known.has(ctx)));
    const send = route({ OrderPaid: (_event, ctx) => seen.push(known.has(ctx)) }, FAIL);
    const handle = async (event, ctx) => {
      const view = new Proxy(ctx, { get: (target, name) => target[name] });
      known.add(ctx).add(view);
      await apply(event, ctx);
      await send(event, view);
    };
    await run({ onMistake, handle }, ONE);
    expect(seen).toEqual([true, true]);
  });

  test('can freeze its context', async () => {
    const send = route({ OrderPaid: () => turn() }, FAIL);
    const { handled } = await run({ onMistake, handle: (event, ctx) => send(event, Object.freeze(ctx)) });
    expect(handled).toHaveLength(3);
  });

  test('has data properties and the same prototypes once it has read its event', async () => {
    const seen = new Set();
    const handle = (event, ctx) => {
      seen.add(event.type).add(Object.getOwnPropertyDescriptor(event, 'type').value);
      seen.add(Object.getPrototypeOf(event)).add(Object.getPrototypeOf(ctx));
    };
    await run({ onMistake, handle });
    expect(seen.size).toBe(3);
  });
});
