import { relayNats, relayPubsub, relayRabbitmq, relaySns, relaySqs, type BrokerRelay } from 'strandline';
import { testContext, testEvent } from 'strandline/testing';
import { expect, test, vi } from 'vitest';
import { messageOf, type Message } from '../src/relay/shared/message.js';
import { loadPeer } from '../src/relay/shared/peers.js';
import { ReconnectingPublisher, type Connection } from '../src/relay/shared/reconnecting-publisher.js';
import { TestReceiver } from './webhook/test-receiver.js';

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
  [relayPubsub, { topic: 'orders' }, 'must be projects/<project>/topics/<name>'],
  [relayPubsub, { topic: 'projects/p/topics/orders', connection: 'hunter2' }, 'relayPubsub.connection'],
  [relayPubsub, { topic: 'projects/p/topics/orders', client: { key: 'hunter2' } }, 'not an instance'],
  [relayRabbitmq, { url: 'amqp://u:hunter2@h' }, 'relayRabbitmq.exchange'],
  [relayRabbitmq, { url: 'amqp://u:1/hunter2@h', queue: 'q' }, 'relayRabbitmq.url'],
  [relayRabbitmq, { url: 'amqp://h', queue: 'q', copyHeaders: ['BCC'] }, 'relayRabbitmq.copyHeaders'],
  [relayNats, { url: 'nats://h', subject: 'orders.*' }, 'relayNats.subject'],
  [relayNats, { url: 'nats://h', subject: 'orders.${id}' }, 'no placeholder other than'],
  [relayNats, { url: 'nats://h', subject: 'o.${partition}' }, 'only with the option partitions'],
  [relayNats, { url: 'nats://h', subject: 'o.${key}', partitions: 2 }, 'must be a text with ${partition}'],
  [relayNats, { url: 'nats://h', subject: () => 'o', partitions: 2 }, 'must be a text with ${partition}'],
  [relayNats, { url: 'nats://h', subject: 'o.${partition}-${key}', partitions: 2 }, 'must have a dot'],
  [relayNats, { url: 'nats://h', subject: '${type}.${partition}', partitions: 2 }, 'before ${type}'],
  [relayNats, { url: 'nats://h', subject: 'o.${partition}', partitions: 0 }, 'relayNats.partitions'],
  [relayRabbitmq, { url: 'amqp://h', queue: 'q', partitions: 2 }, 'relayRabbitmq.partitions'],
  [
    relayRabbitmq,
    { url: 'amqp://h', exchange: 'e', routingKey: '${key}', partitions: 2 },
    'relayRabbitmq.routingKey',
  ],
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

test('a rebuild warns once that consumers may drop it', async () => {
  const relay = relayWith(({ Entries }) => ({ Successful: Entries }));
  const warn = vi.fn();
  const log = { ...testContext().log, warn };
  await relay(testEvent(), testContext({ log }));
  expect(warn).not.toHaveBeenCalled();
  const replayRun = { id: 'run', rebuilds: 'orders', isRebuild: true } as const;
  await relay([testEvent(), testEvent()], testContext({ log, replay: true, replayRun }));
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.anything(), expect.stringContaining('drops it'));
});

test('a rebuild marks only repeated and overtaken events, and fits wherever a replay does', async () => {
  const sent = async (
    id: string,
    replay: boolean,
    own: object = {},
    run: object = {},
  ): Promise<Record<string, unknown>> => {
    const entries: object[] = [];
    const respond = ({ Entries }: Request): object => {
      entries.push(...Entries.map((entry) => ({ ...entry, ...entry.MessageAttributes })));
      return { Successful: Entries };
    };
    const replayRun = { id, rebuilds: 'orders', isRebuild: true, ...run } as const;
    await relayWith(respond, { headers: () => own })(event, testContext({ replay, replayRun }));
    return { ...entries[0] };
  };
  const event = testEvent({ type: 'placed', payload: {} });
  expect(await sent('r1', true)).toMatchObject({
    replay: { StringValue: 'r1' },
    rebuild: { StringValue: 'r1' },
  });
  expect(await sent('r1', true, { replay: null })).not.toHaveProperty('rebuild');
  const full = await sent('r1', true, { a: '1', b: '2', c: '3', d: '4', e: '5' });
  expect([full['replay'], full['rebuild']]).toMatchObject([{ StringValue: 'rebuild:r1' }, undefined]);

  const overtaken = await sent(
    'r1',
    false,
    { a: '1', b: '2', c: '3', d: '4', e: '5' },
    { isOvertaken: true },
  );
  expect([overtaken['replay'], overtaken['rebuild']]).toMatchObject([
    undefined,
    { StringValue: 'parked:r1' },
  ]);
  expect(await sent('r1', false, { replay: null }, { isOvertaken: true })).not.toHaveProperty('rebuild');

  const [pending, retried, restarted] = [
    await sent('r1', false),
    await sent('r1', false),
    await sent('r2', false),
  ];
  expect(pending).not.toHaveProperty('rebuild');
  expect(retried).toEqual(pending);
  expect(restarted['MessageDeduplicationId']).not.toBe(pending['MessageDeduplicationId']);
});

