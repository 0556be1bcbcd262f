import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { findConfig } from '../src/config/find-config.js';
import { describeError } from '../src/output/print-error.js';
import { readConfig } from '../src/config/read-config.js';
import { readYaml } from '../src/config/yaml/document.js';

const SECRET = 'hunter2-hunter2';
const CONFIG = `name: orders
source:
  postgres: { url: \${Y_URL}, outbox: { preset: strandline } }
offsets:
  file: { directory: offsets }
handle:
  webhook: { url: 'http://127.0.0.1/events', secret: null }
`;

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'strandline-yaml-'));
  vi.stubEnv('Y_URL', `postgresql+psycopg://shop:${SECRET}@127.0.0.1/shop`);
  vi.stubEnv('Y_SECRET', SECRET);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

const noWarning = (message: string): void => expect.fail(message);

function write(text: string): string {
  writeFileSync(path.join(folder, 'strandline.yaml'), text);
  return findConfig(undefined, folder, noWarning);
}

async function load(text: string): Promise<{ readonly names: readonly string[]; readonly error: string }> {
  let error = '';
  const config = await readConfig(
    write(text),
    (thrown, where) => {
      error = describeError(thrown, { where, verbose: true });
    },
    noWarning,
  );
  return { names: config?.pipelines.map(({ name }) => name) ?? [], error };
}

test.each([
  ['a webhook', CONFIG],
  ['a byte order mark, CRLF and a blank line with a tab', `\uFEFF${CONFIG.replaceAll('\n', '\r\n\t \r\n')}`],
  [
    'brackets that close below their fields',
    `${CONFIG}filter:\n  types: [\n    a,\n    b,\n  ]\nbatch: {\n  max: 5\n}\n`,
  ],
  ['CR', CONFIG.replaceAll('\n', '\r')],
  [
    'units, a filter and batches',
    `${CONFIG}handlerTimeout: 30s\nwindow: { bytes: 64MB }\nfilter: { types: [a] }\nbatch: { max: 5 }`,
  ],
  [
    'dead letters and history',
    `${CONFIG}deadLetters: { postgres: { url: \${Y_URL} } }\nhistory: { retention: 7d }`,
  ],
  [
    'a Kafka relay',
    CONFIG.replace(/webhook:.*/, "relayKafka: { brokers: '127.0.0.1:9092', topic: { byType: e.${type} } }"),
  ],
  ['batches across keys', `${CONFIG}batch: { across: keys, maxBytes: 1MB, linger: 5ms }`],
  [
    'a JSON path',
    CONFIG.replace('preset: strandline', 'table: t, id: id, key: { column: body, path: order.id }'),
  ],
  ['groups', `${CONFIG}groups: { by: { header: tenant }, concurrency: 4, rateLimit: 0.5 }`],
  ['groups by table', `${CONFIG}groups: { by: table }`],
  ['groups by a column whose name is a number', `${CONFIG}groups: { by: { column: 007 } }`],
  ['several tables', CONFIG.replace('outbox: {', "outboxes: { table: 'tenant_*.outbox',")],
])('loads a pipeline with %s', async (_, text) => {
  expect(await load(text)).toEqual({ names: ['orders'], error: '' });
});

test('several pipelines can share options through anchors', async () => {
  const shared = `x-shared: &shared\n${CONFIG.replaceAll(/^/gm, '  ')}\npipelines:\n  - <<: *shared\n  - <<: *shared\n`;
  expect((await load(`${shared}    name: other`)).names).toEqual(['orders', 'other']);
  expect((await load(shared)).error).toContain('pipelines[1].name is the name of an earlier pipeline');
  expect((await load(`${shared}    concurrency: 0`)).error).toContain('pipelines[1].concurrency');
});

