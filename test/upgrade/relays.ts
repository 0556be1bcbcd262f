// The generator runs these with a release, and the tests with the working tree.
import { Reader, readRecordsBatch } from '@platformatic/kafka';
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { HandlerContext, OutboxEvent, RelayKafkaOptions } from 'strandline';
import type * as Testing from 'strandline/testing';
import { ScriptedBroker } from '../../packages/kafka/test/relay/scripted-broker.js';
import type { Library } from './database.js';
import { PIPELINE } from './fixtures.js';

type Relay = ((event: OutboxEvent, ctx: HandlerContext) => Promise<void>) & { close(): Promise<void> };
type Send = (relay: Relay) => Promise<void>;

/** Creates a relay whose client records what it is given, has `send` use it, and returns the record. */
type Capture = (library: Library, send: Send) => Promise<unknown[]>;

const RUN = '6f1c2a52-0000-4000-8000-000000000000';
const copyHeaders = ['tenant', 'big'];
/** Headers of a webhook's request that do not follow from its event. */
const VARYING = new Set(['host', 'connection', 'webhook-timestamp']);
/** Each request has one entry. */
const ACCEPTED = { Successful: [{ Id: '0' }] };

function unused(): never {
  throw new Error('The relay has called a method that sends no message.');
}

const sqs: Capture = async (library, send) => {
  const sent: unknown[] = [];
  const sendMessageBatch = (input: unknown): object => (sent.push(input), ACCEPTED);
  const client = { send: unused, listQueues: unused, sendMessageBatch };
  await send(
    library.relaySqs({ queueUrl: 'http://localhost/123456789012/orders.fifo', client, copyHeaders }),
  );
  return sent;
};

const sns: Capture = async (library, send) => {
  const sent: unknown[] = [];
  const publishBatch = (input: unknown): object => (sent.push(input), ACCEPTED);
  const client = { send: unused, listTopics: unused, publishBatch };
  await send(library.relaySns({ topicArn: 'arn:aws:sns:eu-west-1:123456789012:orders.fifo', client }));
  return sent;
};

const rabbitmq: Capture = async (library, send) => {
  const sent: unknown[] = [];
  const channel = Object.assign(new EventEmitter(), {
    publish(
      exchange: string,
      routingKey: string,
      body: Buffer,
      properties: object,
      confirm: (error: null) => void,
    ) {
      sent.push({ exchange, routingKey, body: textOf(body), properties });
      confirm(null);
    },
  });
  const connection = Object.assign(new EventEmitter(), {
    createConfirmChannel: () => Promise.resolve(channel),
    close: () => Promise.resolve(),
  });
  const client = { connect: () => Promise.resolve(connection) };
  await send(library.relayRabbitmq({ url: 'amqp://localhost', exchange: 'orders', client, copyHeaders }));
  return sent;
};

const nats: Capture = async (library, send) => {
  const sent: unknown[] = [];
  const publish = (
    subject: string,
    body: string | Buffer,
    { msgID, headers }: { msgID: string; headers: URLSearchParams },
  ): Promise<object> =>
    Promise.resolve({
      seq: sent.push({
        subject,
        body: textOf(Buffer.from(body)),
        msgID,
        headers: Object.fromEntries(headers),
      }),
    });
  const client = {
    connect: () => Promise.resolve({ isClosed: () => false, close: () => Promise.resolve() }),
    // It has the one method that the relay needs, `append`.
    headers: () => new URLSearchParams(),
    jetstream: () => ({ publish }),
  };
  await send(library.relayNats({ url: 'nats://localhost', subject: 'orders.${key}', client, copyHeaders }));
  return sent;
};

const pubsub: Capture = async (library, send) => {
  const sent: unknown[] = [];
  class PublisherClient {
    initialize = (): Promise<void> => Promise.resolve();
    close = (): Promise<void> => Promise.resolve();
    publish({ topic, messages }: { topic: string; messages: { data: Buffer }[] }): Promise<object[]> {
      const messageIds = messages.map((one) => sent.push({ topic, ...one, data: textOf(one.data) }));
      return Promise.resolve([{ messageIds }]);
    }
  }
  class PubSub {
    readonly options = {};
  }
  const client = { PubSub, v1: { PublisherClient } };
  await send(library.relayPubsub({ topic: 'projects/shop/topics/orders', client, copyHeaders }));
  return sent;
};

