import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { chooseConfigFile } from '../../src/init/config-file.js';
import { configText, type ConfigRequest } from '../../src/init/config-text.js';
import { parseTarget } from '../../src/init/connection-url.js';
import { isGenerated } from '../../src/init/generated-pipeline.js';
import { BROKER_NAMES } from '../../src/init/relay.js';
import { withoutAdmin } from '../../src/init/without-admin.js';

function fileWith(name: string, text: string): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-init-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  writeFileSync(path.join(folder, name), text);
  return path.join(folder, name);
}

test('init finds the config in a directory that STRANDLINE_CONFIG names', () => {
  const file = fileWith('strandline.yaml', 'name: shop');
  vi.stubEnv('STRANDLINE_CONFIG', path.dirname(file));
  onTestFinished(() => {
    vi.unstubAllEnvs();
  });
  const chosen = chooseConfigFile({ start: 'now', role: 'strandline' });
  expect(chosen).toEqual({ name: file, isYaml: true, isWritable: false });
});

describe("the administrator's login", () => {
  const URL = 'postgres://admin:p%40ss@db:5432/shop';
  const STAND_IN = 'postgres://strandline_no_login@db:5432/shop';
  const admin = parseTarget(URL);

  test.each([
    ['ADMIN', URL, STAND_IN],
    ['DATABASE_URL', `"${URL}"\r`, STAND_IN],
    ['DATABASE_URL', 'postgresql://admin@db/shop?sslkey=admin.key', STAND_IN],
    ['JDBC_URL', 'jdbc:postgresql://db/shop?user=admin&password=p%40ss', STAND_IN],
    ['PGPASSWORD', 'p@ss', 'strandline_no_login'],
    ['npm_lifecycle_script', `strandline init --url '${URL}'`, 'strandline_no_login'],
    ['npm_lifecycle_script', "PGPASSWORD='p@ss' strandline init", 'strandline_no_login'],
  ])('is withheld from %s=%s', (name, value, expected) => {
    expect(withoutAdmin({ [name]: value }, admin)).toEqual({ [name]: expected });
  });

  test('is withheld from a variable that names its file', () => {
    const variables = { ADMIN_URL_FILE: fileWith('url', `${URL}\n`) };
    expect(withoutAdmin(variables, admin)).toEqual({ ADMIN_URL_FILE: '', ADMIN_URL: STAND_IN });
  });

  test('is not mistaken for other values', () => {
    const variables = {
      DATABASE_URL: 'postgres://app:postgres@db/shop',
      REPORTS_URL_FILE: fileWith('url', 'postgres://app:postgres@db/reports'),
      PGDATABASE: 'postgres',
      PATH: '/usr/lib/postgresql/bin',
    };
    expect(withoutAdmin(variables, parseTarget('postgres://postgres:postgres@db/shop'))).toEqual(variables);
  });
});

describe('a generated config', () => {
  const REQUEST: ConfigRequest = {
    flavour: 'mysql',
    choice: {
      name: 'orders',
      table: { schema: 'shop', name: "it's" },
      create: false,
      mapping: {
        id: { column: 'id', as: 'uuid' },
        key: ['tenant', { column: 'payload', path: ['order'] }],
        ...{ type: 'type', payload: 'payload', payloadFormat: 'json', headers: 'headers' },
      },
      ...{ start: 'snapshot', snapshotWhere: "state = 'new'", snapshotOrder: ['at', 'id'] },
      ...{ role: 'strandline', deadLetters: true, prune: { keep: '7d', createdAt: 'at' } },
    },
    offsets: { redis: 'redis://localhost' },
    ...{ webhook: false, isStoreShared: true, deletesRows: true },
    key: { why: 'orders the events', alternatives: [] },
  };

  test('is recognized with every option and handler', () => {
    const options = {
      exchange: 'e',
      queue: 'q',
      subject: 's.${partition}',
      partitions: 4,
      escapeQuotes: true,
    };
    const requests: Partial<ConfigRequest>[] = [
      {},
      { flavour: 'postgres', webhook: true, offsets: { directory: './offsets' } },
      {
        choice: { ...REQUEST.choice, several: { patterns: ['a.*', 'b.*'], matches: [] } },
      },
      { choice: { ...REQUEST.choice, create: true, snapshotWhere: undefined, snapshotOrder: undefined } },
      ...BROKER_NAMES.map((broker) => ({ relay: { broker, address: '', options, packages: '' } })),
    ];
    const texts = requests.map((request) => configText({ ...REQUEST, ...request }));
    expect(texts.filter((text) => !isGenerated(text))).toEqual([]);
  });

  test.each([
    ['export default', 'await prepare();\n$&'],
    ["'handled');", '$& save(event);'],
    ["'orders'", 'process.env.NAME'],
    ["'orders'", "'orders'['toUpperCase']()"],
    ["'orders'", '`${name()}`'],
    ["env('STRANDLINE_DATABASE_URL')", "'mysql://root@localhost/other'"],
    ["'orders',", '$& concurrency: 5,'],
    [/$/, 'prepare();'],
  ])('is not recognized after %s becomes %s', (before, after) => {
    expect(isGenerated(configText(REQUEST).replace(before, after))).toBe(false);
  });
});
