import path from 'node:path';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { parseEnv } from 'node:util';
import { runSteps, statement, type Choice } from '@strandline/source-kit/setup';
import { parseSync } from 'vite';
import { describe, expect, test } from 'vitest';
import { configText, type ConfigRequest } from '../../src/init/config-text.js';
import { parseTarget, shownUrl, urlOf } from '../../src/init/connection-url.js';
import { PIPELINE_NAME, pipelineNameOf } from '../../src/init/decide.js';
import { postgresPoolOptions } from '@strandline/sql';
import { shellText, valueIn, withIgnored, withVariables } from '../../src/init/env-text.js';
import { newPassword } from '../../src/init/variables.js';

const CHOICE: Choice = {
  name: 'shop-outbox',
  table: { schema: 'public', name: 'outbox_events' },
  create: false,
  mapping: { id: 'id', key: ['aggregate_id'], type: 'event_type', payload: 'payload', headers: null },
  start: 'now',
  role: 'strandline',
  deadLetters: true,
};

const REQUEST: ConfigRequest = {
  flavour: 'postgres',
  choice: CHOICE,
  offsets: { directory: './offsets' },
  webhook: false,
  key: {
    why: 'orders the events of each aggregate',
    alternatives: [
      {
        columns: ['aggregate_type', 'aggregate_id'],
        why: 'orders the events of each aggregate_type separately',
      },
    ],
  },
};

function errorsIn(text: string): string[] {
  return parseSync('strandline.config.ts', text).errors.map(({ message }) => message);
}

describe('the config', () => {
  test('is formatted and commented', () => {
    expect(configText(REQUEST)).toBe(`import { definePipeline, env, fileOffsets, postgres } from 'strandline';

export default definePipeline({
  // Identifies the saved offset, the slot and the publication. Do not change it after the first run.
  name: 'shop-outbox',

  source: postgres({
    // For another environment, run strandline setup on its database, and set this variable or STRANDLINE_DATABASE_URL_FILE.
    url: env('STRANDLINE_DATABASE_URL'),
    outbox: {
      table: 'public.outbox_events',
      // Stays the same when an event is redelivered, so handlers can deduplicate on it.
      id: 'id',
      // Events with the same key are handled in order. Different keys run in parallel.
      // This key orders the events of each aggregate.
      // Alternative: ['aggregate_type', 'aggregate_id'] orders the events of each aggregate_type separately.
      key: 'aggregate_id',
      type: 'event_type',
      payload: 'payload',
    },
  }),

  // Saves the pipeline's progress. The directory must be persistent; for several hosts, use redisOffsets.
  offsets: fileOffsets({ directory: './offsets' }),
  // The pipeline deletes no outbox rows. This deletes old ones that are settled; init --prune sets up its grant and index.
  // prune: { keep: '7d', createdAt: '<column with the creation time>' },
  // Your code goes here. If it throws, the event is retried and later events of its key wait.
  handle(event, ctx) {
    ctx.log.info({ id: event.id, type: event.type }, 'handled');
  },
});
`);
  });

  test.each([
    ['a webhook, Redis', { webhook: true, offsets: { redis: 'redis://:hunter2@r' } }],
    ['MySQL', { flavour: 'mysql' }],
    [
      'JSON paths and several tables',
      {
        choice: {
          ...CHOICE,
          several: { patterns: ['a.*', 'b.c'], matches: [] },
          mapping: {
            ...CHOICE.mapping,
            id: { column: 'id', as: 'uuid' },
            key: [{ column: 'payload', path: ["it's", 0] }],
            payloadFormat: 'auto',
          },
        },
      },
    ],
    [
      'names of another mind',
      {
        choice: {
          ...CHOICE,
          table: { schema: "it's", name: 'a\\b"c\n' },
          mapping: { ...CHOICE.mapping, key: ['${x}', '`'] },
        },
        key: { why: 'x\n*/ process.exit()', alternatives: [{ columns: ['a\u2028b'], why: '\r\nb' }] },
      },
    ],
  ] as const)('is TypeScript with %s, and holds no secret', (_, request) => {
    const text = configText({ ...REQUEST, ...request });
    expect(errorsIn(text)).toEqual([]);
    expect(text).not.toContain('hunter2');
    for (const line of text.split('\n').filter((line) => line.includes('process.exit')))
      expect(line.trimStart()).toMatch(/^\/\//);
  });

  test('uses firstStart on servers without a slot', () => {
    expect(configText({ ...REQUEST, flavour: 'mariadb', hasStart: true })).toMatch(
      /missing offset is an error.\n {4}firstStart: 'now',\n {2}}/,
    );
  });
});

