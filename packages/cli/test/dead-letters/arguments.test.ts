import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { main } from '../../src/main.js';
import { tempFolder } from '../temp-folder.js';

/** A pipeline whose dead-letter client echoes its arguments. */
const client = (name: string): string => `{
  name: '${name}', start() {}, stop: async () => {}, status() {}, erase() {}, finished: Promise.resolve(),
  resolveKey: async (key) => key,
  control: { controls: async () => ({ held: [] }) },
  deadLetters: {
    list: async () => [], show: async () => null, 
    carryOut: async (request) => ({
      plan: { keys: [] }, events: 0, skipped: null, released: ['${name} ' + JSON.stringify(request)],
    }),
    waitingKeys: async () => [],
    counts: async () => ({ keys: 0, waiting: 0, skipped: 0 }),
    retry: async (filter) => ['${name} ' + JSON.stringify(filter)],
  },
}`;

const CONFIGS = {
  'one.mjs': `export default ${client('orders')};`,
  'two.mjs': `export default [${client('orders')}, ${client('mails')}];`,
  'none.mjs': `export default { ...${client('orders')}, deadLetters: null };`,
  'mixed.mjs': `export default [{ ...${client('orders')}, deadLetters: null }, ${client('mails')}];`,
  'away.mjs': `export default { ...${client('orders')}, deadLetters: { waitingKeys: async () => [], retry: async () => {
    throw Object.assign(new Error('It is away. Start it.'), { code: 'LETTERS_UNAVAILABLE', remedy: 'Start it.' });
  } } };`,
};

async function deadLetters(config: keyof typeof CONFIGS, ...args: string[]) {
  using temp = tempFolder(CONFIGS);
  const written = { stdout: '', stderr: '' };
  const output = (name: 'stdout' | 'stderr') => ({
    write: (text: string, done?: () => void) => {
      written[name] += text;
      done?.();
    },
  });
  const [command = '', ...rest] = args;
  const exitCode = await main(['dead-letters', command, '--config', temp.file(config), ...rest], {
    stdin: Readable.from([]),
    stdout: output('stdout'),
    stderr: output('stderr'),
  });
  return { exitCode, ...written };
}

describe('the arguments of dead-letters', () => {
  test('only the given filters are passed to the store', async () => {
    const all = [
      '--key',
      '-a b',
      '--type',
      'paid',
      '--error',
      '',
      '--older-than',
      '10m',
      '--state',
      'skipped',
    ];
    const { exitCode, stdout } = await deadLetters('one.mjs', 'retry', '--json', ...all);
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({
      released: [
        'orders {"action":"retry","key":"-a b","type":"paid","error":"","olderThan":600000,"state":"skipped"}',
      ],
    });
    expect((await deadLetters('one.mjs', 'retry', '--yes')).stdout).toContain('orders {}');
  });

  test.each([
    ['a number that is none', ['list', '--limit', '0'], 'Use a whole number from 1 to 999999.'],
    ['a time that is none', ['list', '--older-than', '10'], 'Use a number with ms, s, m, h or d'],
    ['a state that is none', ['list', '--state', 'gone'], 'Allowed choices are unresolved, waiting, skipped'],
    [
      'a state that can not be retried',
      ['retry', '--state', 'handled'],
      'Allowed choices are waiting, skipped.',
    ],
    ['no key', ['discard', '--yes'], "required option '-k, --key <key>' not specified"],
    ['no number', ['show'], "missing required argument 'number'"],
    ['no such command', ['drop'], "unknown command 'drop'"],
  ])('%s is a usage error with exit code 2', async (_, args, says) => {
    const { exitCode, stdout, stderr } = await deadLetters('one.mjs', ...args);
    expect({ exitCode, stdout }).toEqual({ exitCode: 2, stdout: '' });
    expect(stderr).toContain(says);
  });

  test.each([
    ['to skip', ['skip', '--key', 'a'], 'Skipping a dead letter requires confirmation'],
    ['to discard', ['discard', '--key', 'a'], 'Discarding dead letters requires confirmation'],
    ['to retry everything', ['retry'], 'Retrying all dead letters requires confirmation'],
    [
      'to retry all of a state',
      ['retry', '--state', 'waiting'],
      'Retrying all dead letters requires confirmation',
    ],
  ])('%s exits with 2 without --yes or a terminal', async (_, args, says) => {
    const { exitCode, stdout, stderr } = await deadLetters('one.mjs', ...args);
    expect({ exitCode, stdout }).toEqual({ exitCode: 2, stdout: '' });
    expect(stderr).toContain(`strandline: CLI_CONFIRMATION\n  ${says}`);
    expect(stderr).toContain('Add --yes');
  });

  test('a change requires --pipeline when there are several', async () => {
    const unnamed = await deadLetters('two.mjs', 'retry', '--key', 'a');
    expect(unnamed.exitCode).toBe(2);
    expect(unnamed.stderr).toMatch(
      /^strandline: CLI_PIPELINE\n {2}.* defines several pipelines\.\n {2}Select one with --pipeline: orders, mails\.\n$/,
    );
    const named = await deadLetters('two.mjs', 'retry', '--pipeline', 'mails', '--key', 'a');
    expect(named.stdout).toContain('mails {"key":"a"}');
    const wrong = await deadLetters('two.mjs', 'list', '--pipeline', 'mail');
    expect(wrong.exitCode).toBe(2);
    expect(wrong.stderr).toContain('has no pipeline named mail.\n  Use one of: orders, mails.');
  });

  test('a pipeline without a dead-letter store exits with 2', async () => {
    const { exitCode, stderr } = await deadLetters('none.mjs', 'list');
    expect(exitCode).toBe(2);
    expect(stderr).toMatch(/^strandline: CLI_NO_DEAD_LETTERS\n/);
  });

  test('a pipeline that fails hides no other, and decides the exit code', async () => {
    const { exitCode, stdout, stderr } = await deadLetters('mixed.mjs', 'list', '--json');
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('orders has no dead-letter store')]);
    expect(JSON.parse(stdout)).toMatchObject({
      pipelines: [
        { pipeline: 'orders', error: { code: 'CLI_NO_DEAD_LETTERS' } },
        { pipeline: 'mails', letters: [] },
      ],
    });
  });

  test('a store error exits with 1, and prints its code and remedy', async () => {
    const { exitCode, stdout, stderr } = await deadLetters('away.mjs', 'retry', '--key', 'a');
    expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' });
    expect(stderr).toBe('strandline: LETTERS_UNAVAILABLE (pipeline orders)\n  It is away.\n  Start it.\n');
  });

  test('a missing dead letter exits with 1', async () => {
    for (const args of [
      ['show', '7'],
      ['skip', '--key', 'a', '--yes'],
      ['discard', '--key', 'a', '--yes'],
    ]) {
      const { exitCode, stderr } = await deadLetters('one.mjs', ...args);
      expect(exitCode).toBe(1);
      expect(stderr).toMatch(/^strandline: CLI_NOTHING_FOUND \(pipeline orders\)\n/);
    }
  });

  test.each(['list', 'show', 'retry', 'skip', 'discard', 'export'])(
    'the help of %s names its options',
    async (name) => {
      const { exitCode, stdout } = await deadLetters('one.mjs', name, '--help');
      expect(exitCode).toBe(0);
      for (const option of ['--config', '--pipeline', '--json', '--verbose'])
        expect(stdout).toContain(option);
    },
  );
});
