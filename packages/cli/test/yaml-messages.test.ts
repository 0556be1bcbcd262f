import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { CODE } from '../../../test/integration/shared/code-in-messages.js';
import { loadYaml } from '../src/config/yaml/load-yaml.js';

type Fields = Record<string, unknown>;

const OUTBOX = { table: 't', id: 'id', key: 'k' };
const BASE = {
  name: 'orders',
  source: { postgres: { url: 'postgres://a@127.0.0.1/a', outbox: OUTBOX } },
  offsets: { file: { directory: 'offsets' } },
  handle: { webhook: { url: 'http://127.0.0.1/', secret: null } },
};
const KAFKA = {
  brokers: '127.0.0.1:9092',
  topic: 'a',
  sasl: { mechanism: 'PLAIN', username: 'a', password: 'b' },
};
const RELAYS = {
  relayNats: { url: 'nats://127.0.0.1', subject: 'a' },
  relayRabbitmq: { url: 'amqp://127.0.0.1', queue: 'a' },
  relaySqs: { queueUrl: 'https://127.0.0.1/1/a.fifo' },
  relaySns: { topicArn: 'arn:aws:sns:eu-west-1:123456789012:a.fifo' },
  relayPubsub: { topic: 'projects/shop/topics/orders' },
};
const VARIANTS: Fields[] = [
  {
    retry: {},
    groups: { by: 'table' },
    filter: { types: ['a'] },
    deadLetters: { postgres: { url: 'postgres://a@127.0.0.1/a' } },
  },
  { source: { mysql: { url: 'mysql://a@127.0.0.1/a', outbox: OUTBOX } } },
  { source: { kafka: KAFKA } },
  { offsets: { redis: { url: 'redis://127.0.0.1' } } },
  { handle: { relayKafka: KAFKA } },
  ...Object.entries(RELAYS).map(([name, options]) => ({ handle: { [name]: options } })),
];

function errorOf(config: Fields): string {
  try {
    loadYaml('strandline.yaml', undefined, {
      text: JSON.stringify(config),
      variable: () => '',
      overrides: {},
    });
    return '';
  } catch (error) {
    return (error as Error).message;
  }
}

function withValue(fields: Fields, [name = '', ...rest]: readonly string[], value: unknown): Fields {
  return { ...fields, [name]: rest.length === 0 ? value : withValue(fields[name] as Fields, rest, value) };
}

function mappingsIn(fields: Fields, path: readonly string[] = []): (readonly string[])[] {
  const inner = Object.entries(fields).flatMap(([name, value]) =>
    value?.constructor === Object ? mappingsIn(value as Fields, [...path, name]) : [],
  );
  return [path, ...inner];
}

test('no error for a wrong value of any option offers code', () => {
  const errors = VARIANTS.flatMap((variant, index) => {
    const config = { ...BASE, ...variant };
    return mappingsIn(index === 0 ? config : variant).flatMap((path) => {
      const unknown = errorOf(withValue(config, [...path, 'zzzzzzzzzzzz'], 1));
      const names = /The options are ([\w, ]+)\./.exec(unknown)?.[1]?.split(', ') ?? [];
      const wrong = names.flatMap((name) =>
        [[[]], 'x: y'].map((value) => errorOf(withValue(config, [...path, name], value))),
      );
      return [unknown, ...wrong];
    });
  });
  expect(errors.filter(Boolean).length).toBeGreaterThan(400);
  expect([...new Set(errors.filter((text) => CODE.test(text)))]).toEqual([]);
});

test.each([
  ['onReplayStart', 'add clearsOnRebuild: true'],
  ['threads', 'raise concurrency'],
  ['load', 'name a webhook or relay'],
  ['log', 'LOG_LEVEL'],
])('%s is refused with what YAML has instead', (name, remedy) => {
  expect(errorOf({ ...BASE, [name]: true })).toMatch(
    new RegExp(`${name} is not an option in YAML.*${remedy}`),
  );
});

test('a config in which init has written onPartialReplay still loads', () => {
  expect(errorOf({ ...BASE, onPartialReplay: 'refuse' })).toBe('');
  expect(errorOf({ ...BASE, onPartialReplay: 'warn' })).toContain('is gone');
});

test.each([
  ['clearsOnRebuild', { clearsOnRebuild: true }],
  ['handle.clearsOnRebuild', { handle: { ...BASE.handle, clearsOnRebuild: true } }],
])('a misplaced %s is shown its place', (field, fields) => {
  expect(errorOf({ ...BASE, ...fields })).toContain(
    ` ${field} is not an option here. If it is an option of handle.webhook, indent it`,
  );
});

test.each(Object.entries({ ...BASE.handle, ...RELAYS }))(
  '%s needs clearsOnRebuild for a rebuild',
  async (name, options) => {
    await using database = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(database, 'listening');
    const address = `127.0.0.1:${String((database.address() as AddressInfo).port)}`;
    const source = { postgres: { url: `postgres://a@${address}/a`, outbox: OUTBOX } };
    const refusalOf = async (more: Fields): Promise<unknown> => {
      const text = JSON.stringify({ ...BASE, source, handle: { [name]: { ...options, ...more } } });
      await using pipeline = loadYaml('a.yaml', undefined, { text, variable: () => '', overrides: {} })[0];
      return await pipeline?.rebuild({}).catch((error: unknown) => (error as Error).message);
    };
    const refusal = await refusalOf({});
    expect(refusal).toContain('add clearsOnRebuild: true');
    expect(refusal).not.toMatch(CODE);
    // It gets as far as the database, which ends every connection.
    expect(await refusalOf({ clearsOnRebuild: true })).toContain(address);
  },
);

test('relayKafka has no clearsOnRebuild, and says why it cannot be rebuilt', async () => {
  const handle = { relayKafka: { ...KAFKA, clearsOnRebuild: true } };
  expect(errorOf({ ...BASE, handle })).toContain('clearsOnRebuild is not an option');
  const text = JSON.stringify({ ...BASE, handle: { relayKafka: KAFKA } });
  await using pipeline = loadYaml('a.yaml', undefined, { text, variable: () => '', overrides: {} })[0];
  const refusal = await pipeline?.rebuild({}).catch((error: unknown) => (error as Error).message);
  expect(refusal).toContain('Kafka records have no run id');
  expect(refusal).not.toMatch(CODE);
});