describe('names', () => {
  test.each([
    ['shop', 'outbox', 'shop-outbox'],
    ['Shop_DB', 'OutboxMessages', 'shop-db-outbox-messages'],
    ['ш', 'ö', 'outbox'],
    ['x'.repeat(60), 'outbox', 'x'.repeat(50)],
  ])('database %s and table %s give the pipeline name %s', (database, table, name) => {
    expect(pipelineNameOf(database, table)).toBe(name);
    expect(name).toMatch(PIPELINE_NAME);
  });
});

describe('connection strings', () => {
  test.each([
    [
      'postgresql://app:p%40ss@db/shop?sslmode=require',
      'postgres',
      'postgres://app:p%40ss@db/shop?sslmode=require',
      'db:5432/shop',
    ],
    ['jdbc:mysql://db/shop?user=app&password=x', 'mysql', 'mysql://app:x@db/shop', 'db:3306/shop'],
    ['postgresql+psycopg://app:x@db/shop', 'postgres', 'postgres://app:x@db/shop', 'db:5432/shop'],
    ['mariadb://app:x@db:3307/shop', 'mysql', 'mysql://app:x@db:3307/shop', 'db:3307/shop'],
  ])('%s is read', (text, protocol, url, target) => {
    expect(parseTarget(text)).toEqual({ protocol, url, user: 'app', target });
  });

  test('a separate password is used if the URL has none', () => {
    expect(parseTarget('postgres://app@db/shop', 'p@ss').url).toBe('postgres://app:p%40ss@db/shop');
    expect(parseTarget('postgres://app:own@db/shop', 'p@ss').url).toBe('postgres://app:own@db/shop');
  });

  test.each([
    'hunter2',
    'mongodb://a:hunter2@db/shop',
    'postgres://a:hunter2@db',
    'postgres://:hunter2@db/x',
    'postgres://%zz:hunter2@db/x',
  ])('%s is refused, and not shown', (text) => {
    expect(() => parseTarget(text)).toThrow(expect.objectContaining({ code: 'SETUP_URL' }) as Error);
    expect(() => parseTarget(text)).not.toThrow(/hunter2/);
  });

  test("the URL for another user has that user's password, or none", () => {
    const target = parseTarget('postgres://app:hunter2@db/shop?sslmode=require');
    expect(urlOf(target, 'reader', 'new')).toBe('postgres://reader:new@db/shop?sslmode=require');
    expect(urlOf(target, 'reader', null)).toBe('postgres://reader@db/shop?sslmode=require');
  });

  test.each([
    ['postgres://app:hunter2@db/shop?sslmode=require', 'postgres://app:<password>@db/shop?sslmode=require'],
    ['postgres://app@db/shop', 'postgres://app@db/shop'],
    ['redis://:hunter2@r:6379/1', 'redis://:<password>@r:6379/1'],
    ['https://hook.example/a?token=hunter2', 'https://hook.example/a?token=<…>'],
    ['hunter2', '<…>'],
  ])('%s is shown without its secrets', (text, shown) => {
    expect(shownUrl(text)).toBe(shown);
  });
});

