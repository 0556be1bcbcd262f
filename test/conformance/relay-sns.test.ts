import { uniqueName } from '@strandline/test-kit';
import { SnsBroker } from '@strandline/test-kit/brokers';
import { relaySns } from 'strandline';
import { testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { complaints, diagnose, relaySuite } from './relay-suite.js';

const broker = relaySuite(() => SnsBroker.start());

test('doctor fails for a topic that is not FIFO, and for one without a subscription', async () => {
  const { sns: client } = broker();
  const { TopicArn = '' } = await client.createTopic({ Name: uniqueName() });
  expect(await diagnose(relaySns({ client, topicArn: TopicArn }))).toMatchObject({
    'broker-fifo': { result: 'fail' },
  });
  const topicArn = await broker().createTopic(`${uniqueName()}.fifo`);
  expect(await diagnose(relaySns({ client, topicArn }))).toMatchObject({
    'broker-fifo': { result: 'pass' },
    'broker-routing': { result: 'fail' },
  });
});

test('doctor warns of a subscription without raw delivery', async () => {
  const { sns: client } = broker();
  const { topicArn } = (await broker().destination()).options() as { topicArn: string };
  const relay = relaySns({ client, topicArn });
  expect(await diagnose(relay)).toMatchObject({ 'broker-routing': { result: 'pass' } });
  const { Subscriptions = [] } = await client.listSubscriptionsByTopic({ TopicArn: topicArn });
  await client.setSubscriptionAttributes({
    SubscriptionArn: Subscriptions[0]?.SubscriptionArn,
    AttributeName: 'RawMessageDelivery',
    AttributeValue: 'false',
  });
  expect(await diagnose(relay)).toMatchObject({ 'broker-routing': { result: 'warn' } });
});

test('with escapeQuotes no attribute has a quote or backslash, and each decodes as before', async () => {
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  const headers = { tenant: { name: 'a\\b %22' }, traceparent, tracestate: 'vendor="1"' };
  const event = testEvent({ id: '"1"', key: '["t1","42"]', type: 'App\\Placed', headers });
  const sent = async (escapeQuotes: boolean): Promise<Readonly<Record<string, string>>> => {
    const destination = await broker().destination();
    const options = { escapeQuotes, copyHeaders: ['tenant'], headers: () => ({ own: '"' }) };
    const relay = relaySns({ ...destination.options(), ...options } as never);
    await relay(event, testContext());
    await relay.close();
    return (await destination.receive())[0]?.headers ?? {};
  };
  const [plain, escaped] = [await sent(false), await sent(true)];
  expect(Object.values(escaped).join()).not.toMatch(/["\\]/);
  for (const name of ['id', 'key', 'eventType', 'tenant', 'own'])
    expect(decodeURIComponent(escaped[name] ?? '')).toBe(decodeURIComponent(plain[name] ?? 'missing'));
  expect(escaped['headers']).toMatch(/^%/);
  expect(decodeURIComponent(escaped['headers'] ?? '')).toBe(plain['headers']);
  expect(escaped).toMatchObject({ idempotencyKey: plain['idempotencyKey'], traceparent });
});

test.each([
  ['placed', false, /^warn broker-routing subscribers with a filter policy/],
  ['placed', true, /^$/],
  ['App\\Placed', true, /^warn broker-routing .*has a quote or backslash/],
])('doctor judges a filter for %s with escapeQuotes %s', async (type, escapeQuotes, expected) => {
  const { sns: client } = broker();
  const { topicArn } = (await broker().destination()).options() as { topicArn: string };
  const { Subscriptions = [] } = await client.listSubscriptionsByTopic({ TopicArn: topicArn });
  await client.setSubscriptionAttributes({
    SubscriptionArn: Subscriptions[0]?.SubscriptionArn,
    AttributeName: 'FilterPolicy',
    AttributeValue: JSON.stringify({ eventType: [type] }),
  });
  expect(await complaints(relaySns({ client, topicArn, escapeQuotes }))).toMatch(expected);
});
