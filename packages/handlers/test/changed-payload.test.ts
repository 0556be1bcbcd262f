import {
  PermanentError,
  relayKafka,
  relaySqs,
  route,
  stringifyJson,
  webhook,
  webhookBatch,
  type HandlerContext,
  type OutboxEvent,
} from 'strandline';
import { runPipeline, testContext, testEvent, type TestEventOptions } from 'strandline/testing';
import { copyEvent } from '@strandline/core';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { ScriptedBroker } from '../../kafka/test/relay/scripted-broker.js';
import { TestReceiver } from './webhook/test-receiver.js';

type Send = (event: OutboxEvent, ctx: HandlerContext) => Promise<void>;
type Wrap = (send: Send) => Send;
type Destination = readonly [send: Send, sent: () => readonly string[]];

const STORED =
  '{"name": "Ann", "at": "2026-01-01T00:00:00Z", "tags": [{"hash": "hunter2"}], "n": 9007199254740993}';
const REFUSED = ['EVENT_PAYLOAD_CHANGED'];

async function http(isBatch: boolean): Promise<Destination> {
  const receiver = await TestReceiver.listen();
  onTestFinished(() => receiver[Symbol.asyncDispose]());
  const options = { url: receiver.url(), secret: null };
  const batch = webhookBatch(options);
  return [
    isBatch ? (event, ctx) => batch([event], ctx) : webhook(options),
    () => receiver.received.map(({ body }) => /"data":(.*)\}/.exec(body)?.[1] ?? ''),
  ];
}

async function kafka(isBatch: boolean): Promise<Destination> {
  const broker = await ScriptedBroker.start();
  const relay = relayKafka({ brokers: broker.address, topic: broker.topic });
  onTestFinished(() => relay.close().then(() => broker[Symbol.asyncDispose]()));
  return [isBatch ? (event, ctx) => relay([event], ctx) : relay, () => broker.log.names];
}

/** The relays other than Kafka's share the code that makes a message. */
function sqs(): Destination {
  const bodies: string[] = [];
  const sendMessageBatch = ({ Entries }: { Entries: { Id: string; MessageBody: string }[] }): object => {
    bodies.push(...Entries.map(({ MessageBody }) => MessageBody));
    return { Successful: Entries };
  };
  const client = { send: () => undefined, listQueues: () => undefined, sendMessageBatch };
  return [relaySqs({ client, queueUrl: 'http://127.0.0.1:1/0/orders.fifo' }), () => bodies];
}

/** Delivers an event, and returns the code of its failure, if any. */
async function failuresOf(handle: Send, options: TestEventOptions = {}): Promise<unknown[]> {
  const event = { type: 'T', payloadText: STORED, ...options };
  const { failed } = await runPipeline({ handle, onMistake: 'warn' }, [event]);
  return failed.map(({ error }) => {
    expect(error).toBeInstanceOf(PermanentError);
    expect(String(error)).toContain('z.looseObject');
    expect(String(error)).not.toMatch(/hunter2|Ann/);
    return (error as { code?: unknown }).code;
  });
}

function routed(schema: z.ZodType): Wrap {
  return (handle) => route({ T: { schema, handle } }, { unknown: 'fail' });
}

function wrapped(change: (payload: { name: string; tags: { hash?: string }[] }) => unknown): Wrap {
  return (send) => (event, ctx) => {
    change(event.payload as never);
    return send(event, ctx);
  };
}

const stripped = routed(z.object({ name: z.string() }));
const read = wrapped(({ name }) => name);
const removed = wrapped(({ tags }) => delete tags[0]?.hash);
const masked = wrapped((payload) => (payload.name = '*'));
/** As a batch inbox does before its effect. */
const copied: Wrap = (send) => (event, ctx) => send(copyEvent(event), ctx);

