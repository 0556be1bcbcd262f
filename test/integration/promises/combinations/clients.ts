// Broker clients that store each message that they accept, without deduplication.
import { EventEmitter } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { AwsClient, NatsClient, PubsubClient, RabbitmqClient } from 'strandline';
import type { Journal, Step } from './journal.js';

interface Script {
  readonly way: string;
  readonly journal: Journal;
}

/** A broker that is too slow rejects the message after `handlerTimeout`. */
async function accepts({ way, journal }: Script, body: unknown): Promise<boolean> {
  const step = JSON.parse(String(body)) as Step;
  if (!journal.fails(step)) {
    journal.apply(step);
    return true;
  }
  if (way === 'timeout') for (const hasTimedOut = journal.hang(); !hasTimedOut();) await delay(1);
  return false;
}

function unused(): never {
  throw new Error('The relay has called a method that sends no message.');
}

/** Each entry of a request has its own result. */
async function awsBatch(script: Script, bodies: readonly string[]): Promise<object> {
  const results = await Promise.all(bodies.map((body) => accepts(script, body)));
  const entries = (wanted: boolean): object[] =>
    results.flatMap((result, index) =>
      result === wanted ? [{ Id: String(index), SenderFault: script.way === 'invalid entry' }] : [],
    );
  return { Successful: entries(true), Failed: entries(false) };
}

export function sqsClient(script: Script): AwsClient {
  const sendMessageBatch = (input: { Entries: { MessageBody: string }[] }): Promise<object> =>
    awsBatch(
      script,
      input.Entries.map(({ MessageBody }) => MessageBody),
    );
  const client = { send: unused, listQueues: unused, sendMessageBatch };
  return client;
}

export function snsClient(script: Script): AwsClient {
  const publishBatch = (input: { PublishBatchRequestEntries: { Message: string }[] }): Promise<object> =>
    awsBatch(
      script,
      input.PublishBatchRequestEntries.map(({ Message }) => Message),
    );
  const client = { send: unused, listTopics: unused, publishBatch };
  return client;
}

export function rabbitmqClient(script: Script): RabbitmqClient {
  const publish = (
    ...[, , body, , confirm]: [string, string, Buffer, object, (error: unknown) => void]
  ): void =>
    void accepts(script, body).then((isAccepted) => {
      confirm(isAccepted ? null : new Error('message nacked'));
    });
  const connection = (): object =>
    Object.assign(new EventEmitter(), {
      createConfirmChannel: () => Promise.resolve(Object.assign(new EventEmitter(), { publish })),
      close: () => Promise.resolve(),
    });
  return { connect: () => Promise.resolve(connection()) };
}

export function pubsubClient(script: Script): PubsubClient {
  class PublisherClient {
    initialize = (): Promise<void> => Promise.resolve();
    close = this.initialize;
    async publish({ messages }: { messages: { data: Buffer }[] }): Promise<object[]> {
      if (await accepts(script, messages[0]?.data)) return [{ messageIds: ['1'] }];
      const [code, message] =
        script.way === 'too large' ? [3, 'Request payload size exceeds the limit'] : [8, 'Quota'];
      throw Object.assign(new Error(message), { code });
    }
  }
  return {
    PubSub: class {
      options = {};
    },
    v1: { PublisherClient },
  };
}

export function natsClient(script: Script): NatsClient {
  const publish = async (_subject: string, body: string | Buffer): Promise<object> => {
    if (await accepts(script, body)) return { seq: 1 };
    const code = script.way === 'too large' ? 10_054 : 10_077;
    throw Object.assign(new Error('maximum exceeded'), { name: 'JetStreamApiError', code });
  };
  return {
    connect: () => Promise.resolve({ isClosed: () => false, close: () => Promise.resolve() }),
    // It has the one method that the relay needs, `append`.
    headers: () => new URLSearchParams(),
    jetstream: () => ({ publish }),
  };
}