test('an anchor can be used by any number of pipelines', async () => {
  const uses = Array.from({ length: 150 }, (_, n) => `  - { <<: *shared, name: p${String(n)} }\n`);
  const text = `x-shared: &shared\n${CONFIG.replaceAll(/^/gm, '  ')}\npipelines:\n${uses.join('')}`;
  expect((await load(text)).names).toHaveLength(150);
  expect((await load(text.replace('secret:', 'secert:'))).error).toContain(
    'line 8: pipelines[0].handle.webhook.secert is not an option. Did you mean secret?',
  );
});

/** Anchors of which each uses the one before it. */
function chain(levels: number, first: string, next: (alias: string) => string): string {
  const rest = Array.from(
    { length: levels },
    (_, n) => `x-${String(n + 1)}: &a${String(n + 1)} ${next(`*a${String(n)}`)}\n`,
  );
  return `x-0: &a0 ${first}\n${rest.join('')}filter: *a${String(levels)}\n`;
}

test.each([
  ['lists that double', chain(60, 'a', (alias) => `[${alias}, ${alias}]`), 'beyond 250,000 values'],
  ['deep nesting', chain(30, 'a', (alias) => `[[[[${alias}]]]]`), '100 levels'],
  ['a cycle', 'filter: &a [*a]', 'none inside its own anchor'],
  ['a merge of text', 'x-a: &a text\nfilter: { <<: *a }', 'line 9 is not valid YAML (cannot merge mappings)'],
])('refuses aliases with %s', async (_, text, problem) => {
  const { error } = await load(CONFIG + text);
  expect(error).toContain('CLI_CONFIG_INVALID');
  expect(error).toContain(problem);
});

test('merges that double take no time', async () => {
  const merges = chain(60, '{ types: [a] }', (alias) => `{ <<: [${alias}, ${alias}] }`);
  expect(await load(CONFIG + merges)).toEqual({ names: ['orders'], error: '' });
});

test.each([
  `${CONFIG}concurrency: "16"\nretry: { attempts: '5', factor: "1.5" }\nmaxPerKey: \${Y_UNSET:-.inf}`,
  `${CONFIG}breaker: { keys: "3" }\nbatch: { max: "5" }\nrateLimit: "\${Y_UNSET:-10}"`,
  CONFIG.replace('null', `null, permanent: ["404"], proxy: "false", tls: { insecure: "true" }`),
  CONFIG.replace('strandline', `strandline, columns: [${Array.from({ length: 50 }, (_, n) => n).join()}]`),
  CONFIG.replace('preset: strandline', 'table: 2024, id: "1", key: ${Y_UNSET:-2}, columns: [3]'),
  CONFIG.replace(/webhook:.*/, "relayKafka: { brokers: '127.0.0.1:9092', transactionalId: ${Y_UNSET:-7} }"),
])("an option's schema decides whether a scalar is text (%#)", async (text) => {
  expect(await load(text)).toEqual({ names: ['orders'], error: '' });
});

const SCALARS = ['007', '1e3', '0x1F', '1.10', 'true', 'False', '12345678901234567890123'];
const handledBy = (handler: string): string => CONFIG.replace(/webhook:.*/, handler);

test.each([
  CONFIG.replace(
    'null',
    'null, headers: { x-version: § }, forward: { headers: [§] }, tls: { passphrase: § }',
  ),
  CONFIG.replace('null', 'null, forward: { columns: { a: § } }'),
  CONFIG.replace('strandline', 'strandline, table: §, snapshotOrder: [§]'),
  CONFIG.replace('preset: strandline', 'table: t, id: §, key: [a, §], type: { column: §, path: § }'),
  CONFIG.replace('outbox: {', 'outboxes: { table: [a, §],'),
  CONFIG.replace('outbox: {', 'messages: { prefix: § }, outbox: {'),
  CONFIG.replace(/postgres:.*/, "kafka: { brokers: '127.0.0.1:9092', topic: §, group: § }") +
    "deadLetters: { postgres: { url: 'postgres://a@h/a' } }",
  CONFIG.replace('directory: offsets', 'directory: §'),
  CONFIG.replace(/file:.*/, "redis: { url: 'redis://h', keyPrefix: § }"),
  `${CONFIG}defaults: 0.7\nfilter: { types: [a, §] }\ngroups: { by: { header: § } }`,
  handledBy('relayKafka: { brokers: [§], topic: §, sasl: { mechanism: PLAIN, username: §, password: § } }'),
  handledBy('relayKafka: { brokers: h, clientId: §, topic: { byType: e.${type} } }'),
  handledBy("relayNats: { url: 'nats://h', subject: § }"),
  handledBy("relayRabbitmq: { url: 'amqp://h', exchange: §, routingKey: § }"),
  handledBy(
    "relaySqs: { queueUrl: 'http://h/0/q.fifo', region: §, credentials: { accessKeyId: §, secretAccessKey: § } }",
  ),
])('a scalar needs no quotes where text is expected (%#)', async (text) => {
  for (const scalar of SCALARS) expect((await load(text.replaceAll('§', scalar))).error, scalar).toBe('');
});

