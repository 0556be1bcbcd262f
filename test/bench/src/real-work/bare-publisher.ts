import { hash } from 'node:crypto';
import { PAYLOAD_END, PAYLOAD_START } from '../databases/payload.js';
import { ReadingRecord } from '../readers/reading-record.js';
import type { ReaderSettings, Reading } from '../readers/reading.js';
import type { BrokerLane } from './lane.js';

export interface BarePublisherSettings extends ReaderSettings {
  readonly lane: BrokerLane;
}

interface Message {
  readonly key: string;
  readonly ordinal: number;
  readonly id: string;
  readonly body: string;
  readonly headers: Record<string, string>;
}

type Request = readonly [Message, ...Message[]];

interface Client {
  /** Requests in flight, and messages in each: the same as the relay's. */
  readonly shape: readonly [requests: number, messages: number];
  /** Resolves when all are acknowledged. */
  send(messages: Request): Promise<unknown>;
}

type Options = Readonly<Record<'url' | 'exchange' | 'subject' | 'queueUrl' | 'topic' | 'endpoint', string>>;

/** Publishes the relay's messages with the broker's client alone. They are built before the clock starts, and no log is read. */
export async function publishBare(settings: BarePublisherSettings): Promise<Reading> {
  const { rows, keys, lane, reader } = settings;
  const client = await CLIENTS[lane.factory](lane.options as Options);
  const [requests, size] = client.shape;
  // Each worker has its own keys, and enough of them to fill a request.
  const shares = Array.from(
    { length: Math.max(1, Math.min(requests, Math.floor(keys / size))) },
    (): Message[] => [],
  );
  for (let row = 0; row < rows; row += 1) {
    const [id, key, ordinal] = [String(row + 1), String(row % keys), Math.floor(row / keys) + 1];
    const idempotencyKey = `${reader}/public.outbox/${id}`;
    const headers = { id, key, idempotencyKey, table: 'public.outbox', position: id.padStart(25, '0') };
    const body = PAYLOAD_START + String(ordinal) + PAYLOAD_END;
    shares[(row % keys) % shares.length]?.push({
      key,
      ordinal,
      id: hash('sha256', idempotencyKey),
      body,
      headers,
    });
  }
  const record = new ReadingRecord(settings);
  record.start();
  await Promise.all(
    shares.map(async (share) => {
      for (let from = 0; from < share.length; from += size) {
        const messages = share.slice(from, from + size);
        await client.send(messages as [Message]);
        for (const { key, ordinal } of messages) record.see(Number(key), ordinal);
      }
    }),
  );
  return record.reading();
}

function awsFields({ key, id, headers }: Message, index: number): { Id: string } & Record<string, unknown> {
  const attributes = Object.entries(headers).map(
    ([name, StringValue]) => [name, { DataType: 'String', StringValue }] as const,
  );
  return {
    Id: String(index),
    MessageGroupId: key,
    MessageDeduplicationId: id,
    MessageAttributes: Object.fromEntries(attributes),
  };
}

const CLIENTS: Readonly<Record<BrokerLane['factory'], (options: Options) => Promise<Client>>> = {
  async relaySqs({ queueUrl: QueueUrl, ...login }) {
    const sqs = new (await import('@aws-sdk/client-sqs')).SQS({
      ...login,
      endpoint: new URL(QueueUrl).origin,
    });
    return {
      shape: [50, 10],
      send: (messages) =>
        sqs.sendMessageBatch({
          QueueUrl,
          Entries: messages.map((one, index) => ({ ...awsFields(one, index), MessageBody: one.body })),
        }),
    };
  },
  async relayRabbitmq({ url, exchange }) {
    const channel = await (
      await (await import('amqplib')).connect(url, { noDelay: true })
    ).createConfirmChannel();
    return {
      shape: [1_000, 1],
      send: (messages) =>
        new Promise((resolve, reject) => {
          const { key, id, body, headers } = messages[0];
          const properties = {
            mandatory: true,
            persistent: true,
            messageId: id,
            contentType: 'application/json',
            headers,
          };
          channel.publish(exchange, key, Buffer.from(body), properties, (error: Error | null) => {
            if (error === null) resolve(null);
            else reject(error);
          });
        }),
    };
  },
  async relayPubsub({ topic: name, endpoint }) {
    // oxlint-disable-next-line typescript/no-deprecated -- only the option keyFilename is deprecated
    const pubsub = new (await import('@google-cloud/pubsub')).PubSub({
      projectId: 'test',
      apiEndpoint: endpoint,
    });
    // With one message of a key in flight, waiting for a batch would only slow it down.
    const topic = pubsub.topic(name, {
      messageOrdering: true,
      batching: { maxMessages: 1, maxMilliseconds: 0 },
    });
    await topic.exists();
    return {
      shape: [100, 1],
      send: ([{ key, body, headers }]) =>
        topic.publishMessage({ orderingKey: key, data: Buffer.from(body), attributes: headers }),
    };
  },
  async relayNats({ url, subject }) {
    const nats = await import('@nats-io/transport-node');
    const { host, username, password } = new URL(url);
    const connection = await nats.connect({
      servers: host,
      user: username,
      pass: password,
      noAsyncTraces: true,
    });
    const stream = (await import('@nats-io/jetstream')).jetstream(connection);
    return {
      shape: [1_000, 1],
      send(messages) {
        const { key, id, body, headers: fields } = messages[0];
        const headers = nats.headers();
        for (const [name, value] of Object.entries(fields)) headers.append(name, value);
        return stream.publish(subject.replace('${key}', key), body, { msgID: id, headers });
      },
    };
  },
};