test('equal rows of two environments have different deduplication ids, and those of an older one keep theirs', () => {
  const event = testEvent({ id: '1' });
  const idOf = (key: string): string =>
    messageOf(event, testContext({ idempotencyKeyOf: () => key }), { copyHeaders: [] } as never, /%/g).id;
  const [eu, us] = ['shop/5d41402a9f3b/public.outbox/1', 'shop/0a1b2c3d4e5f/public.outbox/1'];
  expect(new Set([eu, us, 'shop/public.outbox/1'].map(idOf)).size).toBe(3);
  expect(idOf('shop/public.outbox/1')).toBe(idOf('shop/5d41402a9f3b/1'));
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

test.each([
  ['ThrottlingException', 503, 'throttles'],
  ['KMS.ThrottlingException', 400, 'throttles'],
  ['OverLimit', 403, 'is full'],
  ['ServiceUnavailable', 503, 'is unavailable'],
])('the request error %s is an outage', async (name, httpStatusCode, cause) => {
  const relay = relayWith(() =>
    Promise.reject(Object.assign(new Error(), { name, $metadata: { httpStatusCode } })),
  );
  const error: unknown = await relay(testEvent(), testContext()).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ isKnownOutage: true });
  expect(String(error)).toContain(cause);
});

test.each([
  ['InternalError', false],
  ['Throttled', true],
  ['OverLimit', true],
])('the entry error %s is an outage', async (Code, SenderFault) => {
  const relay = relayWith(() => ({ Failed: [{ Id: '0', Code, SenderFault }] }));
  await expect(relay(testEvent(), testContext())).rejects.toMatchObject({ isKnownOutage: true });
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

test('a broker that rejects a message gets a new connection, once no message is unanswered', async () => {
  const answers: ((error?: Error) => void)[] = [];
  const connections: Connection[] = [];
  const publisher = new ReconnectingPublisher('broker', 60_000, () => {
    const connection = {
      isOpen: true,
      send: () =>
        new Promise<void>((resolve, reject) =>
          answers.push((error) => {
            if (error) reject(error);
            else resolve();
          }),
        ),
      close: () => void (connection.isOpen = false),
    };
    connections.push(connection);
    return Promise.resolve(connection);
  });
  const publish = (): Promise<void> => publisher.publish({} as Message, testContext());
  const [rejected, slow] = [publish(), publish()];
  await expect.poll(() => answers.length).toBe(2);
  answers[0]?.(new Error('no queue'));
  await expect(rejected).rejects.toThrow('no queue');
  const beside = publish();
  for (const answer of answers.slice(1)) answer();
  await Promise.all([slow, beside]);
  expect(connections).toMatchObject([{ isOpen: true }]);
  const next = publish();
  await expect.poll(() => answers.length).toBe(4);
  answers[3]?.();
  await next;
  expect(connections).toMatchObject([{ isOpen: false }, { isOpen: true }]);
});

test('SQS gets a new connection after a failure', async () => {
  await using receiver = await TestReceiver.listen();
  receiver.react = (_, response) => response.writeHead(503).end('{}');
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const endpoint = receiver.url('');
  const relay = relaySqs({
    queueUrl: `${endpoint}/0/orders.fifo`,
    endpoint,
    region: 'eu-west-1',
    credentials,
  });
  for (const _ of [1, 2]) await expect(relay(testEvent(), testContext())).rejects.toThrow('HTTP 503');
  await relay.close();
  expect(receiver.received.map(({ connection }) => connection)).toEqual([0, 1]);
});
