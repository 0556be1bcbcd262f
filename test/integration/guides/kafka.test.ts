import { Admin } from '@platformatic/kafka';
import { startKafka } from '@strandline/servers';
import { expect, test } from 'vitest';
import { followExample } from './reader.js';

test('the example of the guide to Kafka runs as pasted', { timeout: 400_000 }, async () => {
  // The server is private, so that the names in the guide are free.
  await using server = await startKafka({ exclusive: true });
  const admin = new Admin({ clientId: 'guide', bootstrapBrokers: [...server.brokers] });
  await admin.createTopics({ topics: ['orders'], partitions: 2, replicas: 1 });
  await admin.close();
  const replace = { 'localhost:9092': server.brokers.join() };
  expect(await followExample('docs/guides/kafka.md', { replace })).toBeGreaterThan(0);
});
