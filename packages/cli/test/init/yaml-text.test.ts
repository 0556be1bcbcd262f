import { compileFunction } from 'node:vm';
import type { Choice } from '@strandline/source-kit/setup';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { readYaml } from '../../src/config/yaml/document.js';
import { configText, type ConfigRequest } from '../../src/init/config-text.js';
import { generatedPipeline } from '../../src/init/generated-pipeline.js';
import { BROKER_NAMES, BROKERS, decideRelay } from '../../src/init/relay.js';

const CHOICE: Choice = {
  name: 'orders',
  table: { schema: 'public', name: 'outbox' },
  create: false,
  mapping: { id: 'id', key: ['order_id'], type: 'type', payload: 'payload', headers: null },
  start: 'now',
  role: 'strandline',
  deadLetters: true,
};
const REQUEST: ConfigRequest = {
  flavour: 'postgres',
  choice: CHOICE,
  offsets: { directory: './offsets' },
  webhook: true,
  key: { why: 'orders the events of each order', alternatives: [] },
};

/** What YAML selects with a field of the same name. */
const FIELDS: Readonly<Record<string, string>> = { redisOffsets: 'redis', fileOffsets: 'file' };

/** The options of the TypeScript config, in the shape of YAML. */
function optionsInCode(request: ConfigRequest): unknown {
  const [, names = '', body = ''] = /\{ (.*) \} from[^]*?default ([^]*)/.exec(configText(request)) ?? [];
  const imported = names.split(', ').map((name) => (options: unknown) => {
    if (name === 'env') return `<${String(options)}>`;
    return ['definePipeline', 'deadLetters'].includes(name) ? options : { [FIELDS[name] ?? name]: options };
  });
  return (compileFunction(`return ${body}`, names.split(', ')) as (...all: unknown[]) => unknown)(
    ...imported,
  );
}

function expectSameOptions(changes: Partial<ConfigRequest>): string {
  const request = { ...REQUEST, ...changes };
  const text = configText({ ...request, isYaml: true });
  const { data } = readYaml('strandline.yaml', { text, variable: (name) => `<${name}>` });
  expect(data, text).toEqual(optionsInCode(request));
  // Editors and Kubernetes tools read the file without knowing its references.
  expect(() => parse(text, { version: '1.1' }) as unknown).not.toThrow();
  return text;
}

test('a YAML config for a webhook states its concurrency, and does not declare rebuilds', () => {
  const text = expectSameOptions({});
  expect(text).toMatch(
    /\nconcurrency: 4\n#.*\nhandle:\n {2}webhook:\n {4}url: \$\{WEBHOOK_URL\}\n {4}secret: \S+\n$/,
  );
});

test.each<[string, Partial<ConfigRequest>]>([
  ['the standard outbox and Redis', { choice: { ...CHOICE, create: true }, offsets: { redis: 'redis://x' } }],
  [
    'a shared store with payloads',
    { flavour: 'mariadb', isStoreShared: true, deletesRows: true, hasStart: true },
  ],
  [
    'several tables, a snapshot and pruning',
    {
      choice: {
        ...CHOICE,
        several: { patterns: ['*.outbox', 'a.*'], matches: [] },
        start: 'snapshot',
        snapshotWhere: "state = 'new' # or: {x}",
        snapshotOrder: ['created_at', 'id'],
        prune: { keep: '7d', createdAt: 'created_at' },
        mapping: {
          ...CHOICE.mapping,
          id: { column: 'id', as: 'uuid' },
          key: ['tenant', { column: 'payload', path: ['order', 0, 'a b'] }],
          payloadFormat: 'auto',
        },
      },
    },
  ],
])('YAML has the options of TypeScript for %s', (_, changes) => {
  expect(expectSameOptions(changes)).not.toMatch(/ctx\.|event\.|Offsets|\(\{/);
});

test.each([
  'no',
  'null',
  '007',
  '1e3',
  '.5',
  '~',
  "it's",
  '"',
  'a: b',
  '- a',
  '*a',
  'a, b',
  'a\nb: c',
  '\\n',
  ' a ',
  '${HOME}',
  '$${a}',
  '${a',
  'ключ\u2028\u0085',
])('the name %j stays as it is', (name) => {
  const mapping = { ...CHOICE.mapping, id: name, key: [name, { column: name, as: 'text' as const }] };
  const key = { why: name, alternatives: [{ columns: [name], why: name }] };
  expectSameOptions({ choice: { ...CHOICE, mapping, snapshotWhere: name }, key, createdAt: name });
});

test.each(BROKER_NAMES)('the YAML for %s loads', async (broker) => {
  const { example, variable } = BROKERS[broker];
  const flags = { [broker]: example, start: 'now', role: 'strandline' } as const;
  const text = expectSameOptions({ webhook: false, relay: await decideRelay(broker, flags, 'orders', null) });
  const variables = { STRANDLINE_DATABASE_URL: 'postgres://a@127.0.0.1/a', [variable]: example };
  await using pipeline = await generatedPipeline(text, new Map(Object.entries(variables)));
  expect(pipeline.name).toBe('orders');
});