test.each(SCALARS)('%s stays as typed, also in headers and in the options of a driver', (text) => {
  const options = (value: string): object => ({
    handle: { webhook: { headers: { 'x-version': value } } },
    source: {
      connection: { user: value, password: value, database: value, port: 5432, keepAlive: true },
      cluster: { nodes: [{ host: value, port: 1 }], options: { redisOptions: { username: value, db: 2 } } },
      tls: { passphrase: value, rejectUnauthorized: false },
    },
  });
  for (const written of [text, `\${Y_UNSET:-${text}}`]) {
    const config = readYaml(write(JSON.stringify(options('§')).replaceAll('"§"', ` ${written}`)));
    expect(config.data).toEqual(options(text));
  }
});

test.each([
  ['', 1],
  [' # to do', 1],
  [' *blank', 1],
  [' null', 0],
  [' ~', 0],
])('secret:%s loads with %d warnings', async (secret, count) => {
  const warn = vi.fn<(message: string) => void>();
  const text = `x-a: &blank\n${handledBy(`webhook:\n    secret:${secret}\n    url: http://h`)}`;
  expect((await readConfig(write(text), vi.fn(), warn))?.pipelines).toHaveLength(1);
  expect(warn).toHaveBeenCalledTimes(count);
  for (const [message] of warn.mock.calls)
    expect(message).toContain('line 9: handle.webhook.secret is blank');
});

test('a name of digits keeps every digit', async () => {
  for (const name of ['007', '"007"', '${Y_UNSET:-007}'])
    expect((await load(CONFIG.replace('orders', name))).names).toEqual(['007']);
});

test("${partition} is the relay's own, even beside a variable of that name", async () => {
  const relay = (fields: string): string =>
    CONFIG.replace(/webhook:.*/, `relayNats: { url: 'nats://h', ${fields} }`);
  const subjectIn = (fields: string): unknown => readYaml(write(`{ ${fields} }`)).textAt(['subject']);
  expect((await load(relay('subject: o.${partition}, partitions: ${Y_UNSET:-4}'))).error).toBe('');
  expect((await load(relay('subject: o.${partition}'))).error).toContain('only with the option partitions');
  vi.stubEnv('partition', '7');
  expect(subjectIn('subject: o.${partition}, partitions: 4')).toBe('o.${partition}');
});

test('a reference is replaced by a value, never by YAML', () => {
  vi.stubEnv('Y_NUMBER', '8');
  vi.stubEnv('Y_YAML', 'a: [b, # "c\n${Y_NUMBER}');
  writeFileSync(path.join(folder, 'token'), '\uFEFFfrom-file\r\n');
  vi.stubEnv('Y_TOKEN_FILE', path.join(folder, 'token'));
  const text =
    '# ${Y_UNSET}\n{ a: ${Y_NUMBER}, password: ${Y_NUMBER}, b: ${Y_YAML}, c: Bearer ${Y_TOKEN}, d: ${Y_UNSET:-true}, e: $${Y_NUMBER} }';
  expect(readYaml(write(text)).data).toEqual({
    a: 8,
    password: '8',
    b: process.env['Y_YAML'],
    c: 'Bearer from-file',
    d: true,
    e: '${Y_NUMBER}',
  });
});