/** This relay takes no client, so its records are read from the wire. */
function kafka(options: Partial<RelayKafkaOptions>): Capture {
  return async (library, send) => {
    const sent: unknown[] = [];
    await using broker = await ScriptedBroker.start();
    broker.produce = (batch) => {
      const { records, firstTimestamp } = readRecordsBatch(Reader.from(batch));
      for (const { key, value, headers, timestampDelta } of records)
        sent.push({
          key: textOf(key),
          value: textOf(value),
          headers: headers.map((header) => header.map(textOf)),
          timestamp: Number(firstTimestamp + timestampDelta),
        });
      return null;
    };
    await send(library.relayKafka({ brokers: broker.address, topic: broker.topic, ...options }));
    return sent;
  };
}

/** Nor does a webhook, so its requests are read by a receiver. */
function webhook(create: (library: Library, options: { url: string; secret: null }) => Relay): Capture {
  return async (library, send) => {
    const sent: unknown[] = [];
    await using receiver = createServer((request, response) => {
      const headers = Object.fromEntries(
        Object.entries(request.headers).filter(([name]) => !VARYING.has(name)),
      );
      void buffer(request).then((body) => {
        sent.push({ headers, body: textOf(body) });
        response.end();
      });
    });
    await once(receiver.listen(0, '127.0.0.1'), 'listening');
    const { port } = receiver.address() as AddressInfo;
    await send(create(library, { url: `http://127.0.0.1:${String(port)}`, secret: null }));
    return sent;
  };
}

export const RELAYS: Readonly<Record<string, Capture>> = {
  sqs,
  sns,
  rabbitmq,
  nats,
  pubsub,
  kafka: kafka({}),
  'kafka with JSON converters': kafka({
    keyConverter: 'json',
    valueConverter: 'json',
    tombstoneOnEmptyPayload: true,
  }),
  webhook: webhook((library, options) => library.webhook(options)),
  'a webhook for payloads': webhook((library, options) => library.webhook({ ...options, body: 'payload' })),
  'a webhook for batches': webhook((library, options) => {
    const batch = library.webhookBatch(options);
    const send = (event: OutboxEvent, ctx: HandlerContext): Promise<void> => batch([event], ctx);
    return Object.assign(send, { close: () => batch.close() });
  }),
};

/** Sends the events one at a time: all of them live, and then the first in a replay. */
export function sending(events: readonly OutboxEvent[], { testContext }: typeof Testing): Send {
  const replay: Partial<HandlerContext> = {
    pipeline: `${PIPELINE}-replay`,
    replay: true,
    replayRun: { id: RUN, rebuilds: null },
  };
  return async (relay) => {
    try {
      for (const event of events) await relay(event, testContext({ event, pipeline: PIPELINE }));
      for (const event of events.slice(0, 1)) await relay(event, testContext({ event, ...replay }));
    } finally {
      await relay.close();
    }
  };
}

/** Sends the first event as a rebuild does: as one that was handled, as a pending one, and as a parked one that others have overtaken. */
export function rebuilding(events: readonly OutboxEvent[], { testContext }: typeof Testing): Send {
  const run = { id: RUN, rebuilds: PIPELINE, isRebuild: true } as const;
  const contexts: Partial<HandlerContext>[] = [
    { pipeline: `${PIPELINE}-replay`, replay: true, replayRun: run },
    { pipeline: PIPELINE, replayRun: run },
    { pipeline: PIPELINE, replayRun: { ...run, isOvertaken: true } },
  ];
  return async (relay) => {
    try {
      for (const event of events.slice(0, 1))
        for (const ctx of contexts) await relay(event, testContext({ event, ...ctx }));
    } finally {
      await relay.close();
    }
  };
}

/** Readable where the bytes are UTF-8, and exact in either case. */
function textOf(bytes: Buffer | null): string | { readonly hex: string } | null {
  if (bytes === null) return null;
  const text = bytes.toString();
  return Buffer.from(text).equals(bytes) ? text : { hex: bytes.toString('hex') };
}
