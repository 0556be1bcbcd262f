// Judgements of answers that the brokers and emulators of the tests do not give.
import type { Finding } from '@strandline/core';
import { expect, test } from 'vitest';
import { pubsubError } from '../src/relay/pubsub/failures.js';
import { checkTopic, judgeEndpoint } from '../src/relay/pubsub/topology.js';
import { checkTopology } from '../src/relay/rabbitmq/topology.js';
import { validate } from '../src/relay/rabbitmq/options.js';
import { CLIENT_PACKAGES, judgePeers, type RelayName } from '../src/relay/shared/peers.js';
import { TestReceiver } from './webhook/test-receiver.js';

const complaints = (findings: readonly Finding[]): string =>
  findings.flatMap(({ result, found }) => (result === 'pass' ? [] : found)).join('\n');

const SAFE = { 'x-single-active-consumer': true, 'x-delivery-limit': 1_000_000 };
const limited = (overflow: string): object => ({ 'x-max-length': 5, 'x-overflow': overflow });

test.each([
  ['4.2.5', 'direct', 'quorum', limited('reject-publish'), { overflow: 'drop-head' }, /drop messages/],
  ['4.2.5', 'direct', 'quorum', limited('drop-head'), { overflow: 'reject-publish' }, /^$/],
  ['4.2.5', 'direct', 'classic', limited('drop-head'), { overflow: 'reject-publish' }, /drop messages/],
  ['4.2.5', 'direct', 'classic', limited('reject-publish-dlx'), { overflow: 'drop-head' }, /^$/],
  ['4.2.5', 'direct', 'quorum', {}, { expires: 60_000 }, /drop messages/],
  ['4.2.5', 'x-modulus-hash', 'quorum', { 'x-delivery-limit': -1 }, {}, /keys can move[^]*limit -1/],
  ['4.3.0', 'x-modulus-hash', 'quorum', { 'x-delivery-limit': -1 }, {}, /^$/],
  ['4.10.1', 'direct', 'quorum', {}, { 'delayed-retry-type': 'all' }, /delayed retry/],
])('RabbitMQ %s, a %s exchange, a %s queue with %j and the policy %j', async (...row) => {
  const [version, exchange, type, given, policy, expected] = row;
  const answers: Record<string, unknown> = {
    '/api/overview': { rabbitmq_version: version },
    '/api/exchanges/%2F/e': { type: exchange },
    '/api/exchanges/%2F/e/bindings/source': [
      { destination: 'q', destination_type: 'queue', routing_key: '0' },
    ],
    '/api/queues/%2F/q': {
      name: 'q',
      type,
      durable: true,
      arguments: { ...SAFE, ...given },
      effective_policy_definition: policy,
    },
  };
  await using api = await TestReceiver.listen();
  api.react = (_, response) => response.end(JSON.stringify(answers[response.req.url ?? '']));
  const options = validate({
    url: 'amqp://127.0.0.1',
    managementUrl: api.url(''),
    exchange: 'e',
    partitions: 1,
  });
  expect(complaints(await checkTopology(options, new AbortController().signal))).toMatch(expected);
});

test('the installed clients are the tested ones, and another version gets a warning', () => {
  expect(Object.keys(CLIENT_PACKAGES).flatMap((relay) => judgePeers(relay as RelayName))).toEqual([]);
  expect(complaints(judgePeers('relayNats', '@nats-io/jetstream@3.1 not-installed@1'))).toMatch(
    /^@nats-io\/jetstream is version 3\.5\.\d+, and relayNats is tested with 3\.1\.x$/,
  );
});

test.each([
  [14, '', { code: 'BROKER_UNAVAILABLE', isKnownOutage: true }],
  [13, '', { code: 'BROKER_UNAVAILABLE', isKnownOutage: true }],
  [8, 'Quota exceeded', { code: 'BROKER_REJECTED', isKnownOutage: true }],
  [9, 'The KMS key is disabled', { code: 'BROKER_REJECTED', isKnownOutage: true }],
  [7, '', { code: 'BROKER_PRIVILEGE', transient: true }],
  [400, 'Getting metadata from plugin failed with error: invalid_grant', { code: 'BROKER_PRIVILEGE' }],
  [3, 'Request payload size exceeds the limit', { code: 'BROKER_TOO_LARGE', name: 'PermanentError' }],
  [3, 'Invalid data in message', { code: 'BROKER_REJECTED', name: 'PermanentError' }],
])("Pub/Sub's status %i, %s", (code, text, expected) => {
  const error = pubsubError('The topic', Object.assign(new Error(`${text} hunter2`), { code }));
  expect(error).toMatchObject(expected);
  expect(error.message).not.toContain('hunter2');
});

test('Pub/Sub passes no check of what the account may not read', async () => {
  const results = async (describeTopic: () => Promise<object>): Promise<string[]> => {
    const connection = { describeTopic, subscriptions: () => Promise.resolve([null]) };
    return (await checkTopic(connection as never, 'orders')).map(({ result }) => result);
  };
  expect(await results(() => Promise.reject(pubsubError('The topic', { code: 7 })))).toEqual(['warn']);
  expect(await results(() => Promise.resolve({ names: ['foreign'] }))).toEqual([
    'pass',
    'warn',
    'warn',
    'warn',
  ]);
});

test.each([
  ['pubsub.googleapis.com', /several regions/],
  ['europe-west1-pubsub.googleapis.com', /^$/],
])('the endpoint %s', (host, expected) => {
  expect(complaints(judgeEndpoint({ host } as never))).toMatch(expected);
});
