import { hash } from 'node:crypto';
import { startRabbitmq } from '@strandline/servers';
import { uniqueName } from '@strandline/test-kit';
import { RabbitmqBroker } from '@strandline/test-kit/brokers';
import { relayRabbitmq } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { complaints, diagnose, expectOutage, relaySuite, versionsOf } from './relay-suite.js';

const broker = relaySuite(() => RabbitmqBroker.start());

test('doctor finds an exchange with no binding, and says so if it cannot know', async () => {
  const { url, managementUrl } = broker().server;
  const exchange = uniqueName();
  await broker().withChannel((channel) => channel.assertExchange(exchange, 'direct'));
  const relay = relayRabbitmq({ url, managementUrl, exchange, routingKey: 'orders' });
  expect((await diagnose(relay))['broker-routing']).toMatchObject({
    result: 'fail',
    found: `the exchange ${exchange} has no binding`,
  });
  expect((await diagnose(relayRabbitmq({ url, exchange })))['broker-routing']?.found).toMatch(
    /^could not be checked/,
  );

  await broker().withChannel(async (channel) => {
    await channel.assertQueue(exchange, { autoDelete: true });
    await channel.bindQueue(exchange, exchange, 'orders');
  });
  expect(await diagnose(relay)).toMatchObject({
    'broker-routing': { result: 'pass' },
    'broker-durable': { result: 'warn' },
    'broker-consumer-order': { result: 'warn' },
  });
});

test('a full queue rejects an event, and later ones wait', async () => {
  const queue = uniqueName();
  await broker().withChannel((channel) =>
    channel.assertQueue(queue, { maxLength: 1, arguments: { 'x-overflow': 'reject-publish' } }),
  );
  const events = [1, 2, 3].map((version) => ({ key: 'a', payload: { version } }));
  const handle = relayRabbitmq({ url: broker().server.url, queue });
  const { failed } = await runPipeline({ handle, batch: { max: 5 }, retry: { attempts: 2 } }, events);
  expect(failed).toMatchObject([{ event: { id: '2' }, error: { code: 'BROKER_REJECTED' } }]);
  expect(versionsOf(await broker().consumer([queue])())).toEqual({ a: [1] });
});

test.each([
  ['password', (url: string) => url.replace(/:\w+@/, ':hunter2@')],
  ['virtual host', (url: string) => `${url}/hunter2`],
])('a wrong %s is reported without it', async (_, wrong) => {
  const relay = relayRabbitmq({ url: wrong(broker().server.url), queue: 'orders' });
  const error: unknown = await relay(testEvent(), testContext()).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'BROKER_PRIVILEGE', transient: true });
  expect(String(error)).not.toContain('hunter2');
});

test('headers that do not fit in a frame fail their own event', async () => {
  const handle = relayRabbitmq((await broker().destination()).options() as never);
  const { failed, handled } = await runPipeline({ handle }, [
    { key: 'a', headers: { a: 'x'.repeat(70_000) } },
    { key: 'b' },
  ]);
  expect(failed).toMatchObject([{ event: { key: 'a' }, error: { code: 'BROKER_TOO_LARGE' } }]);
  expect(handled).toHaveLength(1);
});

test('a message that closes the channel by its size costs other keys no attempt', async () => {
  const handle = relayRabbitmq((await broker().destination()).options() as never);
  const large = { key: 'large', payloadText: 'x'.repeat(broker().tooManyBytes) };
  const others = Array.from({ length: 20 }, (_, index) => ({ key: String(index) }));
  const { failed, handled } = await runPipeline({ handle, retry: { attempts: 1 } }, [large, ...others]);
  expect(failed).toMatchObject([{ event: { key: 'large' }, error: { code: 'BROKER_TOO_LARGE' } }]);
  expect(handled).toHaveLength(others.length);
});

const SAFE = { 'x-queue-type': 'quorum', 'x-single-active-consumer': true, 'x-delivery-limit': 1_000_000 };

/** An exchange with a queue for each binding, and the options of a relay to it. */
async function exchangeWith(
  type: string,
  bindings: readonly string[],
  queueArguments: object = SAFE,
): Promise<{ url: string; managementUrl: string; exchange: string }> {
  const exchange = uniqueName();
  await broker().withChannel(async (channel) => {
    await channel.assertExchange(exchange, type);
    for (const [index, binding] of bindings.entries()) {
      await channel.assertQueue(`${exchange}-${String(index)}`, { arguments: queueArguments });
      await channel.bindQueue(`${exchange}-${String(index)}`, exchange, binding);
    }
  });
  const { url, managementUrl } = broker().server;
  return { url, managementUrl, exchange };
}

