import type { Finding, Offset } from '@strandline/core';
import { Cluster } from '../../../packages/kafka/src/client/cluster.js';
import { memoryOffsets } from '@strandline/stores/local';
import { kafka, type KafkaOptions } from '@strandline/kafka/source';
import { kafkaProxy, testKafka, TestLog, waitUntil, watchFor, type TestKafka } from '@strandline/test-kit';
import { describe, expect, it } from 'vitest';
import { parseKafkaOptions } from '../../../packages/kafka/src/source/config.js';
import { GroupCommits } from '../../../packages/kafka/src/source/offsets/group-commits.js';
import { assertExplained } from '@strandline/conformance';
import { KafkaLog } from '../../conformance/kafka-log.js';
import { KafkaProcess, PIPELINE } from './kafka-process.js';

/** As the protocol has them: what has settings, and what is done to one. */
const GROUP = 32;
const SET = 0;

/** A topic, a group, and processes that share it. */
class Stage implements AsyncDisposable {
  readonly group: string;
  readonly storage = new Map<string, Offset>();
  readonly #processes: KafkaProcess[] = [];
  readonly #clusters: Cluster[] = [];

  static async open(partitions = 1, config: Readonly<Record<string, string>> = {}): Promise<Stage> {
    const server = await testKafka();
    return new Stage(server, await server.topic(partitions, config));
  }

  private constructor(
    readonly kafka: TestKafka,
    readonly topic: string,
  ) {
    this.group = kafka.group();
  }

  options(change: Partial<KafkaOptions> = {}): KafkaOptions {
    return {
      ...{ brokers: this.kafka.brokers, topic: this.topic, group: this.group, sessionTimeout: 6_000 },
      ...change,
    };
  }

  store(): ReturnType<typeof memoryOffsets> {
    return memoryOffsets({ storage: this.storage });
  }

  async process(
    options: Partial<KafkaOptions> = {},
    how: { settles?: boolean; reads?: boolean } = {},
  ): Promise<KafkaProcess> {
    const process = new KafkaProcess(kafka(this.options(options)), this.store(), how);
    this.#processes.push(process);
    await process.join();
    return process;
  }

  /** Of those that join from now on: the shortest that the broker lets a group have. */
  async shortSession(): Promise<{ readonly sessionTimeout: number }> {
    const session = { name: 'consumer.session.timeout.ms', configOperation: SET, value: '3000' } as const;
    await this.kafka.admin.incrementalAlterConfigs({
      resources: [{ resourceType: GROUP, resourceName: this.group, configs: [session] }],
    });
    return { sessionTimeout: 3_000 };
  }

  commits(): GroupCommits {
    const cluster = new Cluster(parseKafkaOptions(this.options()));
    this.#clusters.push(cluster);
    return new GroupCommits(cluster, this.group, this.topic);
  }

