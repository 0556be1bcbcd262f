import { PassThrough } from 'node:stream';
import type { Survey, TableFacts } from '@strandline/source-kit/setup';
import { describe, expect, test } from 'vitest';
import { parseTarget } from '../../src/init/connection-url.js';
import { shownAddress } from '../../src/init/relay.js';
import { decide } from '../../src/init/decide.js';
import type { InitOptions } from '../../src/init/options.js';
import { answersOf, applyCommand } from '../../src/init/next-commands.js';
import { isProved } from '../../src/init/report.js';
import { terminalAsker, type Answer, type Asker, type TextOptions } from '../../src/init/asker.js';
import { variablesOf } from '../../src/init/variables.js';

function table(name: string, columns: Record<string, string>): TableFacts {
  return {
    schema: 'public',
    name,
    primaryKey: ['id'],
    rows: 12,
    writes: null,
    obstacle: null,
    columns: Object.entries(columns).map(([name, type]) => ({ name, type, nullable: false })),
  };
}

const RAILS = table('outbox_events', {
  id: 'bigint',
  aggregate_type: 'text',
  aggregate_id: 'bigint',
  event_type: 'text',
  payload: 'jsonb',
});
const QUEUE = table('outbox_mails', {
  id: 'bigint',
  name: 'text',
  body: 'text',
  order_id: 'bigint',
  user_id: 'bigint',
});

const SURVEY: Survey = {
  flavour: 'postgres',
  version: '18.4',
  schema: 'public',
  database: 'shop',
  user: 'postgres',
  tableCount: 2,
  tables: [RAILS, QUEUE],
  matches: [],
  notes: [],
};

const OPTIONS: InitOptions = {
  start: 'now',
  role: 'strandline',
};

/** Gives the answers in order, each a choice's label or a text, and records the questions. */
class ScriptedAsker implements Asker {
  readonly asked: string[] = [];
  readonly #answers: string[];

  constructor(...answers: string[]) {
    this.#answers = answers;
  }

  text(question: string, { initial, check }: TextOptions = {}): Promise<string> {
    const answer = this.#next(question);
    const text = answer === '' ? (initial ?? '') : answer;
    expect(check?.(text) ?? null, `${question} ${text}`).toBeNull();
    return Promise.resolve(text);
  }

  choose<T>(question: string, answers: readonly Answer<T>[]): Promise<T> {
    const label = this.#next(question);
    const answer = label === '' ? answers[0] : answers.find((one) => one.label === label);
    if (answer === undefined)
      throw new Error(
        `${question} has no answer ${label}, but ${answers.map((one) => one.label).join(', ')}`,
      );
    return Promise.resolve(answer.value);
  }

  confirm(question: string): Promise<boolean> {
    return Promise.resolve(this.#next(question) === 'yes');
  }

  #next(question: string): string {
    this.asked.push(question);
    const answer = this.#answers.shift();
    if (answer === undefined) throw new Error(`nothing to answer to: ${question}`);
    return answer;
  }
}

describe('pruning', () => {
  const columns = { id: 'bigint', aggregate_id: 'bigint', event_type: 'text', payload: 'jsonb' };
  const pruneOf = async (
    facts: TableFacts,
    options: Partial<InitOptions>,
    asker: Asker | null = null,
  ): Promise<unknown> =>
    (await decide({ ...SURVEY, tables: [facts] }, { ...OPTIONS, ...options }, asker)).choice.prune;
  const timed = table('outbox_events', { ...columns, sent_at: 'timestamp', inserted_at: 'timestamp' });

  test('is on only after a yes or the flag', async () => {
    const answering = (answer: string): Asker => new ScriptedAsker('', '', '', '', '', answer);
    expect(await pruneOf(timed, {})).toBeUndefined();
    expect(await pruneOf(timed, {}, answering(''))).toBeUndefined();
    expect(await pruneOf(timed, {}, answering('yes'))).toEqual({ keep: '7d', createdAt: 'inserted_at' });
    expect(await pruneOf(timed, { prune: '12h' })).toEqual({ keep: '12h', createdAt: 'inserted_at' });
  });

  test.each([
    ['a number without a unit', timed, '7'],
    ['text that is no duration', timed, 'false'],
    ['a table without a primary key', { ...timed, primaryKey: [] }, '7d'],
    ['a time that may count seconds', table('outbox_events', { ...columns, created_at: 'bigint' }), '7d'],
  ])('is refused for %s', async (_, facts, prune) => {
    await expect(pruneOf(facts, { prune })).rejects.toMatchObject({
      code: 'SETUP_CHOICE',
      message: expect.stringContaining('--prune') as string,
    });
  });
});