describe('an env file', () => {
  test('gains missing variables, and keeps existing ones', () => {
    const text = withVariables('A=1\nexport DATABASE_URL="mine"', [
      { name: 'DATABASE_URL', value: 'theirs' },
      { name: 'REDIS_URL', value: 'redis://r?a=1&b=2' },
    ]);
    expect(text).toMatch(
      /^A=1\nexport DATABASE_URL="mine"\n# A shell cannot .*\nREDIS_URL=redis:\/\/r\?a=1&b=2\n$/,
    );
    expect([valueIn(text, 'DATABASE_URL'), valueIn(text, 'REDIS_URL'), valueIn(text, 'B')]).toEqual([
      'mine',
      'redis://r?a=1&b=2',
      null,
    ]);
    expect(withVariables(text, [{ name: 'A', value: '2' }])).toBe(text);
  });

  test('is read as --dotenv reads it, with the quotes of earlier releases', () => {
    const text = "A=old\nA='postgres://u:p@db/shop?a=1&b=2' # note\n";
    expect(valueIn(text, 'A')).toBe('postgres://u:p@db/shop?a=1&b=2');
    expect(withVariables(text, [{ name: 'A', value: 'new' }])).toBe(text);
  });

  test('keeps the meaning of a database name, a parameter and a fragment', () => {
    const written = (value: string): string => valueIn(withVariables('', [{ name: 'A', value }]), 'A') ?? '';
    expect(postgresPoolOptions(written('postgres://u:~@db/a$b;c?application_name=x (y)'))).toMatchObject({
      password: '~',
      database: 'a$b;c',
      application_name: 'x (y)',
    });
    expect(written('https://example.com/hook?a=1#top')).toBe('https://example.com/hook?a=1');
  });

  test('preserves any password for docker, Compose, a shell and Node', () => {
    const passwords = Array.from({ length: 95 }, (_, n) => `a${String.fromCharCode(32 + n)}b`);
    const target = parseTarget('postgres://app@db/shop');
    const variables = passwords.flatMap((password, n) => [
      { name: `MADE_${String(n)}`, value: urlOf(target, 'reader', password) },
      { name: `GIVEN_${String(n)}`, value: parseTarget('postgres://app@db/shop', password).url },
    ]);
    const text = withVariables('', variables);
    const folder = mkdtempSync(path.join(tmpdir(), 'strandline-env-'));
    let printed: string;
    try {
      writeFileSync(path.join(folder, 'env'), text);
      printed = execFileSync(
        'sh',
        ['-c', 'set -a; . ./env; exec "$0" -p "JSON.stringify(process.env)"', process.execPath],
        { cwd: folder, encoding: 'utf8' },
      );
    } finally {
      rmSync(folder, { recursive: true });
    }
    // Docker takes the rest of the line as it is. So does Compose, except for these characters.
    expect(text).not.toMatch(/[$#'"\\ ]/);
    const literal = Object.fromEntries(
      text.split('\n').map((line) => line.split(/=(.*)/, 2)),
    ) as NodeJS.Dict<string>;
    for (const read of [literal, parseEnv(text), JSON.parse(printed) as NodeJS.Dict<string>]) {
      for (const name of ['MADE', 'GIVEN'])
        expect(
          passwords.map((_, n) => decodeURIComponent(new URL(read[`${name}_${String(n)}`] ?? '').password)),
        ).toEqual(passwords);
    }
  });

  test('is added to .gitignore once', () => {
    expect(withIgnored('node_modules', '.env')).toBe('node_modules\n.env\n');
    expect(withIgnored('/.env\n', '.env')).toBeNull();
    expect(withIgnored('.env*\n', '.env')).toBeNull();
  });

  test.each(['!.env', '!/.env', '!.env*', '!**/.e?v'])('is added to .gitignore again after %s', (line) => {
    const text = withIgnored(`.env\n${line}\n`, '.env');
    expect(text).toBe(`.env\n${line}\n.env\n`);
    expect(withIgnored(text ?? '', '.env')).toBeNull();
    expect(withIgnored(`${line}\n.env\n`, '.env')).toBeNull();
  });

  test('holds a new password without quotes', () => {
    const password = newPassword();
    expect(password).toMatch(/^[\w-]{36}$/);
    expect(encodeURIComponent(password)).toBe(password);
    expect(shellText(`postgres://a:${password}@db/shop`)).not.toContain("'");
  });
});

describe('statements', () => {
  const steps = [
    statement('create role "r" password \'<password>\';', ''),
    statement('alter system set x = 1;', '', 'a superuser'),
    statement('grant y;', ''),
  ];
  const literal = (text: string): string => `'${text}'`;

  test('run in order with the password substituted, skipping manual steps', async () => {
    const ran: string[] = [];
    const run = (sql: string): Promise<void> => Promise.resolve(void ran.push(sql));
    const done: string[] = [];
    await runSteps(steps, 'pa$&ss', { run, literal, isDenied: () => false }, ({ text }) => done.push(text));
    expect(ran).toEqual([`create role "r" password 'pa$&ss'`, 'grant y']);
    expect(done).toEqual([steps[0]?.text, steps[2]?.text]);
  });

  test('stop at the first refusal, without showing the password', async () => {
    const run = (sql: string): Promise<never> => Promise.reject(new Error(`syntax error at ${sql}`));
    const error: unknown = await runSteps(
      steps,
      'hunter2',
      { run, literal, isDenied: () => false },
      () => undefined,
    ).catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'SETUP_STATEMENT' });
    expect((error as Error).cause).toBeUndefined();
    expect(String(error)).toContain('<password>');
    expect(String(error)).not.toContain('hunter2');
  });
});