  /** Values of keys are JSON. */
  produce(...keys: readonly (readonly [partition: number, key: string])[]): Promise<void> {
    return this.kafka.produce(this.topic, keys.map(([partition, key]) => ({ partition, key, value: '{}' }))); // prettier-ignore
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#processes) await process[Symbol.asyncDispose]();
    for (const cluster of this.#clusters) cluster.close();
    await this.kafka[Symbol.asyncDispose]();
  }
}

/** The records of a partition up to an offset. */
async function deleteRecords(stage: Stage, partition: number, offset: number): Promise<void> {
  await stage.kafka.admin.deleteRecords({
    topics: [{ name: stage.topic, partitions: [{ partition, offset: BigInt(offset) }] }],
  });
}

const codeOf = (error: unknown): unknown => (error as { code?: unknown }).code;

describe('a topic of Kafka', () => {
  describe('read committed', () => {
    it('leaves out what was aborted, however large, and waits for what is open', async () => {
      await using log = await KafkaLog.create();
      const small = { fetchBytes: 16_384, start: 'earliest' } as const;
      const aborted = await log.begin();
      for (let n = 0; n < 40; n += 1)
        await aborted.insert(...Array.from({ length: 100 }, (_, k) => `undone-${String(k)}`));
      const open = await log.begin();
      await open.insert('late');
      await log.insert('committed');
      await aborted.rollback();
      const storage = new Map<string, Offset>();
      await using process = await KafkaProcess.join(log.partitioned(small), memoryOffsets({ storage }));
      await process.until('it has the partition', () => process.held.length === 1);
      const [part] = process.parts.values();
      await process.until('it has passed the undone', () => Number(part?.offset.watermark.split(':')[1]) >= 3_999); // prettier-ignore
      expect(process.keys).toEqual([]);
      await open.commit();
      await process.untilKeys(2);
      expect(process.keys).toEqual(['late', 'committed']);
    });

    it('is not asked for: what is open comes at once, and a reader of committed records goes on behind it', async () => {
      await using log = await KafkaLog.create();
      const storage = new Map<string, Offset>();
      const open = await log.begin();
      await open.insert('open');
      {
        const source = log.partitioned({ isolation: 'uncommitted' });
        await using process = await KafkaProcess.join(source, memoryOffsets({ storage }));
        await process.untilKeys(1);
        await process.until('it is saved', () => storage.size === 1);
      }
      await using process = await KafkaProcess.join(log.partitioned(), memoryOffsets({ storage }));
      await process.until('it is opened', () => process.held.length === 1 || process.failures.length > 0);
      expect(process.failures).toEqual([]);
      await open.commit();
      await log.insert('after');
      await process.untilKeys(1);
      expect(process.keys).toEqual(['after']);
    });
  });

  describe('whose records are gone', () => {
    it('is refused when it is opened', async () => {
      await using stage = await Stage.open();
      await stage.produce([0, 'a'], [0, 'b'], [0, 'c'], [0, 'd']);
      const first = await stage.process({}, { settles: false });
      await first.untilKeys(4);
      await first.save(0, { watermark: '0:0' });
      await first.leave();
      await deleteRecords(stage, 0, 3);
      const second = await stage.process();
      await second.until('it is refused', () => second.failures.length > 0);
      expect(second.failures[0]).toMatchObject({ code: 'KAFKA_HISTORY_GONE', position: '0:0' });
      expect(second.events).toEqual([]);
    });

    it('stops while it is read, with what it had got before', async () => {
      await using stage = await Stage.open();
      const lots = (from: number): (readonly [number, string])[] =>
        Array.from({ length: 20 }, (_, n) => [0, `k${String(from + n)}`] as const);
      await stage.produce(...lots(0));
      // It holds no more than the first answer, and is not read on until somebody takes that.
      const process = await stage.process({ bufferBytes: 1_024, fetchBytes: 1_024 }, { reads: false });
      await process.until('it is paused', () => process.parts.get(0)?.stream.status().state === 'paused');
      await stage.produce(...lots(20));
      await deleteRecords(stage, 0, 30);
      const keys: string[] = [];
      const reading = async (): Promise<void> => {
        for await (const { events } of process.parts.get(0)?.stream.read() ?? [])
          keys.push(...events.map(({ key }) => key));
      };
      await expect(reading()).rejects.toMatchObject({ code: 'KAFKA_HISTORY_GONE', position: '0:19' });
      expect(keys).toHaveLength(20);
    });

    it('because it was deleted and made anew is another one, at the start and while it is read', async () => {
      await using stage = await Stage.open();
      await stage.produce([0, 'a']);
      const process = await stage.process();
      await process.untilKeys(1);
      await process.until('it is saved', () => stage.storage.size === 1);
      const { admin } = stage.kafka;
      await admin.deleteTopics({ topics: [stage.topic] });
      await waitUntil('it can be made', () => admin.createTopics({ topics: [stage.topic], partitions: 1 }).then(() => true, () => false)); // prettier-ignore
      await process.until('the first knows', () => process.failures.length > 0 || process.ended !== null);
      const reason = process.ended ?? process.failures[0];
      expect(['KAFKA_OFFSET_FOREIGN', 'KAFKA_TOPIC_MISSING']).toContain(codeOf(reason));
      await process.leave();
      const second = await stage.process();
      await second.until('it is refused', () => second.failures.length > 0);
      expect(codeOf(second.failures[0])).toBe('KAFKA_OFFSET_FOREIGN');
    });
  });

  describe('starts', () => {
    it('now at one moment for all partitions and processes; partitions that are added are read from their beginning', async () => {
      await using stage = await Stage.open(4);
      await stage.produce([0, 'old'], [1, 'old'], [2, 'old'], [3, 'old']);
      const processes = await Promise.all([1, 2].map(() => stage.process({ start: 'now' })));
      const held = (): number[] => processes.flatMap((process) => process.held).sort((a, b) => a - b);
      await waitUntil('both have some', () => held().length === 4 && processes.every((one) => one.held.length === 2), { deadlineMs: 20_000 }); // prettier-ignore
      await stage.produce([0, 'n0'], [1, 'n1'], [2, 'n2'], [3, 'n3']);
      await stage.kafka.admin.createPartitions({
        topics: [{ name: stage.topic, count: 5 }],
      });
      await waitUntil('it can be written', () => stage.produce([4, 'n4']).then(() => true, () => false)); // prettier-ignore
      const keys = (): string[] => processes.flatMap((process) => process.keys).sort();
      await waitUntil('all have come', () => keys().length >= 5, { deadlineMs: 30_000 });
      expect(keys()).toEqual(['n0', 'n1', 'n2', 'n3', 'n4']);
      expect(processes.flatMap(({ failures }) => failures)).toEqual([]);
    });
  });

  describe('has its offset', () => {
    const runs = Array.from({ length: 400 }, (_, n) => ({ first: `0:${String(10 + n * 3)}`, last: `0:${String(11 + n * 3)}` })); // prettier-ignore

    it.each([
      ['ours', { metadataBytes: 64 }],
      ["the broker's", { metadataBytes: 1_000_000 }],
    ])('in the store when it is longer than %s limit for metadata', async (whose, options) => {
      await using stage = await Stage.open();
      await stage.produce([0, 'a'], [0, 'b']);
      const completed = whose === 'ours' ? runs : [...Array<never>(6)].flatMap((_, k) => runs.map((_run, n) => ({ first: `0:${String(10 + (k * 400 + n) * 3)}`, last: `0:${String(11 + (k * 400 + n) * 3)}` }))); // prettier-ignore
      const first = await stage.process(options, { settles: false });
      await first.untilKeys(2);
      expect(await first.save(0, { watermark: '0:0' })).toBe('saved');
      expect(await first.save(0, { watermark: '0:0', completed })).toBe('saved');
      const [committed] = await stage.kafka.committed(stage.group, stage.topic);
      expect(committed?.offset).toBe(1n);
      expect(committed?.metadata.length).toBeLessThan(64);
      await first.leave();
      const second = await stage.process(options);
      await second.untilKeys(1);
      expect(second.parts.get(0)?.stream.offset.completed).toEqual(completed);
    });

    it('in the group, and in the store a copy that holds when Kafka has dropped the group', async () => {
      await using stage = await Stage.open();
      await stage.produce([0, 'a'], [0, 'b'], [0, 'c']);
      const first = await stage.process({ start: 'now' }, { settles: false });
      await first.until('it has it', () => first.held.length === 1);
      await stage.produce([0, 'd'], [0, 'e']);
      await first.untilKeys(2);
      await first.save(0, { watermark: '0:3' });
      await first.leave();
      await stage.commits().clear(0);
      expect(await stage.kafka.committed(stage.group, stage.topic)).toEqual([]);
      // It is no first run, which would start now and miss the last one.
      const second = await stage.process({ start: 'now' });
      await second.untilKeys(1);
      expect(second.keys.at(-1)).toBe('e');
    });

    it('where another tool has set it, back or forth', async () => {
      await using stage = await Stage.open();
      await stage.produce([0, 'a'], [0, 'b'], [0, 'c']);
      const first = await stage.process();
      await first.untilKeys(3);
      await first.leave();
      await stage.commits().commit([{ partition: 0, offset: 1, metadata: null }], null);
      const second = await stage.process();
      await second.untilKeys(2);
      expect(second.keys).toEqual(['b', 'c']);
      expect(second.parts.get(0)?.stream.offset.epoch).toBeGreaterThan(1);
    });
  });

  describe('is spread', () => {
    it('and a partition is given away only when everything of it has ended, however long that takes', async () => {
      await using stage = await Stage.open(2);
      const first = await stage.process({ rebalanceTimeout: 1_000 });
      await first.until('it has both', () => first.held.length === 2);
      let giveBack = (): void => undefined;
      const ending = new Promise<void>((resolve) => (giveBack = resolve));
      first.beforeRevoked = () => ending;
      const second = await stage.process();
      await watchFor(
        3_500,
        'it has nothing yet',
        () => second.assigned.length === 0 && first.held.length === 2,
      ).finally(giveBack);
      await second.until('it has one', () => second.held.length === 1);
      expect(first.held).not.toEqual(second.held);
      // And whoever leaves is not waited for.
      await second.leave();
      await first.until('it has both again', () => first.held.length === 2);
    });

    it('by static membership: back within the session with the same partitions, while others keep theirs', async () => {
      await using stage = await Stage.open(2);
      const one = await stage.process({ instanceId: 'one' });
      const two = await stage.process({ instanceId: 'two' });
      await waitUntil('each has one', () => one.held.length === 1 && two.held.length === 1, { deadlineMs: 20_000 }); // prettier-ignore
      const mine = one.held;
      await one.leave();
      await watchFor(1_500, 'the other does not get it', () => two.held.length === 1);
      const again = await stage.process({ instanceId: 'one' });
      await again.until('it has its own', () => again.held.length === 1);
      expect([again.held, two.revoked, two.assigned.length]).toEqual([mine, [], 1]);
    });

    it('a second process with the same instance id stands by until the first has gone', async () => {
      await using stage = await Stage.open();
      const first = await stage.process({ instanceId: 'one' });
      await first.until('it has it', () => first.held.length === 1);
      const second = new KafkaProcess(kafka(stage.options({ instanceId: 'one' })), stage.store());
      await using _ = second;
      const joining = second.join();
      await second.until('it stands by', () => second.log.has('still holds this instance id'));
      expect(first.held).toEqual([0]);
      await first.leave();
      await joining;
      await second.until('it has it', () => second.held.length === 1);
    });

    it('a process that nobody hears is in doubt, then loses all, and its commits are fenced', async () => {
      await using stage = await Stage.open();
      await using proxy = await kafkaProxy(stage.kafka.brokers[0] ?? '');
      await stage.produce([0, 'a']);
      const session = await stage.shortSession();
      const options = { brokers: proxy.brokers, requestTimeout: 2_000, instanceId: 'one', ...session };
      const frozen = await stage.process(options, { settles: false });
      await frozen.untilKeys(1);
      const stream = frozen.parts.get(0)?.stream;
      const held = await frozen.store.load('shop@0');
      if (held === null) expect.fail('nothing is saved');
      proxy.tcp.freeze();
      proxy.tcp.freezeNewOnes();
      await frozen.until('it is in doubt', () => frozen.doubts.at(-1) === true);
      expect(stream?.lost.aborted).toBe(false);
      const other = await stage.process();
      await other.untilKeys(1);
      // It knew before the broker gave its partition away.
      expect([frozen.doubts, frozen.held, stream?.lost.aborted]).toEqual([[true], [], true]);
      proxy.tcp.thaw();
      proxy.tcp.cut();
      proxy.tcp.mend();
      expect(await frozen.store.commit('shop@0', { ...held, revision: 99, watermark: '0:0' })).toBe('fenced'); // prettier-ignore
      // It is a member again, and takes over when the other one goes.
      await other.leave();
      await frozen.until('it has it again', () => frozen.held.length === 1);
      expect(frozen.ended).toBeNull();
    });

    it('a process whose instance id another one has taken stands by', async () => {
      await using stage = await Stage.open();
      await using proxy = await kafkaProxy(stage.kafka.brokers[0] ?? '');
      const session = await stage.shortSession();
      const options = { brokers: proxy.brokers, requestTimeout: 2_000, instanceId: 'one', ...session };
      const frozen = await stage.process(options);
      await frozen.until('it has it', () => frozen.held.length === 1);
      proxy.tcp.freeze();
      proxy.tcp.freezeNewOnes();
      const other = await stage.process({ instanceId: 'one' });
      await other.until('it has it', () => other.held.length === 1);
      proxy.tcp.thaw();
      proxy.tcp.cut();
      proxy.tcp.mend();
      await frozen.until('it stands by', () => frozen.log.has('still holds this instance id'));
      expect([frozen.held, frozen.ended]).toEqual([[], null]);
      await other.leave();
      await frozen.until('it has it again', () => frozen.held.length === 1);
    });
  });

  it.each(['zstd', 'snappy', 'lz4', 'gzip'])('that the broker compresses with %s is read', async (type) => {
    await using stage = await Stage.open(1, { 'compression.type': type });
    const values = Array.from({ length: 300 }, (_, n) => JSON.stringify(String(n).repeat(300)));
    await stage.kafka.produce(
      stage.topic,
      values.map((value) => ({ key: 'a', value })),
    );
    const process = await stage.process();
    await process.until('it is read', () => process.events.length === 300 || process.failures.length > 0);
    expect(process.failures).toEqual([]);
    expect(process.events.map(({ payloadText }) => payloadText)).toEqual(values);
  });

  describe('with sizes that', () => {
    it('are large: a record of megabytes comes alone, and a feed holds no more than its limit and an answer', async () => {
      await using stage = await Stage.open(1, { 'max.message.bytes': '8388608' });
      const value = JSON.stringify('x'.repeat(3_000_000));
      await stage.kafka.produce(stage.topic, [{ key: 'large', value }]);
      await stage.kafka.produce(stage.topic, Array.from({ length: 10_000 }, (_, n) => ({ key: `k${String(n)}`, value: '{}' }))); // prettier-ignore
      await stage.kafka.produce(stage.topic, Array.from({ length: 10_000 }, (_, n) => ({ key: `l${String(n)}`, value: '{}' }))); // prettier-ignore
      const process = await stage.process({ fetchBytes: 1_024, bufferBytes: 1_024 }, { reads: false });
      await process.until('it has it', () => process.held.length === 1);
      const stream = process.parts.get(0)?.stream;
      const sizes: number[] = [];
      for await (const { events } of stream?.read() ?? []) {
        sizes.push(events.length);
        if (sizes.reduce((sum, size) => sum + size, 0) === 20_001) break;
      }
      // One batch at a time, as the broker has it: it is the least that can be fetched.
      expect(sizes).toEqual([1, 10_000, 10_000]);
    });
  });

  it('that is damaged on the way stops with its position, behind all that came before', async () => {
    await using stage = await Stage.open();
    const mark = Buffer.from('"to be damaged"');
    let isDamaged = false;
    await using proxy = await kafkaProxy(stage.kafka.brokers[0] ?? '', (chunk) => {
      const at = chunk.indexOf(mark);
      if (at >= 0) {
        isDamaged = true;
        chunk[at + 3] = 0x21;
      }
      return chunk;
    });
    await stage.kafka.produce(stage.topic, [{ key: 'a', value: '1' }]);
    await stage.kafka.produce(stage.topic, [{ key: 'b', value: mark.toString() }]);
    await stage.kafka.produce(stage.topic, [{ key: 'c', value: '1' }]);
    const process = await stage.process({ brokers: proxy.brokers });
    await process.until('it has stopped', () => process.failures.length > 0);
    expect(isDamaged).toBe(true);
    expect(process.failures[0]).toMatchObject({ code: 'KAFKA_BATCH', position: '0:1' });
    expect(process.keys).toEqual(['a']);

    // A replay must not be told to move the live offset past the batch.
    await using reader = await kafka({ brokers: proxy.brokers, topic: stage.topic }).partition(0).reader({
      pipeline: PIPELINE,
      signal: new AbortController().signal,
      log: new TestLog(),
      from: 'earliest',
    });
    const batches = reader.read()[Symbol.asyncIterator]();
    await batches.next();
    const error = await batches.next().catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'KAFKA_BATCH', position: '0:1' });
    expect(String(error)).not.toContain('offsets set');
  });