describe('interactive prompts', () => {
  test('accept the defaults with five presses of Enter', async () => {
    const asker = new ScriptedAsker('', '', '', '', '');
    const { choice, offsets, webhook } = await decide(SURVEY, OPTIONS, asker);
    expect(choice).toEqual({
      name: 'shop-outbox-events',
      create: false,
      start: 'now',
      role: 'strandline',
      deadLetters: true,
      table: { schema: 'public', name: 'outbox_events' },
      mapping: { id: 'id', key: ['aggregate_id'], type: 'event_type', payload: 'payload', headers: null },
    });
    expect([offsets, webhook]).toEqual([{ directory: './offsets' }, null]);
    expect(asker.asked).toEqual([
      'Which table is the outbox?',
      'Which field is the key? Events with the same key stay in order.',
      'Where should the pipeline save its progress?',
      'How should events be handled?',
      'Pipeline name',
    ]);
  });

  test('accept a relay, whose password is not shown', async () => {
    const asker = new ScriptedAsker(
      '',
      '',
      '',
      'by a relay to NATS JetStream',
      'shop',
      'nats://hunter2@h',
      '',
    );
    const { relay } = await decide(SURVEY, OPTIONS, asker);
    expect(relay).toMatchObject({ broker: 'nats', options: { subject: 'shop.${partition}', partitions: 4 } });
    expect(relay && shownAddress(relay)).toBe('nats://<login>@h');
  });

  test('accept another table, another key, Redis and a webhook', async () => {
    const asker = new ScriptedAsker(
      'another table',
      'outbox_mails',
      'another field',
      'user_id, order_id',
      'in Redis',
      '',
      'with a webhook',
      'https://hook.example/in',
      'mails',
    );
    const decision = await decide(SURVEY, OPTIONS, asker);
    expect(decision).toMatchObject({
      offsets: { redis: 'redis://localhost:6379' },
      webhook: 'https://hook.example/in',
      choice: {
        name: 'mails',
        mapping: {
          id: 'id',
          key: ['user_id', 'order_id'],
          type: 'name',
          payload: 'body',
          payloadFormat: 'auto',
        },
      },
    });
  });

  test('keep the other keys as alternatives to the chosen one', async () => {
    const asker = new ScriptedAsker('', 'aggregate_type + aggregate_id', '', '', '');
    const { choice, key } = await decide(SURVEY, OPTIONS, asker);
    expect(choice.mapping.key).toEqual(['aggregate_type', 'aggregate_id']);
    expect(key.alternatives.map(({ columns }) => columns)).toEqual([['aggregate_id']]);
  });

  test.each([
    [['another table', 'outbox_mails', 'another field', 'user_id, order_id', '', '', 'mails']],
    [['create a new one', '', '', 'shop', 'yes']],
  ])('are repeated as flags by the command that applies: %j', async (answers) => {
    const asked = await decide(SURVEY, OPTIONS, new ScriptedAsker(...answers));
    const flags = { ...OPTIONS, ...answersOf(asked) };
    expect((await decide(SURVEY, flags, null)).choice).toEqual(asked.choice);
    expect(applyCommand(flags, [])).toContain(`--name ${asked.choice.name}`);
  });

  test('are skipped for values given as flags', async () => {
    const flags = {
      table: ['outbox_mails'],
      key: ['order_id'],
      redis: 'redis://r',
      webhook: 'https://h/',
      name: 'm',
    };
    const asker = new ScriptedAsker();
    expect(await decide(SURVEY, { ...OPTIONS, ...flags }, asker)).toMatchObject({
      choice: { name: 'm', mapping: { key: ['order_id'] } },
    });
    expect(await decide(SURVEY, { ...OPTIONS, ...flags }, null)).toMatchObject({
      offsets: { redis: 'redis://r' },
    });
  });
});

