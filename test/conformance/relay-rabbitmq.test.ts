import { uniqueName } from '@strandline/test-kit';
import { RabbitmqBroker } from '@strandline/test-kit/brokers';
import { relayRabbitmq } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { diagnose, relaySuite, versionsOf } from './relay-suite.js';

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