test("a key's partition is that of its SHA-256, as it is written", async () => {
  const options = await exchangeWith('direct', ['0', '1', '2']);
  const keys = ['a', 'b', 'c', '42', 'ключ', '', 'x'.repeat(300)];
  await runPipeline(
    { handle: relayRabbitmq({ ...options, partitions: 3 }) },
    keys.map((key) => ({ key })),
  );
  for (const partition of [0, 1, 2]) {
    const messages = await broker().consumer([`${options.exchange}-${String(partition)}`])();
    expect(messages.map(({ headers }) => headers['key']).toSorted()).toEqual(
      keys.filter((key) => Number.parseInt(hash('sha256', key).slice(0, 8), 16) % 3 === partition).toSorted(),
    );
  }
});

test.each([
  ['direct', ['0', '1'], '${partition}', /^$/],
  ['topic', ['o.0.#', 'o.1.*'], 'o.${partition}.${type}', /^$/],
  ['direct', ['0'], '${partition}', /^fail broker-routing .*without one: 1$/],
  ['topic', ['0.#', '2.#'], '${partition}.${key}', /^fail broker-routing .*without one: 1$/],
  ['direct', ['0', '1', '1'], '${partition}', /^warn broker-routing .*several queues: 1$/],
  ['direct', ['0', '1', '2'], '${partition}', /^warn broker-routing queues that no partition reaches: .*-2$/],
  ['fanout', [''], '${partition}', /^warn broker-routing .*ignores the routing key/],
  ['x-consistent-hash', ['1'], '${partition}', /^warn broker-routing .*keys can move/],
])(
  'doctor judges a %s exchange with the bindings %j for %s',
  async (type, bindings, routingKey, expected) => {
    const options = await exchangeWith(type, bindings);
    expect(await complaints(relayRabbitmq({ ...options, routingKey, partitions: 2 }))).toMatch(expected);
  },
);

test.each([
  [{ ...SAFE, 'x-delivery-limit': -1 }, /^warn broker-consumer-order with the delivery limit -1/],
  [{ ...SAFE, 'x-delivery-limit': 5 }, /^warn broker-consumer-order at a small delivery limit/],
  [
    { 'x-queue-type': 'quorum', 'x-single-active-consumer': true },
    /^warn broker-consumer-order the default delivery limit/,
  ],
  [{ ...SAFE, 'x-max-length': 5 }, /^warn broker-durable queues that drop/],
  [{ ...SAFE, 'x-max-length': 5, 'x-overflow': 'reject-publish' }, /^$/],
  [
    { ...SAFE, 'x-max-length': 5, 'x-overflow': 'reject-publish-dlx' },
    /^warn broker-durable queues that drop/,
  ],
  [{ 'x-single-active-consumer': true }, /^$/],
])('doctor judges a queue with %j', async (given, expected) => {
  const options = await exchangeWith('direct', ['0'], given);
  expect(await complaints(relayRabbitmq({ ...options, partitions: 1 }))).toMatch(expected);
});

test.each([
  [1_000_000, 3, /small delivery limit/],
  [-1, 1_000_000, /^$/],
])('doctor combines the delivery limit %i with %i in a policy', async (own, limit, expected) => {
  const options = await exchangeWith('direct', ['0'], { ...SAFE, 'x-delivery-limit': own });
  const { username, password } = new URL(options.url);
  const response = await fetch(`${options.managementUrl}/api/policies/%2F/${options.exchange}`, {
    method: 'PUT',
    headers: {
      authorization: `Basic ${btoa(`${username}:${password}`)}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ pattern: options.exchange, definition: { 'delivery-limit': limit } }),
  });
  expect(response.status).toBe(201);
  const relay = relayRabbitmq({ ...options, partitions: 1 });
  await expect.poll(() => complaints(relay), { timeout: 30_000, interval: 200 }).toMatch(expected);
});

test('a full queue is an outage', async () => {
  const options = await exchangeWith('direct', ['0'], { 'x-max-length': 1, 'x-overflow': 'reject-publish' });
  await expectOutage(relayRabbitmq({ ...options, partitions: 1 }), /a queue is full/, () =>
    broker().withChannel(async (channel) => {
      await channel.assertQueue(options.exchange);
      await channel.bindQueue(options.exchange, options.exchange, '0');
      await channel.deleteQueue(`${options.exchange}-0`);
    }),
  );
});

test('a disk alarm is an outage', async () => {
  await using server = await startRabbitmq({ settings: { 'disk_free_limit.absolute': '1000000GB' } });
  const relay = relayRabbitmq({ url: server.url, exchange: 'amq.direct', timeout: '2s' });
  await expectOutage(relay, /it is full: a memory or disk alarm/);
});