describe('without a terminal', () => {
  test.each([
    ['no table', { tables: [] }, {}, 'CLI_INIT_MISSING', '--table'],
    [
      'two tables',
      { tables: [RAILS, { ...RAILS, name: 'outbox_events_2' }] },
      {},
      'CLI_INIT_MISSING',
      '--table',
    ],
    ['no sure key', {}, { table: ['outbox_mails'] }, 'CLI_INIT_MISSING', '--key order_id'],
    ['a table that is not there', {}, { table: ['Outbox_Events'] }, 'SETUP_TABLE', 'public.outbox_events'],
    ['a column that is not there', {}, { key: ['aggregateId'] }, 'SETUP_COLUMN', 'aggregate_id'],
    [
      'tables with different columns',
      {},
      { table: ['outbox_*'] },
      'SETUP_TABLE',
      'one mapping for all tables',
    ],
    [
      'a path that no sample row has',
      { tables: [{ ...RAILS, sample: [{ id: '1', payload: '{"orderId":1}' }] }] },
      { key: ['payload.orderID'] },
      'SETUP_COLUMN',
      'payload.orderID',
    ],
    ['a name with a capital', {}, { name: 'Shop' }, 'SETUP_CHOICE', '--name'],
    ['a role with a quote', {}, { role: "o'x" }, 'SETUP_CHOICE', '--role'],
    ['a start that Postgres has not', {}, { start: 'earliest' }, 'SETUP_CHOICE', '--start'],
  ] as const)('%s is an error that names the flag to add', async (_, survey, options, code, says) => {
    const error: unknown = await decide({ ...SURVEY, ...survey }, { ...OPTIONS, ...options }, null).catch(
      (reason: unknown) => reason,
    );
    expect(error).toMatchObject({ code, message: expect.stringContaining(says) as string });
  });
});

