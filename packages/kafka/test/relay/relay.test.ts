import type { HandlerContext } from '@strandline/core';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { relayKafka, type KafkaRelay } from '../../src/relay/relay.js';
import { context, event, failureOf, testLog } from './fixtures.js';
import { ScriptedBroker } from './scripted-broker.js';

const relays: KafkaRelay[] = [];

afterEach(async () => {
  await Promise.all(relays.splice(0).map((relay) => relay.close()));
});

function relayTo({ address: brokers, topic }: ScriptedBroker, requestTimeout = 500): KafkaRelay {
  const relay = relayKafka({ brokers, topic, requestTimeout, connectTimeout: 500 });
  relays.push(relay);
  return relay;
}

const publish = (relay: KafkaRelay, name: string, ctx: HandlerContext = context()): Promise<void> =>
  relay(event({ id: name, payloadText: name }), ctx);

describe('an event that the relay reports as published is in the topic', () => {
  test.each(['TOPIC_AUTHORIZATION_FAILED', 'UNKNOWN_TOPIC_OR_PARTITION'])(
    'even if a broker briefly reports %s',
    async (topicError) => {
      await using broker = await ScriptedBroker.start();
      const relay = relayTo(broker);
      await publish(relay, 'first');
      broker.topicError = topicError;
      // A broken connection triggers a metadata refresh.
      broker.cut();
      const second = publish(relay, 'second');
      const lookups = broker.count('metadata');
      await vi.waitUntil(() => broker.count('metadata') > lookups);
      broker.topicError = null;
      await second;
      await publish(relay, 'third');
      expect(broker.log.names).toEqual(['first', 'second', 'third']);
    },
  );

  test('even if the broker wrote the previous batch and then reported an internal error', async () => {
    await using broker = await ScriptedBroker.start();
    const relay = relayTo(broker);
    const { produce } = broker;
    broker.produce = (batch) => {
      produce(batch);
      broker.produce = produce;
      return 'UNKNOWN_SERVER_ERROR';
    };
    await publish(relay, 'first');
    await publish(relay, 'second');
    expect(broker.log.names).toEqual(['first', 'second']);
  });
});

test('retrying a batch after one event was rejected duplicates no event', async () => {
  await using broker = await ScriptedBroker.start();
  const relay = relayTo(broker);
  const batch = ['1', '2', 'LARGE', '4'].map((name) => event({ id: name, payloadText: name }));
  expect(await failureOf(relay(batch, context()))).toMatchObject({ code: 'RELAY_TOO_LARGE' });
  // The pipeline retries the events one by one to find the failing one.
  for (const one of batch) await relay([one], context()).catch(() => undefined);
  expect(broker.log.names).toEqual(['1', '2', '4']);
});

test('an event whose signal aborts during the topic lookup is not published', async () => {
  await using broker = await ScriptedBroker.start();
  const relay = relayTo(broker);
  const lost = new AbortController();
  broker.beforeMetadata = () => {
    lost.abort(new Error('ownership lost'));
    return Promise.resolve();
  };
  const given = failureOf(publish(relay, 'first', context({ signal: lost.signal })));
  expect((await given).message).toBe('ownership lost');
  await publish(relay, 'second');
  expect(broker.log.names).toEqual(['second']);
});

test('a replay does not take the transactional id of its running pipeline', async () => {
  await using broker = await ScriptedBroker.start();
  const relay = relayKafka({ brokers: broker.address, topic: broker.topic, transactionalId: 'mine' });
  relays.push(relay);
  await publish(relay, 'again', context({ pipeline: 'a-replay', replay: true }));
  expect(broker.count('findCoordinator')).toBe(0);
  await publish(relay, 'live');
  expect(broker.count('findCoordinator')).toBe(1);
});

test('a rebuild warns once, and its pending events do not take the transactional id either', async () => {
  await using broker = await ScriptedBroker.start();
  const relay = relayKafka({ brokers: broker.address, topic: broker.topic, transactionalId: 'mine' });
  relays.push(relay);
  const [log, replayRun] = [testLog(), { id: 'run', rebuilds: 'shop', isRebuild: true } as const];
  for (const replay of [false, true])
    await publish(relay, 'again', context({ pipeline: 'shop-replay', replay, replayRun, log }));
  expect(log.lines).toEqual([expect.stringContaining('drops it')]);
  expect(broker.count('findCoordinator')).toBe(0);
  await publish(relay, 'left to the live pipeline', context({ replayRun }));
  expect(broker.count('findCoordinator')).toBe(1);
});

test('a missing leader is logged once, and so is the recovery', async () => {
  await using broker = await ScriptedBroker.start();
  const relay = relayTo(broker);
  const log = testLog();
  broker.isLed = false;
  const waiting = publish(relay, 'first', context({ log }));
  await vi.waitUntil(() => relay.status()[0]?.trouble?.code === 'LEADER_NOT_AVAILABLE');
  broker.isLed = true;
  await waiting;
  expect(relay.status()[0]?.trouble).toBeNull();
  expect(log.lines.map((line) => line.split(' ')[0])).toEqual(['warn', 'info']);
});

test.each([
  ['no leader', 'LEADER_NOT_AVAILABLE', false],
  ['too few replicas', 'NOT_ENOUGH_REPLICAS', false],
  ['disk is full', 'KAFKA_STORAGE_ERROR', true],
])('a call that times out names the outage: %s', async (cause, code, acrossKeys) => {
  await using broker = await ScriptedBroker.start();
  const relay = relayTo(broker);
  broker.isLed = code !== 'LEADER_NOT_AVAILABLE';
  broker.produce = () => code;
  const timeout = new AbortController();
  const errors: unknown[] = [];
  const fail = (_: unknown, error: unknown): void => void errors.push(error);
  const ctx = { ...context({ signal: timeout.signal }), acrossKeys, fail };
  const call = relay(acrossKeys ? [event()] : event(), ctx).catch((error: unknown) => errors.push(error));
  await vi.waitUntil(() => relay.status()[0]?.trouble?.code === code, 30_000);
  timeout.abort(Object.assign(new Error(), { code: 'HANDLER_TIMEOUT' }));
  await call;
  expect(errors).toMatchObject([{ code: 'RELAY_UNAVAILABLE', isKnownOutage: true }]);
  expect(String(errors[0])).toContain(cause);
});

test('a relay that is closed with a request in flight disconnects, and does not reconnect', async () => {
  await using broker = await ScriptedBroker.start();
  const { produce } = broker;
  const relay = relayTo(broker, 30_000);
  await publish(relay, 'first');
  const connections = broker.connected;
  broker.produce = () => 'silence';
  const lost = new AbortController();
  const given = failureOf(publish(relay, 'second', context({ signal: lost.signal })));
  await vi.waitUntil(() => broker.count('produce') === 2);
  lost.abort(new Error('stopped'));
  await given;
  await relay.close();
  await vi.waitUntil(() => broker.connected === 0);
  // Only the new relay is connected.
  broker.produce = produce;
  await publish(relayTo(broker), 'third');
  expect(broker.connected).toBe(connections);
});
