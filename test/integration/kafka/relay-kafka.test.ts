import { createOutbox, insertRows, testDatabase, testKafka, TestLog, waitUntil } from '@strandline/test-kit';
import {
  definePipeline,
  memoryOffsets,
  postgres,
  relayKafka,
  type HandlerContext,
  type OutboxEvent,
  type RelayKafkaOptions,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { KafkaProxy, type Fate } from './kafka-proxy.js';

type Relay = ReturnType<typeof relayKafka>;

const quick = { requestTimeout: 1_000, connectTimeout: 1_000 };

function event(key: string, id: number | string, overrides: Partial<OutboxEvent> = {}): OutboxEvent {
  const payloadText = overrides.payloadText ?? JSON.stringify({ key, id });
  return {
    ...{ id: String(id), key, type: 'Placed', payloadText, payloadFormat: 'json' },
    ...{ headers: {}, headersText: null, columns: {}, position: `0/${String(id)}`, table: 'public.outbox' },
    transaction: { id: '7', ordinal: 1, commitTime: '2026-01-01T00:00:00.123456Z' },
    bytes: 100,
    payload: JSON.parse(payloadText) as unknown,
    ...overrides,
  };
}

function contextOf(log = new TestLog(), signal = new AbortController().signal): HandlerContext {
  return {
    ...{ pipeline: 'shop', replay: false, attempt: 1, idempotencyKey: '', settledBefore: null },
    ...{ log, signal, idempotencyKeyOf: ({ id }) => id, retryAfter: () => undefined },
  };
}

/** Publishes so many events of so many keys as a pipeline does: one at a time of each key, the keys in parallel. */
async function publish(relay: Relay, keys: number, perKey: number, ctx = contextOf()): Promise<void> {
  await Promise.all(
    Array.from({ length: keys }, async (_, key) => {
      for (let version = 1; version <= perKey; version += 1) {
        await relay(event(`key ${String(key)}`, version), ctx);
      }
    }),
  );
}

/** The ids of the records of each key, in their order. */
function idsByKey(
  records: readonly { readonly key: unknown; readonly headers: unknown }[],
): Record<string, number[]> {
  const ids: Record<string, number[]> = {};
  for (const { key, headers } of records) {
    const { id } = headers as { id: unknown };
    (ids[String(key)] ??= []).push(Number(id));
  }
  return ids;
}

function upTo(perKey: number, keys: number): Record<string, number[]> {
  const all = Array.from({ length: perKey }, (_, index) => index + 1);
  return Object.fromEntries(Array.from({ length: keys }, (_, key) => [`key ${String(key)}`, all]));
}

function failureOf(promise: Promise<unknown>): Promise<Error & { code?: string }> {
  return promise.then(
    () => {
      throw new Error('It was expected to fail.');
    },
    (error: unknown) => error as Error,
  );
}

async function using<T>(relay: Relay, work: (relay: Relay) => Promise<T>): Promise<T> {
  try {
    return await work(relay);
  } finally {
    await relay.close();
  }
}

describe('a relay to Kafka', () => {
  describe('the order of a key', () => {
    test.each<readonly [string, (request: number) => Fate]>([
      ['answers are lost', (request) => (request % 3 === 0 ? 'lose answer' : 'pass')],
      ['requests are lost', (request) => (request % 3 === 0 ? 'lose request' : 'pass')],
      ['answers never come', (request) => (request === 4 || request === 9 ? 'no answer' : 'pass')],
      ['requests come when their copies are long there', (request) => (request % 4 === 0 ? 'late' : 'pass')],
    ])('holds, without gap and double, when %s', async (_, fate) => {
      await using kafka = await testKafka();
      await using proxy = await KafkaProxy.start(kafka.brokers);
      const topic = await kafka.topic(3);
      proxy.fate = fate;
      await using(relayKafka({ brokers: proxy.brokers, topic, ...quick }), async (relay) => {
        await publish(relay, 12, 20);
        await proxy.deliverLate();
      });
      expect(proxy.requests).toBeGreaterThan(20);
      expect(idsByKey(await kafka.records(topic))).toEqual(upTo(20, 12));
    });

    test('holds for batches of a key, of which one event is refused: none behind it is there', async () => {
      await using kafka = await testKafka();
      const topic = await kafka.topic(3, { 'max.message.bytes': '2000' });
      await using(relayKafka({ brokers: kafka.brokers, topic }), async (relay) => {
        const large = event('key 0', 3, { payloadText: JSON.stringify('x'.repeat(3_000)) });
        const batch = [event('key 0', 1), event('key 0', 2), large, event('key 0', 4), event('key 0', 5)];
        const failing = failureOf(relay(batch, contextOf()));
        // Neighbours of the same request go on.
        await publish(relay, 12, 1);
        expect(await failing).toMatchObject({ name: 'PermanentError', code: 'RELAY_TOO_LARGE' });
        const there = idsByKey(await kafka.records(topic));
        expect(there['key 0']?.toSorted()).toEqual(
          there['key 0']?.toSorted().slice(0, there['key 0'].length),
        );
        expect(there['key 0']).not.toEqual(expect.arrayContaining([4]));
        expect(Object.keys(there)).toHaveLength(12);
      });
    });
  });

  test('what a former owner has under way is refused once its successor has published', async () => {
    await using kafka = await testKafka();
    await using proxy = await KafkaProxy.start(kafka.brokers);
    const topic = await kafka.topic(1);
    const stopping = new AbortController();
    const ctx = contextOf(new TestLog(), stopping.signal);
    const successorCtx = contextOf();
    // A name of the test's own: another test's producer must not be taken for one of these.
    const transactionalId = kafka.name;
    await using(relayKafka({ brokers: proxy.brokers, topic, transactionalId, ...quick }), async (former) => {
      await former(event('key', 1), ctx);
      proxy.fate = () => 'late';
      const before = proxy.requests;
      const cutOff = failureOf(former(event('key', 2), ctx));
      await waitUntil('it is under way', () => proxy.requests > before);
      await using(relayKafka({ brokers: kafka.brokers, topic, transactionalId }), async (successor) => {
        for (const id of [1, 2, 3]) await successor(event('key', id), successorCtx);
        expect(await proxy.deliverLate()).toBeGreaterThan(0);
        // It tries again by itself, too, and is told that another one has its place.
        proxy.fate = () => 'pass';
        await waitUntil('it knows', () => former.status()[0]?.trouble?.code === 'PRODUCER_FENCED');
        await successor(event('key', 4), successorCtx);
      });
      stopping.abort(new Error('the log is another owner’s'));
      expect(await cutOff).toMatchObject({ message: 'the log is another owner’s' });
    });
    expect(idsByKey(await kafka.records(topic))).toEqual({ key: [1, 1, 2, 3, 4] });
  });

  test('an event that is too large for the topic fails, and those that were sent with it do not', async () => {
    await using kafka = await testKafka();
    const topic = await kafka.topic(1, { 'max.message.bytes': '2000' });
    await using(relayKafka({ brokers: kafka.brokers, topic }), async (relay) => {
      const ctx = contextOf();
      const large = event('large', 1, { payloadText: JSON.stringify('x'.repeat(3_000)) });
      const [failure] = await Promise.all([failureOf(relay(large, ctx)), publish(relay, 40, 2, ctx)]);
      expect(failure).toMatchObject({ name: 'PermanentError', code: 'RELAY_TOO_LARGE' });
      expect(failure.message).not.toContain('xxx');
    });
    expect(idsByKey(await kafka.records(topic))).toEqual(upTo(2, 40));
  });

  test('an event for a topic that is not there fails by a code, is retried when it is, and holds up no other', async () => {
    await using kafka = await testKafka();
    const topic = await kafka.topic(2);
    const missing = `${kafka.name}-1-later`;
    const byType = { byType: `${kafka.name}-1\${type}` };
    await using(relayKafka({ brokers: kafka.brokers, topic: byType }), async (relay) => {
      const ctx = contextOf();
      const later = event('key 0', 1, { type: '-later' });
      const [failure] = await Promise.all([
        failureOf(relay(later, ctx)),
        relay(event('key 1', 1, { type: '' }), ctx),
      ]);
      expect(failure).toMatchObject({ name: 'RelayError', code: 'RELAY_TOPIC_MISSING', transient: true });
      await kafka.admin.createTopics({ topics: [missing], partitions: 1, replicas: 1 });
      await waitUntil('the broker tells of the topic', () =>
        relay(later, ctx).then(
          () => true,
          () => false,
        ),
      );
    });
    expect(idsByKey(await kafka.records(topic))).toEqual({ 'key 1': [1] });
    expect(idsByKey(await kafka.records(missing))).toEqual({ 'key 0': [1] });
  });

  test("a record is that of Debezium's outbox event router with StringConverter", async () => {
    await using kafka = await testKafka();
    const topic = await kafka.topic(12);
    const trace = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
    await using(
      relayKafka({ brokers: kafka.brokers, topic: { byAggregate: `${topic.slice(0, -1)}\${aggregate}` } }),
      async (relay) => {
        const ctx = contextOf();
        await relay(
          event('order-1', '406c07f3-26f0-4eea-a50c-109940064b8f', {
            payloadText: '{"id": 1, "total": 12.50, "größe": "ü"}',
            type: 'OrderCreated',
            columns: { aggregatetype: topic.at(-1) ?? '' },
            headersText: 'set',
            headers: { traceparent: trace, tracestate: 'a=1' },
          }),
          ctx,
        );
        await relay(
          event('42', '2', {
            payloadText: null,
            type: null,
            columns: { aggregatetype: topic.at(-1) ?? '' },
          }),
          ctx,
        );
      },
    );
    const records = await kafka.records(topic);
    // Partitions by Java's own Utils.murmur2: see the vectors in packages/kafka/test/relay/murmur2.test.ts.
    expect(records.map(({ partition, key }) => [partition, String(key)])).toEqual([
      [4, '42'],
      [10, 'order-1'],
    ]);
    expect(records[1]).toMatchObject({
      value: '{"id": 1, "total": 12.50, "größe": "ü"}',
      timestamp: Date.parse('2026-01-01T00:00:00.123Z'),
    });
    expect(records.map(({ headers }) => headers)).toEqual([
      { id: '2', position: '0/2' },
      {
        id: '406c07f3-26f0-4eea-a50c-109940064b8f',
        position: '0/406c07f3-26f0-4eea-a50c-109940064b8f',
        eventType: 'OrderCreated',
        traceparent: trace,
        tracestate: 'a=1',
      },
    ]);
    expect(records[0]?.value).toBeNull();
  });

  describe('brokers that do not answer', () => {
    test('pause the log, are told of once, and lose nothing', async () => {
      await using db = await testDatabase();
      await using kafka = await testKafka();
      await using proxy = await KafkaProxy.start(kafka.brokers);
      const topic = await kafka.topic(3);
      const log = new TestLog();
      const relay = relayKafka({ brokers: proxy.brokers, topic, ...quick });
      const { outbox, ...source } = await createOutbox(db);
      await using pipeline = definePipeline({
        name: 'relay',
        source: postgres({ ...source, outbox: { ...outbox, payloadFormat: 'json' } }),
        offsets: memoryOffsets(),
        concurrency: 8,
        window: { events: 50 },
        log,
        handle: relay,
      });
      await pipeline.start();
      const rows = (from: number, count: number) =>
        Array.from({ length: count }, (_, index) => ({
          key: `key ${String(index % 10)}`,
          payload: JSON.stringify({ version: from + Math.floor(index / 10) }),
        }));
      await insertRows(db.pool, rows(1, 20));
      await waitUntil('the first are published', async () => (await kafka.records(topic)).length === 20);
      proxy.isSilent = true;
      await insertRows(db.pool, rows(3, 200));
      await waitUntil('the log is paused', () => pipeline.status().paused === 'window');
      await waitUntil('the relay says why', () => relay.status()[0]?.trouble?.code === 'KAFKA_UNREACHABLE');
      expect(relay.status()).toMatchObject([{ pipeline: 'relay', waiting: 8 }]);
      proxy.isSilent = false;
      proxy.cut();
      await waitUntil(
        'all are published',
        () => pipeline.status().unsettled === 0 && pipeline.status().paused === null,
      );
      await waitUntil('the relay is content', () => relay.status()[0]?.trouble === null);
      await pipeline.stop();
      expect(relay.status()).toEqual([]);
      const versions: Record<string, number[]> = {};
      for (const { key, value } of await kafka.records(topic))
        (versions[String(key)] ??= []).push((JSON.parse(String(value)) as { version: number }).version);
      const all = Array.from({ length: 22 }, (_, index) => index + 1);
      expect(versions).toEqual(
        Object.fromEntries(Array.from({ length: 10 }, (_, key) => [`key ${String(key)}`, all])),
      );
      const lines = log.lines.filter(({ message }) => message.startsWith('Kafka '));
      expect(lines.map(({ level }) => level)).toEqual(['warn', 'info']);
    });

    test('let go of an event whose signal aborts, and what follows comes behind it', async () => {
      await using kafka = await testKafka();
      await using proxy = await KafkaProxy.start(kafka.brokers);
      const topic = await kafka.topic(1);
      await using(relayKafka({ brokers: proxy.brokers, topic, ...quick }), async (relay) => {
        await relay(event('key 0', 1), contextOf());
        proxy.fate = () => 'late';
        const lost = new AbortController();
        const given = failureOf(relay(event('key 0', 2), contextOf(new TestLog(), lost.signal)));
        await waitUntil('it was tried', () => proxy.requests > 1);
        lost.abort(new Error('not ours any more'));
        expect((await given).message).toBe('not ours any more');
        proxy.fate = () => 'pass';
        await relay(event('key 0', 3), contextOf());
        expect(await proxy.deliverLate()).toBeGreaterThan(0);
      });
      // The broker refuses the copies: they are of an epoch that is over.
      // A request that was sent just before the abort may have reached the proxy after its change, ahead of the next event.
      expect(idsByKey(await kafka.records(topic))['key 0']?.join()).toMatch(/^1,(2,)?3$/);
    });
  });

  test('every compression is read as it was written', async () => {
    await using kafka = await testKafka();
    const topic = await kafka.topic(1);
    for (const compression of ['gzip', 'snappy', 'lz4'] satisfies RelayKafkaOptions['compression'][]) {
      await using(relayKafka({ brokers: kafka.brokers, topic, compression }), (relay) =>
        relay(
          [1, 2, 3].map((id) => event(compression, id)),
          contextOf(),
        ),
      );
    }
    expect(idsByKey(await kafka.records(topic))).toEqual({
      gzip: [1, 2, 3],
      snappy: [1, 2, 3],
      lz4: [1, 2, 3],
    });
  });

  test('diagnose tells what is missing', async () => {
    await using kafka = await testKafka();
    const topic = await kafka.topic(2);
    const look = async (options: RelayKafkaOptions) => {
      const request = { pipeline: 'shop', signal: new AbortController().signal, log: new TestLog() };
      const findings = await relayKafka(options).diagnose(request);
      return Object.fromEntries(findings.map(({ check, result }) => [check, result]));
    };
    expect(await look({ brokers: kafka.brokers, topic })).toEqual({
      'relay-reachable': 'pass',
      'relay-encrypted': 'pass',
      'relay-topic': 'pass',
      'relay-privilege': 'pass',
      'relay-replicas': 'warn',
      'relay-message-size': 'pass',
    });
    expect(await look({ brokers: kafka.brokers, topic: `${topic}-none` })).toMatchObject({
      'relay-topic': 'fail',
    });
    expect(await look({ brokers: '127.0.0.1:1' })).toEqual({
      'relay-reachable': 'fail',
      'relay-encrypted': 'pass',
      'relay-rule': 'pass',
    });
  });
});
