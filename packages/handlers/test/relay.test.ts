import { relayNats, relayRabbitmq, relaySns, relaySqs, type BrokerRelay } from 'strandline';
import { testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { loadPeer } from '../src/relay/shared/peers.js';

const queueUrl = 'http://127.0.0.1:1/0/orders.fifo';

interface Request {
  readonly Entries: readonly {
    readonly Id: string;
    readonly MessageBody: string;
    readonly MessageAttributes: object;
  }[];
}

/** A relay whose client answers with `respond`, for responses that the emulator never gives. */
function relayWith(
  respond: (request: Request) => object | Promise<object>,
  options: object = {},
): BrokerRelay {
  const client = { send: () => undefined, listQueues: () => undefined, sendMessageBatch: respond };
  return relaySqs({ client, queueUrl, ...options });
}

test.each([
  [relaySqs, { queueUrl: 'orders.fifo' }, 'relaySqs.queueUrl'],
  [relaySqs, { queueUrl, credentials: 'hunter2' }, 'relaySqs.credentials'],
  [relaySns, { topicArn: 'orders.fifo' }, 'relaySns.topicArn'],
  [relayRabbitmq, { url: 'amqp://u:hunter2@h' }, 'relayRabbitmq.exchange'],
  [relayRabbitmq, { url: 'amqp://u:1/hunter2@h', queue: 'q' }, 'relayRabbitmq.url'],
  [relayRabbitmq, { url: 'amqp://h', queue: 'q', copyHeaders: ['BCC'] }, 'relayRabbitmq.copyHeaders'],
  [relayNats, { url: 'nats://h', subject: 'orders.*' }, 'relayNats.subject'],
  [relayNats, { url: 'nats://h', subject: 'orders.${id}' }, 'no placeholder other than'],
])('invalid options are named, without secrets: %#', (factory, options, text) => {
  expect(() => factory(options as never)).toThrow(text);
  expect(() => factory(options as never)).not.toThrow('hunter2');
});

test('a missing client library is named with the command that installs it', () => {
  expect(() => loadPeer('relayRabbitmq', './not-installed')).toThrow('Run npm install amqplib@2');
});

test.each([
  [{ Failed: [{ Id: '0', Code: 'InternalError', SenderFault: false }] }, 'BrokerError', 'BROKER_REJECTED'],
  [
    { Failed: [{ Id: '0', Code: 'InvalidMessageContents', SenderFault: true }] },
    'PermanentError',
    'BROKER_REJECTED',
  ],
  [
    { Failed: [{ Id: '0', Code: 'KMS.AccessDeniedException', SenderFault: true }] },
    'BrokerError',
    'BROKER_PRIVILEGE',
  ],
  [{ Successful: [] }, 'BrokerError', 'BROKER_UNAVAILABLE'],
])('the response %j does not settle the event', async (response, name, code) => {
  await expect(relayWith(() => response)(testEvent(), testContext())).rejects.toMatchObject({ name, code });
});

test('throttling slows the pipeline down', async () => {
  const throttled = Object.assign(new Error(), {
    name: 'RequestThrottled',
    $metadata: { httpStatusCode: 400 },
  });
  const ctx = testContext();
  await expect(relayWith(() => Promise.reject(throttled))(testEvent(), ctx)).rejects.toThrow('throttles');
  expect(ctx.retries).toMatchObject([{ rateLimited: 'pipeline' }]);
});

test('a request has at most ten entries, and one for each key', async () => {
  const requests: string[][] = [];
  const relay = relayWith(({ Entries }) => {
    requests.push(Entries.map(({ MessageBody }) => MessageBody));
    return { Successful: Entries };
  });
  const events = Array.from({ length: 24 }, (_, index) =>
    testEvent({ key: String(index >> 1), payload: index >> 1 }),
  );
  await relay(events, testContext());
  expect(requests.map((bodies) => new Set(bodies).size)).toEqual([10, 2, 10, 2]);
  expect(requests.flat()).toHaveLength(24);
});

test('an aborted batch sends nothing more, and defers the rest', async () => {
  const controller = new AbortController();
  const relay = relayWith(({ Entries }) => {
    controller.abort();
    return { Successful: Entries };
  });
  const events = [testEvent(), testEvent(), testEvent()];
  const ctx = testContext({ signal: controller.signal });
  await relay(events, ctx);
  expect(ctx.failures).toMatchObject([{ event: { id: events[1]?.id }, error: { name: 'DeferError' } }]);
});