  describe('is looked at', () => {
    const look = async (options: KafkaOptions): Promise<Map<string, Finding>> => {
      const source = kafka(options);
      const signal = new AbortController().signal;
      const request = { pipeline: PIPELINE, signal, log: new TestLog(), offset: null, lag: null };
      const findings = (await source.diagnose?.(request)) ?? [];
      for (const finding of findings) assertExplained(finding);
      await source.offsets(memoryOffsets()).close();
      return new Map(findings.map((finding) => [finding.check, finding]));
    };
    const results = (findings: Map<string, Finding>): Record<string, string> =>
      Object.fromEntries([...findings].map(([check, { result }]) => [check, result]));

    it('and each thing is told: what one broker has, what is missing, and what is set otherwise', async () => {
      await using stage = await Stage.open(2, { 'cleanup.policy': 'compact' });
      const found = results(await look(stage.options()));
      expect(found).toMatchObject({
        ...{
          'kafka-version': 'pass',
          'kafka-topic': 'pass',
          'kafka-leaders': 'pass',
          'kafka-in-sync': 'pass',
        },
        ...{ 'kafka-replication': 'warn', 'kafka-min-in-sync': 'warn', 'kafka-unclean-election': 'pass' },
        ...{
          'kafka-cleanup': 'warn',
          'kafka-retention': 'pass',
          'kafka-group': 'pass',
          'kafka-session': 'pass',
        },
        ...{ 'kafka-offsets-retention': 'pass', 'kafka-metadata': 'pass' },
      });
      const other = await look(stage.options({ topic: `${stage.topic}-x`, sessionTimeout: 45_000, metadataBytes: 5_000 })); // prettier-ignore
      expect(results(other)).toMatchObject({ 'kafka-topic': 'fail', 'kafka-session': 'fail', 'kafka-metadata': 'warn' }); // prettier-ignore
      expect(other.has('kafka-cleanup')).toBe(false);
    });

    it('and a group that is behind what the topic still has fails', async () => {
      await using stage = await Stage.open();
      await stage.produce([0, 'a'], [0, 'b']);
      await stage.commits().commit([{ partition: 0, offset: 0, metadata: null }], null);
      expect((await look(stage.options())).get('kafka-history')?.result).toBe('pass');
      await deleteRecords(stage, 0, 2);
      const gone = (await look(stage.options())).get('kafka-history');
      expect([gone?.result, gone?.found]).toEqual([
        'fail',
        'partition 0 begins at offset 2, but the pipeline needs 0',
      ]);
    });
  });
});
