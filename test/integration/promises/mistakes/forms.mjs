// Handlers that do not do their work, and correct ones that resemble them. As a thread's module, it exports the form in its URL.
import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { inspect } from 'node:util';
import { route } from 'strandline';
import { testEvent } from 'strandline/testing';

const work = () => turn();
const send = route({}, { unknown: () => work().then(work) });
const limited = route({}, { unknown: (_, ctx) => (ctx.retryAfter(10), Promise.reject(new Error('busy'))) });
const response = (status) => new Response('body', { status });

/** Assigns a field of `viewOf(input)`, and checks whether the input has changed too. */
const changing = (viewOf, isShared) => (input) => {
  const [view, name] = [viewOf(input), Array.isArray(input) ? 0 : 'type'];
  const value = name === 0 ? testEvent() : 'Audit';
  view[name] = value;
  assert.deepEqual([view[name] === value, input[name] === value], [true, isShared]);
};

/** Each row: its name, the input that it is given, the code of its mistake, and the handler. */
export const FORMS = [
  [
    'checks the type',
    'batch',
    'HANDLER_GOT_BATCH',
    (event) => (event.type === 'OrderPaid' ? work() : undefined),
  ],
  ['destructures', 'batch', 'HANDLER_GOT_BATCH', ({ key }) => void key],
  [
    'reads the payload',
    'batch',
    'HANDLER_GOT_BATCH',
    async (event) => (await work(), event.payload.n),
    'throws',
  ],
  ['loops by index', 'event', 'HANDLER_GOT_EVENT', (events) => (events.length > 0 ? work() : undefined)],
  ['uses Array.from', 'event', 'HANDLER_GOT_EVENT', (events) => Array.from(events)],
  ['maps', 'event', 'HANDLER_GOT_EVENT', (events) => events.map(work), 'throws'],
  [
    'reads its id only after a failure',
    'event',
    'HANDLER_GOT_EVENT',
    (input) => {
      try {
        return Array.from(input);
      } catch {
        return input.id;
      }
    },
  ],
  ['iterates', 'event', 'HANDLER_GOT_EVENT', (events) => [...events], 'throws'],
  ['expects a transaction', 'any', 'HANDLER_PARAMETERS', (_, event) => void event.type],
  ['returns an error', 'any', 'HANDLER_RETURNED_FAILURE', () => new Error('no stock')],
  ['returns a 500', 'any', 'HANDLER_RETURNED_FAILURE', () => Promise.resolve(response(500))],
  [
    "returns undici's 404",
    'any',
    'HANDLER_RETURNED_FAILURE',
    () => ({ statusCode: 404, headers: {}, trailers: {} }),
  ],
  ['returns an Observable', 'any', 'HANDLER_NOT_STARTED', () => ({ subscribe: work, pipe: work })],
  [
    'returns a query builder',
    'any',
    'HANDLER_NOT_STARTED',
    () => Promise.resolve({ execute: work, compile: work }),
  ],
  ['returns query builders', 'any', 'HANDLER_NOT_STARTED', () => [null, { execute: work, compile: work }]],
  ['returns a function', 'any', 'HANDLER_NOT_STARTED', () => () => work()],
  ['returns a router', 'any', 'HANDLER_NOT_STARTED', () => send],
  [
    'is a generator',
    'any',
    'HANDLER_NOT_STARTED',
    async function* () {
      yield await work();
    },
  ],
  ['returns promises', 'any', 'HANDLER_NOT_AWAITED', () => [undefined, work()]],
  ['does not await a router', 'any', 'HANDLER_NOT_AWAITED', (input, ctx) => void send(input, ctx)],
  ['does not throw', 'any', 'HANDLER_RETRY_AFTER', (_, ctx) => ctx.retryAfter(10)],
  [
    'asks for no delay and does not throw',
    'any',
    'HANDLER_RETRY_AFTER',
    async (_, ctx) => (await work(), ctx.retryAfter(0)),
  ],
  [
    "returns a client's failure",
    'any',
    'HANDLER_ERROR_RESULT',
    () => ({ data: null, error: { code: '503' } }),
  ],

  [
    'tells a batch by length',
    'any',
    null,
    (input) => (input.length === undefined ? [input] : input).map(({ id }) => id),
  ],
  [
    'tells a batch by type',
    'any',
    null,
    async (input) => (await work(), input.type ? input.id : input[0].id),
  ],
  [
    'tells a batch with in',
    'any',
    null,
    (input) => ('type' in input || !('length' in input) ? input.key.length : input[0].key.length),
  ],
  ['logs a field of the batch', 'batch', null, (events) => [events.key, events.at(-1).id]],
  ['counts the batch', 'batch', null, (events) => events.length],
  [
    'clones its input',
    'any',
    null,
    (input) => [input.length, input.type, [structuredClone(input)].flat()[0].key.length],
  ],
  ['prints its input', 'any', null, (input) => [input.length, input.type, /key: '/.exec(inspect(input))[0]]],
  ['freezes its input', 'any', null, (input) => [Object.freeze(input)].flat()[0].key.length],
  [
    'deletes a field',
    'event',
    null,
    (event) => (delete event.headersText, event.id, 'headersText' in event ? new Error('back') : 0),
  ],
  [
    'prints without custom printers',
    'any',
    null,
    (input) => assert.match(inspect(input, { customInspect: false }), /key: '/),
  ],
  [
    'prints a batch that it has emptied',
    'batch',
    null,
    (input) => assert.equal(JSON.stringify(Object.assign(input, { length: 0 })), '[]'),
  ],
  [
    'prints a batch before it probes it',
    'batch',
    null,
    (input) => inspect(input) && (input.type ?? input[0].key),
  ],
  ['looks for toJSON', 'batch', null, (input) => assert.equal(input.toJSON, undefined)],
  ['changes a derived object', 'any', null, changing((input) => Object.create(input), false)],
  [
    'changes a copy of the descriptors',
    'any',
    null,
    changing((input) => Object.create(null, Object.getOwnPropertyDescriptors(input)), false),
  ],
  ['changes its sealed input', 'any', null, changing(Object.seal, true)],
  [
    'cannot change its frozen input',
    'any',
    null,
    (input) => assert.throws(() => changing(Object.freeze)(input), TypeError),
  ],
  ['prints its frozen input', 'any', null, (input) => assert.match(inspect(Object.freeze(input)), /key: '/)],
  [
    'gives its input a prototype',
    'any',
    null,
    (input) => {
      Object.setPrototypeOf(input, { __proto__: Object.getPrototypeOf(input), mine: true });
      assert.ok(Object.values(input) && input.mine);
    },
  ],
  ['reads nothing', 'any', null, work],
  ['returns a 204', 'any', null, () => Promise.resolve(new Response(null, { status: 204 }))],
  [
    'returns a row',
    'any',
    null,
    () => ({ status: 500, statusText: '', statusCode: 500, headers: {}, ok: false, error: {}, message: '' }),
  ],
  ['returns an entity', 'any', null, () => ({ subscribe: work, execute: work, next: work })],
  ['returns a client', 'any', null, () => Object.assign(() => undefined, { raw: work })],
  ['returns settled results', 'any', null, () => Promise.allSettled([Promise.reject(new Error('optional'))])],
  [
    'returns awaited promises',
    'any',
    null,
    async () => {
      const all = [work()];
      await Promise.all(all);
      return all;
    },
  ],
  [
    'returns a strict proxy',
    'any',
    null,
    () => new Proxy({}, { get: (_, name) => (name === 'then' ? undefined : name.no.such) }),
  ],
  ['returns errors in an array', 'any', null, () => [new Error('optional'), response(404)]],
  [
    'returns a status that Axios accepts',
    'any',
    null,
    () => ({ status: 409, statusText: '', config: {}, request: {} }),
  ],
  [
    'serializes what it has probed',
    'batch',
    null,
    (input) => input.type ?? JSON.parse(JSON.stringify(input))[0].key.length,
  ],
  ['sends a batch as a whole', 'batch', null, (input) => [JSON.stringify(input), input.type]],
  [
    'catches the error of a route that has asked for a delay',
    'event',
    null,
    (event, ctx) => limited(event, ctx).catch(work),
  ],
  ['returns false', 'any', null, () => false],
  ['awaits a router', 'any', null, async (input, ctx) => void (await send(input, ctx))],
  [
    'awaits two routers at once',
    'any',
    null,
    (input, ctx) => Promise.all([send(input, ctx), send(input, ctx)]),
  ],
].map(([name, given, code, handle, remark]) => ({ name, given, code, handle, remark }));

export default FORMS[Number(new URL(import.meta.url).searchParams.get('form'))].handle;
