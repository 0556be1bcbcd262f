import { testKafka, waitUntil, watchFor, type TestKafka } from '@strandline/test-kit';
import { joinGroupV9, leaveGroupV5 } from '@platformatic/kafka/apis';
import { brokerError } from '../../../packages/kafka/src/client/broker-error.js';
import { Cluster } from '../../../packages/kafka/src/client/cluster.js';
import { describe, expect, test } from 'vitest';
import { parseKafkaOptions } from '../../../packages/kafka/src/source/config.js';
import { GroupCommits } from '../../../packages/kafka/src/source/offsets/group-commits.js';
import { KafkaProcesses, type KafkaProcess } from './kafka-processes.js';
import { KafkaProxy } from './kafka-proxy.js';

/** Sessions long enough for a busy machine; who is to be missed soon has a shorter one. */
const SESSION = 6_000;
const SHORT = 2_000;

describe('processes share a topic by the classic protocol', () => {
  test('each has as many partitions as the others, also when some come and go', async () => {
    await using kafka = await testKafka();
    await using shop = await processes(kafka, 6);
    const [a, b] = [await shop.start('a'), await shop.start('b')];
    const c = await shop.start('c');
    await share([a, b, c], 2);
    const group = await kafka.describeGroup(shop.group);
    expect(group?.protocol).toBe('classic');
    expect(group?.members.map(({ assignment }) => assignment[shop.topic]?.length)).toEqual([2, 2, 2]);

    const before = [...b.revoked, ...c.revoked];
    await a.leave();
    await share([b, c], 3);
    // Those that stay keep what they have.
    expect([...b.revoked, ...c.revoked]).toEqual(before);

    await kafka.admin.createPartitions({ topics: [{ name: shop.topic, count: 8 }] });
    await share([b, c], 4);
    expect(shop.clashes).toEqual([]);
  });

  test('a partition that drains holds up no other', async () => {
    await using kafka = await testKafka();
    await using shop = await processes(kafka, 4);
    const a = await shop.start('a');
    await share([a], 4);
    let drained: () => void = () => undefined;
    let slow: number | undefined;
    a.drain = async (partition) => {
      slow ??= partition;
      if (partition === slow) await new Promise<void>((resolve) => (drained = resolve));
    };

    const b = await shop.start('b');
    await waitUntil('the other one has moved', () => b.partitions.length === 1);
    expect(b.partitions).toEqual([a.revoked[1]]);
    expect(a.partitions).toHaveLength(3);
    // What ends in the meantime is saved, also while others come.
    const c = await shop.start('c');
    expect(await a.save(slow ?? -1)).toBe('saved');
    await watchFor(500, 'it runs where it drains', () => shop.running.get(slow ?? -1) === a);

    drained();
    await waitUntil('all have a share', () =>
      [a, b, c].every(({ partitions }) => partitions.length >= 1 && partitions.length <= 2),
    );
    await waitUntil('it has moved', () => shop.running.get(slow ?? -1) !== a && shop.running.size === 4);
    expect(shop.clashes).toEqual([]);
  });

  test('who is cut off loses what it has before others get it, and comes back', async () => {
    await using kafka = await testKafka();
    await using proxy = await KafkaProxy.start(kafka.brokers);
    await using shop = await processes(kafka, 4);
    const a = await shop.start('a', { brokers: proxy.brokers, sessionTimeout: SHORT });
    const b = await shop.start('b');
    await share([a, b], 2);
    const [one = -1] = a.partitions;

    proxy.isSilent = true;
    await share([b], 4);
    expect(a.lost).toHaveLength(2);
    proxy.isSilent = false;
    proxy.cut();
    // Connections are new first.
    const saved = await waitUntil('the group answers', () => a.save(one).catch(() => null));
    expect(saved).toBe('fenced');
    await share([a, b], 2);
    expect(shop.clashes).toEqual([]);
    expect(a.failures).toEqual([]);
  });

  test('a commit of who is no member is refused, also when the group is empty', async () => {
    await using kafka = await testKafka();
    await using shop = await processes(kafka, 1);
    const { topic, group } = shop;
    const cluster = new Cluster(parseKafkaOptions({ brokers: kafka.brokers, topic }));
    const commits = new GroupCommits(cluster, group, topic);
    const commit = async (member: string, epoch: number): Promise<unknown> => {
      const fence = { member, epoch, instanceId: null };
      return (await commits.commit([{ partition: 0, offset: 9, metadata: null }], fence)).get(0);
    };
    const a = await shop.start('a');
    await share([a], 1);
    expect(await commit('nobody', 0)).toBe('fenced');
    const [member] = (await kafka.describeGroup(group))?.members ?? [];
    expect(await commit(member?.id ?? '', 0)).toBe('stale-epoch');
    await a.leave();
    expect(['fenced', 'stale-epoch']).toContain(await commit('nobody', 0));
    expect(await kafka.committed(group, topic)).toMatchObject([{ offset: 0n }]);
    cluster.close();
  });

  test('a group has members of one kind, and says so to others', async () => {
    await using kafka = await testKafka();
    await using shop = await processes(kafka, 1);
    await shop.start('a');
    const cluster = new Cluster(parseKafkaOptions({ brokers: kafka.brokers, topic: shop.topic }));
    const join = async (group: string, member: string): Promise<joinGroupV9.JoinGroupResponse> =>
      cluster.send(
        await cluster.coordinator(group),
        [joinGroupV9.api],
        [group, SESSION, SESSION, member, null, 'consumer', [{ name: 'range', metadata: Buffer.alloc(6) }]],
      );
    expect(brokerError((await join(shop.group, '')).errorCode)?.name).toBe('INCONSISTENT_GROUP_PROTOCOL');

    const group = kafka.group();
    const { memberId } = await join(group, '');
    await join(group, memberId);
    await expect(shop.start('b', { group })).rejects.toMatchObject({ code: 'KAFKA_GROUP' });
    await cluster.send(await cluster.coordinator(group), [leaveGroupV5.api], [group, [{ memberId }]]);
    cluster.close();
  });

  test('who has a name of its own finds its partitions again, and nobody else notices', async () => {
    await using kafka = await testKafka();
    await using shop = await processes(kafka, 4);
    const a = await shop.start('a', { instanceId: 'a', sessionTimeout: SHORT });
    const b = await shop.start('b', { instanceId: 'b', sessionTimeout: SHORT });
    await share([a, b], 2);
    const before = { a: a.partitions, revoked: [...b.revoked], opened: [...b.opened] };

    await a.leave();
    const again = await shop.start('a again', { instanceId: 'a', sessionTimeout: SHORT });
    await waitUntil('it has them', () => again.partitions.length === 2);
    expect(again.partitions).toEqual(before.a);
    expect({ a: again.partitions, revoked: b.revoked, opened: b.opened }).toEqual(before);

    // Two can't have one name: the newer one has it.
    const rival = await shop.start('rival', { instanceId: 'a', sessionTimeout: SHORT });
    await waitUntil('the older one ends', () => again.failures.length > 0);
    expect(again.failures).toMatchObject([{ code: 'KAFKA_GROUP' }]);
    await waitUntil('the newer one has them', () => rival.partitions.length === 2);
  });

  test('brokers that know both protocols move the group to the newer one', async () => {
    await using kafka = await testKafka();
    await using shop = await processes(kafka, 4);
    const a = await shop.start('a');
    await share([a], 4);
    const b = await shop.start('b', { groupProtocol: 'auto' });
    await share([a, b], 2);
    expect(b.log.lines).toContainEqual(
      expect.objectContaining({ fields: { group: shop.group, groupProtocol: 'consumer' } }),
    );
    const group = await kafka.describeGroup(shop.group);
    expect(group?.protocol).toBe('consumer');
    expect(await a.save(a.partitions[0] ?? -1)).toBe('saved');
    await a.leave();
    await share([b], 4);
    expect(shop.clashes).toEqual([]);
  });
});

class Shop extends KafkaProcesses {
  constructor(
    readonly topic: string,
    readonly group: string,
    brokers: readonly string[],
  ) {
    super({ brokers, topic, group, groupProtocol: 'classic', sessionTimeout: SESSION });
  }
}

async function processes(kafka: TestKafka, partitions: number): Promise<Shop> {
  return new Shop(await kafka.topic(partitions), kafka.group(), kafka.brokers);
}

async function share(sharing: readonly KafkaProcess[], each: number): Promise<void> {
  await waitUntil(`each has ${String(each)}`, () =>
    sharing.every(({ partitions }) => partitions.length === each),
  );
}
