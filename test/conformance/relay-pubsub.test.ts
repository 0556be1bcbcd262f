import { hash } from 'node:crypto';
import { TcpProxy, uniqueName } from '@strandline/test-kit';
import { PubsubBroker } from '@strandline/test-kit/brokers';
import { relayPubsub } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { complaints, expectOutage, relaySuite, versionsOf } from './relay-suite.js';

const broker = relaySuite(() => PubsubBroker.start());

test('every key gets an ordering key, and long values arrive whole in parts that fit', async () => {
  const destination = await broker().destination();
  const [plain, hashed] = [
    ['{{projectId}}', 'x'.repeat(1_024)],
    ['', 'x'.repeat(1_025), '🔑é'.repeat(400)],
  ];
  const headers = { long: 'é'.repeat(2_000) };
  const { failed } = await runPipeline({ handle: relayPubsub(destination.options() as never) }, [
    ...[...plain, ...hashed].map((key) => ({ key, headers })),
    { key: 'too many', headers: { long: 'x'.repeat(110_000) } },
  ]);
  expect(failed).toMatchObject([{ event: { key: 'too many' }, error: { code: 'BROKER_TOO_LARGE' } }]);
  const groups: Record<string, string> = {};
  for (const { headers: got, group } of await destination.receive()) {
    const whole = (name: string): string =>
      got[name] ?? Array.from({ length: 100 }, (_, part) => got[`${name}.${String(part)}`]).join('');
    expect(Object.values(got).filter((value) => Buffer.byteLength(value) > 1_024)).toEqual([]);
    expect(JSON.parse(whole('headers'))).toEqual(headers);
    groups[whole('key')] = group;
  }
  expect(groups).toEqual(
    Object.fromEntries([
      ...plain.map((key) => [key, key]),
      ...hashed.map((key) => [key, hash('sha256', key)]),
    ]),
  );
});

test('an outage parks nothing, and blocks no key afterwards', async () => {
  const destination = await broker().destination();
  await using proxy = await TcpProxy.start(broker().server.url);
  proxy.cut();
  await expectOutage(relayPubsub(destination.options(proxy.url) as never), /is unavailable/, () => {
    proxy.mend();
    return Promise.resolve();
  });
  expect(versionsOf(await destination.receive())).toEqual({ a: [1, 2], b: [1, 2] });
});

test('a missing key file fails the event, and not the process', async () => {
  const options = (await broker().destination()).options() as { topic: string };
  const relay = relayPubsub({ ...options, connection: { emulatorMode: false, keyFilename: 'missing.json' } });
  await expect(relay(testEvent(), testContext())).rejects.toMatchObject({ code: 'BROKER_PRIVILEGE' });
  expect(await complaints(relay)).toMatch(/^fail broker-reachable .*ENOENT/);
});

const ORDERED = { enableMessageOrdering: true };

test.each([
  [[ORDERED], /^$/],
  [[], /^fail broker-routing .*no subscription/],
  [[{}], /^fail broker-consumer-order no subscription has message ordering/],
  [[ORDERED, {}], /^warn broker-consumer-order subscriptions without message ordering: \S+-1$/],
  [[{ ...ORDERED, filter: 'attributes:key' }], /^warn broker-routing .*filter/],
  [
    [{ ...ORDERED, deadLetterPolicy: { deadLetterTopic: 'TOPIC' } }],
    /^warn broker-consumer-order .*dead-letter/,
  ],
  [[{ ...ORDERED, expirationPolicy: { ttl: '2678400s' } }], /^warn broker-durable .*are deleted/],
])('doctor judges the subscriptions %j', async (subscriptions, expected) => {
  const name = uniqueName();
  const topic = `projects/test/topics/${name}`;
  await broker().call('PUT', `topics/${name}`);
  for (const [index, given] of subscriptions.entries()) {
    const settings = JSON.parse(JSON.stringify(given).replace('TOPIC', topic)) as object;
    await broker().call('PUT', `subscriptions/${name}-${String(index)}`, { topic, ...settings });
  }
  expect(await complaints(relayPubsub({ topic, endpoint: broker().server.url }))).toMatch(expected);
});