function assigned(textOf: (event: OutboxEvent) => string): Wrap {
  return (send) => (event, ctx) =>
    send(Object.assign(event, { payloadText: textOf(event), payloadFormat: 'json' }), ctx);
}

function replaced(payload: unknown): Wrap {
  return (send) => routed(z.any())((event, ctx) => send({ ...event, payload }, ctx));
}

function chain(...wraps: Wrap[]): Wrap {
  return (send) => wraps.reduceRight((inner, wrap) => wrap(inner), send);
}

const asInGuide = assigned(({ payload }) => stringifyJson(payload));
const reshaped = assigned(({ payload }) => stringifyJson({ user: payload }));
const TEXT = { payloadFormat: 'text' } as const;
const BYTES = { payloadFormat: 'bytes', payloadText: '0x00ff' } as const;

describe.each<[string, () => Destination | Promise<Destination>]>([
  ['webhook', () => http(false)],
  ['webhookBatch', () => http(true)],
  ['relayKafka', () => kafka(false)],
  ['relayKafka with a batch', () => kafka(true)],
  ['relaySqs', sqs],
])('%s', (_, open) => {
  test.each([
    ['a schema', stripped],
    ['a wrapper', removed],
  ])('sends nothing if %s has removed a field', async (_who, wrap) => {
    const [send, sent] = await open();
    expect(await failuresOf(wrap(send))).toEqual(REFUSED);
    expect(sent()).toEqual([]);
  });

  test("sends the schema's result in the guide's way", async () => {
    const [send, sent] = await open();
    const handle = chain(routed(z.object({ n: z.bigint() })), asInGuide)(send);
    expect(await failuresOf(Object.assign(handle, send))).toEqual([]);
    expect(sent()).toEqual(['{"n":9007199254740993}']);
  });
});

test.each<[string, Wrap, TestEventOptions?]>([
  ['a masked value', masked],
  ['a value that was unset', wrapped((payload) => Object.assign(payload, { name: undefined }))],
  [
    'a value that was hidden',
    wrapped((payload) => Object.defineProperty(payload, 'name', { enumerable: false })),
  ],
  ['a shortened list', wrapped(({ tags }) => tags.pop())],
  ['a rounded integer', routed(z.looseObject({ n: z.coerce.number() }))],
  ['a removed __proto__', replaced({}), { payloadText: '{"__proto__": {}}' }],
  ['a copy with another payload', replaced({})],
  ['a copy with bytes', replaced(Buffer.from('{}'))],
  ['an assigned payload', (send) => (event, ctx) => send(Object.assign(event, { payload: {} }), ctx)],
  ['bytes that a schema has decoded', routed(z.any().transform(() => ({}))), BYTES],
  ['a copy without its bytes', replaced(null), BYTES],
  ['an unread copy of a changed event', chain(removed, copied)],
  ['a change after the text was assigned', chain(asInGuide, removed)],
  [
    'a change of a payload that was read from an assigned text',
    chain(
      assigned(() => STORED.trim()),
      masked,
    ),
  ],
  [
    'the stored text inside another',
    chain(
      removed,
      assigned(() => `{"user": ${STORED}}`),
    ),
  ],
  [
    'the stored text as a string',
    chain(
      stripped,
      assigned(({ payloadText }) => stringifyJson({ raw: payloadText })),
    ),
  ],
  ['another shape that was assigned before the change', chain(reshaped, masked)],
  ['a changed text payload', routed(z.string().toUpperCase()), TEXT],
  [
    'a field that a schema has stripped from a text payload',
    chain(routed(z.string().transform((text): unknown => JSON.parse(text))), stripped),
    TEXT,
  ],
])('refuses %s', async (_, wrap, options) => {
  const [send, sent] = sqs();
  expect(await failuresOf(wrap(send), options)).toEqual(REFUSED);
  expect(sent()).toEqual([]);
});

