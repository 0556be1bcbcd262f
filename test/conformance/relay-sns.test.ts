import { uniqueName } from '@strandline/test-kit';
import { SnsBroker } from '@strandline/test-kit/brokers';
import { relaySns } from 'strandline';
import { expect, test } from 'vitest';
import { diagnose, relaySuite } from './relay-suite.js';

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
