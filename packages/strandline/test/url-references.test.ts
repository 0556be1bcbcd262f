import { afterEach, expect, test, vi } from 'vitest';
import {
  deadLetters,
  kafka,
  mysql,
  postgres,
  postgresPoolOptions,
  redisOffsets,
  relayNats,
  relayRabbitmq,
  relaySqs,
  webhook,
} from '../src/index.js';

const outbox = { preset: 'strandline' } as const;
const login = (scheme: string, password: string): string => `${scheme}://user:${password}@127.0.0.1:1/0`;

const FACTORIES: Readonly<Record<string, (secret: string) => unknown>> = {
  postgres: (secret) => postgres({ url: login('postgres', secret), outbox }),
  'postgres, as a parameter': (secret) =>
    postgres({ url: `postgres://u@127.0.0.1/d?password=${secret}`, outbox }),
  'postgres, in connection': (secret) =>
    postgres({ connection: { connectionString: login('postgres', secret) }, outbox }),
  mysql: (secret) => mysql({ url: login('mysql', secret), outbox }),
  deadLetters: (secret) => deadLetters({ mysql: { connection: { uri: login('mysql', secret) } } }),
  redisOffsets: (secret) => redisOffsets({ url: login('redis', secret) }),
  'a Redis cluster': (secret) => redisOffsets({ cluster: { nodes: [login('redis', secret)] } }),
  webhook: (secret) => webhook({ url: `http://127.0.0.1:1/hook?token=${secret}`, secret: null }),
  'a proxy from the environment': (secret) => {
    vi.stubEnv('http_proxy', `http://user:${secret}@127.0.0.1:1`).stubEnv('https_proxy', '');
    return webhook({ url: 'http://127.0.0.1:1', secret: null, proxy: 'env' });
  },
  relayRabbitmq: (secret) => relayRabbitmq({ url: login('amqp', secret), queue: 'orders' }),
  relayNats: (secret) => relayNats({ url: `nats://user:${secret}@127.0.0.1:1`, subject: 'orders.${key}' }),
  relaySqs: (secret) => relaySqs({ queueUrl: `http://127.0.0.1:1/${secret}/orders.fifo`, region: 'local' }),
  'a pool': (secret) => postgresPoolOptions(login('postgres', secret)),
};

const REFERENCES = [
  '${HUNTER}',
  'a${hunter}b',
  '${HUNTER:-hunter}',
  '$%7BHUNTER%7D',
  '${{ secrets.HUNTER }}',
  '$(HUNTER)',
  '$HUNTER',
  '$HUNTER$TWO',
  'a-$hunter_two',
  '%HUNTER%',
  '{{ .Values.hunter }}',
];
const PASSWORDS = [
  'pa$$word',
  'pa$SWORD',
  '$ecret',
  '$2b$10$ABC',
  'a${b',
  'A$',
  '%C3%A9',
  '%24%7BNAME%7D',
  '%24NAME',
];

afterEach(() => {
  vi.unstubAllEnvs();
});

test.each(Object.entries(FACTORIES))('%s refuses a reference in a URL, and does not print it', (_, build) => {
  for (const reference of REFERENCES)
    expect(() => build(reference), reference).toThrow(/^(?!.*hunter).*unexpanded reference.*%24/is);
});

test.each(Object.entries(FACTORIES))(
  '%s accepts other dollar signs, and an encoded reference',
  (_, build) => {
    for (const password of PASSWORDS) expect(() => build(password), password).not.toThrow();
  },
);

test('a reference in place of a host or a whole URL is named as the cause', () => {
  expect(() => postgres({ url: '${DATABASE_URL}', outbox })).toThrow(
    'postgres.url must not contain an unexpanded',
  );
  expect(() => kafka({ brokers: ['$BROKER:9092'], topic: 'orders' })).toThrow('unexpanded reference');
});