describe('environment variables', () => {
  const connection = parseTarget('postgres://postgres:hunter2@db/shop');
  const of = async (options: Partial<InitOptions>, rest: Partial<Parameters<typeof variablesOf>[0]> = {}) =>
    variablesOf({
      variable: 'DATABASE_URL',
      connection,
      decision: await decide(SURVEY, { ...OPTIONS, ...options }, null),
      user: 'postgres',
      roleExists: false,
      file: { name: '.env', text: '' },
      ...rest,
    });

  test('a new role gets a generated password, which a second run reuses', async () => {
    const { known, shown, password } = await of({});
    expect(known).toEqual([
      { name: 'DATABASE_URL', value: `postgres://strandline:${password ?? ''}@db/shop` },
    ]);
    expect(shown).toEqual([{ name: 'DATABASE_URL', value: 'postgres://strandline:<password>@db/shop' }]);
    const again = await of({}, { file: { name: '.env', text: `DATABASE_URL=${known[0]?.value ?? ''}\n` } });
    expect(again.password).toBe(password);
  });

  test('no password is generated for an existing role, or without an env file', async () => {
    expect(await of({}, { roleExists: true })).toMatchObject({ known: [], password: null });
    expect(await of({}, { file: null })).toMatchObject({ known: [], password: null });
  });

  test('the given URL is kept if the role is the connected user', async () => {
    expect((await of({ role: 'postgres' })).known).toEqual([{ name: 'DATABASE_URL', value: connection.url }]);
  });

  test('the URL of another user is not replaced', async () => {
    const file = { name: '.env', text: 'DATABASE_URL=postgres://app:pw@db/shop\n' };
    await expect(of({}, { file })).rejects.toMatchObject({ code: 'CLI_INIT_FILE' });
  });

  const saved = (text: string) => ({ name: '.env', text });

  test.each([
    ['DATABASE_URL', 'postgres://strandline:hunter2@db/other', {}],
    ['DATABASE_URL', 'postgres://strandline:hunter2@db:5433/shop', {}],
    ['DATABASE_URL', 'postgres://postgres:hunter2@other/shop', { role: 'postgres' }],
    ['REDIS_URL', 'redis://:hunter2@r/1', { redis: 'redis://r/2' }],
    ['WEBHOOK_URL', 'https://h.example/hunter2', { webhook: 'https://h.example/new' }],
  ])('%s=%s contradicts the flags, and only --force replaces it', async (name, value, options) => {
    const file = saved(`${name}=${value}\n`);
    const error: unknown = await of(options, { file }).catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'CLI_INIT_FILE', message: expect.stringContaining(name) as string });
    expect(String(error)).not.toContain('--force');
    expect(String(error)).not.toContain('hunter2');
    expect((await of(options, { file, force: true })).replaced).toEqual([name]);
  });

  test('a URL with an unexpanded reference is not saved, and gives no role its password', async () => {
    const refusal = { code: 'SETUP_URL', message: expect.stringContaining('unexpanded reference') as string };
    const file = saved('DATABASE_URL=postgres://strandline:${PASSWORD}@db/shop');
    await expect(of({}, { file })).rejects.toMatchObject(refusal);
    await expect(of({ redis: 'redis://:${PASSWORD}@r' })).rejects.toMatchObject(refusal);
    await expect(of({ webhook: 'https://h.example/$TOKEN' })).rejects.toMatchObject(refusal);
    expect(() => parseTarget('postgres://db/shop?user=a&password=${PASSWORD}')).toThrow(
      'unexpanded reference',
    );
  });

  test('a saved password is used only on its own server', async () => {
    const rest = { file: saved('DATABASE_URL=postgres://strandline:pw@db/other'), force: true };
    expect((await of({}, { ...rest, roleExists: true })).known).toEqual([
      { name: 'DATABASE_URL', value: 'postgres://strandline:pw@db/shop' },
    ]);
    const elsewhere = { file: saved('DATABASE_URL=postgres://strandline:pw@other/shop'), force: true };
    expect((await of({}, elsewhere)).password).toMatch(/^.{30,}$/);
    await expect(of({}, { ...elsewhere, roleExists: true })).rejects.toMatchObject({ code: 'CLI_INIT_FILE' });
  });

  test('a saved URL may have more hosts and parameters', async () => {
    const file = saved('DATABASE_URL=postgresql://strandline:pw@db:5432,standby/shop?sslmode=require');
    expect(await of({}, { file, roleExists: true })).toMatchObject({ known: [], replaced: [] });
  });

  test('Redis and webhook URLs are shown without secrets', async () => {
    const { known, shown } = await of({ redis: 'redis://:hunter2@r', webhook: 'https://h.example/hunter2' });
    expect(known.map(({ name }) => name)).toEqual([
      'DATABASE_URL',
      'REDIS_URL',
      'WEBHOOK_URL',
      'WEBHOOK_SECRET',
    ]);
    expect(known[3]?.value).toMatch(/^whsec_[A-Za-z0-9+/]{43}=$/);
    expect(JSON.stringify(shown)).not.toContain('hunter2');
  });
});

test('the command to apply repeats the flags, without secrets', () => {
  const given = {
    url: 'postgres://admin:hunter2@db/shop',
    redis: 'redis://:hunter2@r',
    dryRun: true,
  } as const;
  const options = { ...OPTIONS, ...given, table: ['t_*.outbox'], key: ['a', 'b'] };
  expect(applyCommand(options, [{ name: 'REDIS_URL', value: 'redis://:<password>@r' }])).toBe(
    "npx strandline init --url 'postgres://admin:<password>@db/shop' --table 't_*.outbox' --key a --key b " +
      "--redis 'redis://:<password>@r' --apply",
  );
  expect(applyCommand(OPTIONS, [])).toBe('npx strandline init --apply');
});