test.each([
  [CONFIG.replace('Y_URL', 'Y_UNSET'), 'source.postgres.url: The environment variable Y_UNSET is not set'],
  [CONFIG.replace('outbox:', 'slot: ${Y_SECRET}, outbox:'), 'source.postgres.slot is ${Y_SECRET}'],
  [`${CONFIG}concurrency: ${'x'.repeat(70)}\${Y_SECRET}`, 'concurrency is xxx'],
  [CONFIG.replace('null', SECRET), 'handle.webhook.secret'],
  [CONFIG.replace('null', `null, headers: { authorization: "${SECRET}\\n" }`), 'handle.webhook.headers'],
  [CONFIG.replace('null', 'null, timeout: soon') + 'batch: { max: 5 }', 'handle.webhook.timeout'],
  [CONFIG.replace('secret: null', `secret:${SECRET}`), 'line 7'],
  [CONFIG.replace('null', `*${SECRET}`), 'line 7'],
  [CONFIG.replace('null', `!vault ${SECRET}`), 'line 7'],
  [`${CONFIG}token: "${SECRET}`, 'line 8'],
  [`${CONFIG}rateLimit: \${Y_SECRET:?${SECRET}}`, 'rateLimit: An environment reference is malformed'],
  [`${CONFIG}concurency: 1`, 'line 8: concurency is not an option. Did you mean concurrency?'],
  [`${CONFIG}retry:\n  atempts: 1\n  factr: 2`, 'Did you mean attempts? line 10: retry.factr is not'],
  [`${CONFIG}concurrency: "0"`, 'line 8: concurrency is 0: Too small'],
  [`${CONFIG}concurrency: 1.5`, 'concurrency is 1.5'],
  [`${CONFIG}drainTimeout: -1`, 'drainTimeout is -1: Too small'],
  [CONFIG.replace('source:', 'sorce:'), 'line 2: sorce is not an option. Did you mean source?'],
  [CONFIG.replace('postgres:', 'postgresql:'), 'Did you mean postgres?'],
  [
    CONFIG.replace('directory:', 'dir:'),
    'line 5: offsets.file.dir is not an option. Did you mean directory?',
  ],
  [CONFIG.replace('null', `null, proxy: 'u:${SECRET}@proxy'`), 'line 7: handle.webhook.proxy must be'],
  ['pipeline: []', 'Did you mean pipelines?'],
  [CONFIG.replace('file:', 'files:'), 'offsets must have exactly one of these fields: redis, file'],
  [`${CONFIG}---\nname: other`, 'line 8 is not valid YAML (a second document)'],
  ['', 'the document must be a mapping'],
])('an error names the file and the field, and no secret (%#)', async (text, problem) => {
  const { error } = await load(text);
  expect(error).toContain('strandline.yaml');
  expect(error).toContain(problem);
  expect(error).not.toContain('hunter2');
});

test('a duplicate key is not blamed on the indentation', async () => {
  const { error } = await load(`${CONFIG}name: again`);
  expect(error).toMatch(/line 8.*duplicated mapping key.*Remove one of the two/s);
  expect(error).not.toContain('Indent');
});

test.each([
  ['Windows-1252', (text: string) => Buffer.from(text, 'latin1'), [/PIPELINE_ENCODING.*line 8/s]],
  ['UTF-16', (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le'), [/PIPELINE_ENCODING.*line 1/s]],
  ['UTF-8 with the replacement character', (text: string) => Buffer.from(`${text}# \uFFFD`), []],
])('a file in %s', async (_, encode, expected) => {
  const [file, errors] = [write(''), [] as string[]];
  writeFileSync(file, encode(`${CONFIG}filter: { types: [Payée] }\n`));
  await readConfig(file, (thrown) => errors.push(describeError(thrown, { verbose: false })), noWarning);
  expect(errors).toEqual(expected.map((pattern): unknown => expect.stringMatching(pattern)));
});
