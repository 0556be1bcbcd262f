import { Admin } from '@platformatic/kafka';
import { startKafka, startMysql, startNats } from '@strandline/servers';
import { describe, expect, it } from 'vitest';
import { followExample } from './reader.js';

// Each server is private, so that the names in the guides are free.
describe('the example of a guide runs as pasted', { timeout: 400_000 }, () => {
  it('on NATS', async () => {
    await using server = await startNats();
    const replace = { 'nats://localhost:4222': server.url };
    expect(await followExample('docs/guides/brokers.md', { replace })).toBeGreaterThan(0);
  });

  it('on Kafka', async () => {
    await using server = await startKafka({ exclusive: true });
    const admin = new Admin({ clientId: 'guide', bootstrapBrokers: [...server.brokers] });
    await admin.createTopics({ topics: ['orders'], partitions: 2, replicas: 1 });
    await admin.close();
    const replace = { 'localhost:9092': server.brokers.join() };
    expect(await followExample('docs/guides/kafka.md', { replace })).toBeGreaterThan(0);
  });

  it('on MySQL', async () => {
    await using server = await startMysql({ exclusive: true });
    const mysqlUrl = await server.createDatabase('shop');
    const replace = { 'mysql://root:secret@localhost:3306/shop': mysqlUrl };
    const options = { afterFirstSteps: false, mysqlUrl, replace };
    expect(await followExample('docs/guides/mysql.md', options)).toBeGreaterThan(0);
  });
});