test.each([
  ['postgres-key', 'warn', 'k may be null', true],
  ['postgres-select', 'warn', 'could not be checked: the server did not answer in time', false],
  ['webhook-reachable', 'fail', 'connection refused', false],
] as const)('whether a setup is proved if %s gives %s: %s', (check, result, found, expected) => {
  const findings = [{ place: 'source', check, result, found, why: '', remedy: '' }] as const;
  expect(isProved({ role: 'strandline', skipped: null, findings })).toBe(expected);
});

describe('on a terminal', () => {
  /** A fake terminal that sends keystrokes when a prompt appears. */
  function terminal(...keys: readonly (readonly [question: string, key: string])[]) {
    const stdin = Object.assign(new PassThrough(), { isTTY: true, setRawMode: () => stdin });
    const left = [...keys];
    let shown = '';
    const stderr = Object.assign(new PassThrough(), { isTTY: true, columns: 100, rows: 30 });
    stderr.on('data', (text: Buffer) => {
      shown += text.toString();
      const [next] = left;
      if (next === undefined || !shown.includes(next[0])) return;
      left.shift();
      shown = '';
      setImmediate(() => stdin.write(next[1]));
    });
    const asker = terminalAsker({
      stdin: stdin,
      stdout: { isTTY: true, write: () => true },
      stderr,
    });
    if (asker === null) throw new Error('it is a terminal');
    return asker;
  }

  test('arrow keys select, and Enter accepts the default', async () => {
    const answers = ['a', 'b', 'c'].map((value) => ({ value, label: `the ${value}`, hint: 'x' }));
    expect(await terminal(['Which?', '\r']).choose('Which?', answers)).toBe('a');
    expect(await terminal(['Which?', '\u001b[B'], ['the b', '\r']).choose('Which?', answers)).toBe('b');
    expect(await terminal(['Name?', '\r']).text('Name?', { initial: 'shop' })).toBe('shop');
    expect(await terminal(['Now?', 'y']).confirm('Now?')).toBe(true);
  });

  test('Ctrl-C cancels', async () => {
    await expect(terminal(['Name?', '\u0003']).text('Name?')).rejects.toMatchObject({
      code: 'CLI_CANCELLED',
    });
  });

  test('there are no prompts unless stdin and stdout are terminals', () => {
    const none = {
      stdin: new PassThrough(),
      stdout: { isTTY: true, write: () => true },
      stderr: { write: () => true },
    };
    expect(terminalAsker(none)).toBeNull();
    const piped = Object.assign(new PassThrough(), { isTTY: true });
    expect(terminalAsker({ ...none, stdin: piped, stdout: { write: () => true } })).toBeNull();
  });
});

test('a column is neither listed as unused nor guessed for another role once the flags use it', async () => {
  const columns = { id: 'bigint', aggregate_id: 'text', state: 'jsonb', metadata: 'jsonb' };
  const survey = {
    ...SURVEY,
    tables: [table('outbox', { ...columns, sent_at: 'date', attempts: 'integer' })],
  };
  const options = { ...OPTIONS, table: ['outbox'] };
  const snapshot = { start: 'snapshot', snapshotWhere: 'sent_at is null' } as const;

  const { candidate } = await decide(survey, { ...options, ...snapshot, payload: 'state' }, null);
  expect(candidate?.unneeded).toEqual(['attempts']);
  const { choice } = await decide(survey, { ...options, payload: 'metadata' }, null);
  expect(choice.mapping.headers).toBeNull();
});

test('a partitioning column that can mark progress needs an answer, which the next command repeats', async () => {
  const survey = { ...SURVEY, tables: [{ ...RAILS, progressColumns: ['published'] }] };
  const options = {
    ...OPTIONS,
    table: ['outbox_events'],
    name: 'shop',
    offsetsDirectory: 'offsets',
    webhook: 'https://shop.test',
    key: ['aggregate_id'],
  };

  await expect(decide(survey, options, null)).rejects.toMatchObject({ code: 'CLI_INIT_MISSING' });
  await expect(decide(survey, options, new ScriptedAsker('no'))).rejects.toThrow(/partitioned by published/);
  const answers = answersOf(await decide(survey, options, new ScriptedAsker('yes')));
  expect(applyCommand({ ...options, ...answers }, [])).toContain('--never-updated published');
});
