import { Consumer, type ConsumerOptions } from '@platformatic/kafka';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ServersOnDemand, testKafka, waitUntil, type TestKafka } from '@strandline/test-kit';
import { removePart } from '../src/kafka-clean-up.js';
import { KafkaClient } from '../src/kafka-client.js';

type Protocol = ConsumerOptions<Buffer, Buffer, Buffer, Buffer>['groupProtocol'];

function member(kafka: TestKafka, groupId: string, groupProtocol: Protocol): Consumer {
  const common = { clientId: 'member', bootstrapBrokers: [...kafka.brokers], groupId, maxWaitTime: 100 };
  return new Consumer(
    groupProtocol === 'consumer'
      ? { ...common, groupProtocol }
      : { ...common, sessionTimeout: 3_000, heartbeatInterval: 500, rebalanceTimeout: 3_000 },
  );
}

describe('Kafka of one test', () => {
  let onDemand: ServersOnDemand;
  let brokers: readonly string[];
  beforeAll(async () => {
    onDemand = await ServersOnDemand.listen();
    // The answer goes on for as long as the broker is used.
    const ask = async (): Promise<string> => {
      const answer = await fetch(`${onDemand.address}kafka`);
      const location = answer.headers.get('location') ?? expect.fail(await answer.text());
      await answer.body?.cancel();
      return location;
    };
    const [one, other] = await Promise.all([ask(), ask()]);
    expect(one).toBe(other);
    brokers = one.split(',');
  });
  afterAll(() => onDemand[Symbol.asyncDispose]());

  const remains = async (name: string): Promise<string[]> => {
    await using kafka = await testKafka(brokers);
    const names = [
      ...(await kafka.admin.listTopics()),
      ...(await kafka.admin.listGroups({ types: ['classic', 'consumer'] })).keys(),
    ];
    return names.filter((each) => each.startsWith(name));
  };

  test('has what is written to its topics, partition by partition', async () => {
    await using kafka = await testKafka(brokers);
    const [topic, other] = [await kafka.topic(2), await kafka.topic()];
    await kafka.produce(topic, [
      { key: 'a', value: 'one', partition: 1, headers: { h: 'ä' } },
      { value: Buffer.from('zero'), partition: 0 },
      { key: 'a', value: null, partition: 1 },
    ]);
    const read = await kafka.records(topic);
    expect(read).toMatchObject([
      { partition: 0, offset: 0n, key: null, value: 'zero', headers: {} },
      { partition: 1, offset: 0n, key: 'a', value: 'one', headers: { h: 'ä' } },
      { partition: 1, offset: 1n, key: 'a', value: null },
    ]);
    expect(await kafka.records(other)).toEqual([]);
  });

  test('keeps the times that are given, however far apart', async () => {
    await using kafka = await testKafka(brokers);
    const topic = await kafka.topic();
    const times = [Date.UTC(2020, 1, 1), Date.UTC(2024, 1, 1), Date.UTC(2019, 1, 1)];
    await kafka.produce(
      topic,
      times.map((timestamp) => ({ value: 'x', timestamp })),
    );
    expect((await kafka.records(topic)).map(({ timestamp }) => timestamp)).toEqual(times);
  });

  test.each<Protocol>(['classic', 'consumer'])('tells of a group of the protocol %s', async (protocol) => {
    let name: string;
    {
      await using kafka = await testKafka(brokers);
      name = kafka.name;
      const [topic, group] = [await kafka.topic(3), kafka.group()];
      expect(await kafka.describeGroup(group)).toBeUndefined();
      const consumer = member(kafka, group, protocol);
      const stream = await consumer.consume({ topics: [topic], autocommit: false });
      stream.on('error', () => undefined).resume();
      const described = await waitUntil('its member has all partitions', async () => {
        const found = await kafka.describeGroup(group);
        return found?.state === 'Stable' && found.members[0]?.assignment[topic]?.length === 3
          ? found
          : undefined;
      });
      expect(described).toMatchObject({
        protocol,
        members: [{ clientId: 'member', assignment: { [topic]: [0, 1, 2] } }],
      });
      expect(await kafka.committed(group, topic)).toEqual([]);
      await consumer.commit({ offsets: [{ topic, partition: 1, offset: 7n, leaderEpoch: 0 }] });
      expect(await kafka.committed(group, topic)).toEqual([{ partition: 1, offset: 7n, metadata: '' }]);
      await stream.close();
      await consumer.close();
    }
    expect(await remains(name)).toEqual([]);
  });

  test('a new topic takes records in all its partitions at once: none is written twice', async () => {
    await using kafka = await testKafka(brokers);
    const topic = await kafka.topic(100);
    await kafka.produce(
      topic,
      Array.from({ length: 100 }, (_, partition) => ({ partition, value: '' })),
    );
    expect((await kafka.records(topic)).length).toBe(100);
  });

  test('a member that is left fails the test, and is named', async () => {
    await using kafka = await testKafka(brokers);
    const [topic, group] = [await kafka.topic(), kafka.group()];
    const consumer = member(kafka, group, 'classic');
    const stream = await consumer.consume({ topics: [topic] });
    stream.on('error', () => undefined).resume();
    const client = new KafkaClient(brokers, kafka.name);
    await expect(removePart(client, kafka.name, 300)).rejects.toThrow(`left members in ${group}`);
    await client.close();
    await stream.close();
    await consumer.close();
  });
});