test.each<[string, Wrap, TestEventOptions?]>([
  ['a payload that was only read', read],
  ['a default', routed(z.looseObject({ unit: z.string().default('EUR') }))],
  ['another order, and a date', routed(z.looseObject({ n: z.coerce.bigint(), at: z.coerce.date() }))],
  [
    'coerced values',
    routed(z.tuple([z.coerce.number(), z.coerce.string(), z.coerce.bigint()])),
    { payloadText: '["12.50", 7, 8]' },
  ],
  ['an unset property', wrapped((payload) => Object.assign(payload, { coupon: undefined }))],
  ['a deep payload', routed(z.any()), { payloadText: '['.repeat(20_000) + ']'.repeat(20_000) }],
  ['text', routed(z.string()), TEXT],
  ['bytes', routed(z.any()), BYTES],
  ['NULL', routed(z.null()), { payloadText: null }],
])('sends the stored text after %s', async (_, wrap, options) => {
  const [send, sent] = sqs();
  expect(await failuresOf(wrap(send), options)).toEqual([]);
  expect(sent()).toHaveLength(1);
});

test.each<[string, Wrap, TestEventOptions?]>([
  [
    'values that JSON changes',
    chain(replaced([new Date(0), NaN, undefined, new Map(), Buffer.from('a')]), asInGuide),
  ],
  ['another shape', reshaped],
  ['another shape, in a route', chain(routed(z.looseObject({})), reshaped)],
  ['another shape, without a stripped field', chain(stripped, reshaped)],
  ['another shape, without a masked value', chain(masked, reshaped)],
  ['another shape, in a copy', chain(reshaped, copied)],
  ['a text payload as JSON', chain(routed(z.string()), reshaped), TEXT],
  ['bytes as JSON', reshaped, BYTES],
])('sends a text that was assigned for %s', async (_, wrap, options) => {
  const [send, sent] = sqs();
  expect(await failuresOf(wrap(send), options)).toEqual([]);
  expect(sent()).toEqual([expect.stringMatching(/^\{"user":|^\["1970/)]);
});

test.each(['fail', 'warn'] as const)(
  'an event without its payload is not sent, with %s',
  async (onMistake) => {
    const [send, sent] = sqs();
    const handle = stripped((event, ctx) => {
      Reflect.deleteProperty(event, 'payload');
      return send(event, ctx);
    });
    const { failed } = await runPipeline({ handle, onMistake }, [{ type: 'T', payloadText: STORED }]);
    expect(failed).toMatchObject([{ error: { code: 'HANDLER_ARGUMENTS' } }]);
    expect(sent()).toEqual([]);
  },
);

test.each(['webhookBatch', 'relayKafka'])('%s sends the other keys of a batch', async (name) => {
  const receiver = await TestReceiver.listen();
  onTestFinished(() => receiver[Symbol.asyncDispose]());
  await using broker = await ScriptedBroker.start();
  const send =
    name === 'relayKafka'
      ? relayKafka({ brokers: broker.address, topic: broker.topic })
      : webhookBatch({ url: receiver.url(), secret: null });
  const events = ['a', 'a', 'a', 'b'].map((key, n) => testEvent({ key, payload: { n } }));
  Reflect.deleteProperty(events[1]?.payload as object, 'n');
  const ctx = testContext({ acrossKeys: true });
  await send(events, ctx);
  await send.close();
  expect(ctx.failures).toMatchObject([{ event: events[1], error: { code: REFUSED[0] } }]);
  const sent = [...broker.log.names, ...receiver.received.map(({ body }) => body)].join();
  expect(sent.match(/"n":\d/g)?.sort()).toEqual(['"n":0', '"n":3']);
});

test('a payload that nobody has read is not parsed', async () => {
  using parse = vi.spyOn(JSON, 'parse');
  const { handled } = await runPipeline({ handle: sqs()[0] }, [{ payloadText: STORED }]);
  expect(parse).not.toHaveBeenCalledWith(STORED);
  expect(handled).toHaveLength(1);
});
