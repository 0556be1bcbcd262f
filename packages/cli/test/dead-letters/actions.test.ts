import { describe, expect, test } from 'vitest';
import { exportLetters } from '../../src/commands/dead-letters/export.js';
import { list } from '../../src/commands/dead-letters/list.js';
import type { DeadLetterContext } from '../../src/commands/dead-letters/options.js';
import { retry } from '../../src/commands/dead-letters/retry.js';
import { show } from '../../src/commands/dead-letters/show.js';
import { discard, skip } from '../../src/commands/dead-letters/skip-discard.js';
import { clientWith, letter, PASSWORD, PAYLOAD } from './fake-client.js';

const LETTERS = [
  letter(1, 'a'),
  letter(2, 'a', 'handled'),
  letter(3, 'b', 'skipped'),
  letter(4, 'b\u001b[2J'),
  letter(5, 'a'),
  letter(6, 'c', 'discarded'),
];
const counts = { keys: 2, waiting: 3, skipped: 1 };
const LINE = 'orders: 3 dead letters waiting in 2 keys, 1 skipped event\n';

const parsed = (text: string): Record<string, unknown> => JSON.parse(text) as Record<string, unknown>;

describe('list', () => {
  test('prints waiting and skipped dead letters in table order, without payloads, passwords or control characters', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await list(at, { state: 'unresolved', limit: 50 });
    const lines = wrote.stdout.split('\n');
    expect(lines[0]).toMatch(/^NUMBER {2}KEY +EVENT {2}TYPE +STATE +REASON +ATTEMPTS {2}PARKED AT +ERROR$/);
    expect(lines.slice(1, 5).map((line) => line.split(/ +/).slice(0, 3))).toEqual([
      ['1', 'a', 'e1'],
      ['3', 'b', 'e3'],
      ['4', 'b\\u001b[2J', 'e4'],
      ['5', 'a', 'e5'],
    ]);
    expect(lines[1]).toContain('TimeoutError E_TIME: no answer from postgres://***@db/shop\\u001b[2J');
    expect(wrote.stdout.endsWith(`\n4 dead letters shown\n${LINE}`)).toBe(true);
    for (const secret of [PAYLOAD, PASSWORD, '\u001b', 'second line', 'acme'])
      expect(wrote.stdout).not.toContain(secret);
  });

  test.each([
    ['unresolved', ['1', '3', '4', '5']],
    ['waiting', ['1', '4', '5']],
    ['discarded', ['6']],
    ['all', ['1', '2', '3', '4', '5', '6']],
  ] as const)('with --state %s returns %j', async (state, numbers) => {
    const { at, wrote } = clientWith(LETTERS);
    await list(at, { state, limit: 50, json: true });
    const answer = parsed(wrote.stdout);
    expect(answer).toMatchObject({ pipeline: 'orders', counts, next: null });
    expect((answer['letters'] as { id: string }[]).map(({ id }) => id)).toEqual(numbers);
    for (const secret of [PAYLOAD, PASSWORD, 'acme']) expect(wrote.stdout).not.toContain(secret);
  });

  test('paginates, and prints how to get the next page', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await list(at, { state: 'unresolved', limit: 3 });
    expect(wrote.stdout).toContain('3 dead letters shown; next page: --after 4\n');
    const second = clientWith(LETTERS);
    await list(second.at, { state: 'unresolved', limit: 3, after: '4', json: true });
    expect(parsed(second.wrote.stdout)).toMatchObject({ letters: [{ id: '5' }], next: null });
  });

  test('succeeds when there are no dead letters', async () => {
    const { at, wrote } = clientWith([]);
    await list(at, { state: 'unresolved', limit: 3 });
    expect(wrote.stdout).toBe(
      '0 dead letters shown\norders: 0 dead letters waiting in 0 keys, 0 skipped events\n',
    );
  });
});

describe('show', () => {
  test('prints the payload and the stack, without passwords or control characters', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await show(at, '1', {});
    for (const text of [PAYLOAD, 'acme', '{"h": 1}', '77, row 2', 'second line', '    at handle', 'p1', LINE])
      expect(wrote.stdout).toContain(text);
    expect(wrote.stdout).not.toContain(PASSWORD);
    expect(wrote.stdout).not.toContain('\u001b');
  });

  test('prints the error of each attempt, and marks omitted attempts', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await show(at, '1', {});
    expect(wrote.stdout).toContain(
      [
        'failures:',
        '  1–3  2026-01-01T00:00:00.001Z to 2026-01-01T00:00:00.003Z  TypeError: not yet',
        '  4–6  omitted',
        '  7    2026-01-01T00:00:00.007Z                              TimeoutError E_TIME: no answer\\u001b[2J',
        'error:',
      ].join('\n'),
    );
  });

  test('prints the exact texts of the event with --json', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await show(at, '1', { json: true });
    expect(parsed(wrote.stdout)).toMatchObject({
      counts,
      letter: {
        id: '1',
        state: 'waiting',
        failure: {
          attempts: 7,
          history: [
            { first: 1, last: 3 },
            { first: 7, last: 7 },
          ],
        },
        event: { id: 'e1', key: 'a', payloadText: `{"a": "${PAYLOAD}"}`, columns: { tenant: 'acme' } },
      },
    });
    expect(wrote.stdout).not.toContain(PASSWORD);
  });

  test('fails for an unknown number', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await expect(show(at, '99', {})).rejects.toMatchObject({ code: 'CLI_NOTHING_FOUND' });
    expect(wrote.stdout).toBe('');
  });
});

describe('export', () => {
  test('prints one full line per held dead letter, and the counts on stderr', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await exportLetters(at, { state: 'unresolved' });
    const lines = wrote.stdout.trimEnd().split('\n').map(parsed);
    expect(lines.map(({ id }) => id)).toEqual(['1', '3', '4', '5']);
    expect(lines[0]).toMatchObject({
      event: { payloadText: `{"a": "${PAYLOAD}"}` },
      failure: {
        attempts: 7,
        history: [
          { first: 1, last: 3 },
          { first: 7, last: 7 },
        ],
      },
    });
    expect(wrote.stdout).not.toContain(PASSWORD);
    expect(wrote.stderr).toBe(`Exported 4 dead letters.\n${LINE}`);
  });

  test('honors --state and --limit', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await exportLetters(at, { state: 'waiting', limit: 2 });
    expect(
      wrote.stdout
        .trimEnd()
        .split('\n')
        .map(parsed)
        .map(({ id }) => id),
    ).toEqual(['1', '4']);
  });
});

describe('retry, skip and discard', () => {
  test('retry with a filter needs no confirmation, and prints the keys and counts', async () => {
    const { at, client, wrote } = clientWith(LETTERS);
    await retry(at, { error: 'Timeout', olderThan: 60_000, state: 'waiting' });
    expect(client.asked).toEqual([['retry', { error: 'Timeout', olderThan: 60_000 }]]);
    expect(wrote.stdout).toBe(`4 keys released: a, b, b\\u001b[2J, c\n${LINE}`);
  });

  test('retry names ten keys, and how many more there are', async () => {
    const { at, wrote } = clientWith(Array.from({ length: 12 }, (_, i) => letter(i + 1, `k${String(i)}`)));
    await retry(at, { type: 'paid' });
    expect(wrote.stdout).toMatch(/^12 keys released: k0, .*k9, and 2 more\n/);
  });

  test('support --json', async () => {
    const { at, wrote } = clientWith(LETTERS);
    const answer = (): unknown => {
      const all = parsed(wrote.stdout);
      wrote.stdout = '';
      return all;
    };
    await retry(at, { key: 'a', json: true });
    expect(answer()).toEqual({ pipeline: 'orders', counts, released: ['a', 'b', 'b\u001b[2J', 'c'] });
    await skip(at, { key: 'a', yes: true, json: true });
    expect(answer()).toMatchObject({ pipeline: 'orders', counts, skipped: { id: '1', event: 'e1' } });
    await discard(at, { key: 'a', yes: true, json: true });
    expect(answer()).toMatchObject({
      counts,
      discarded: 3,
      plan: { events: 3, keys: [{ key: 'a' }] },
      unconfirmed: [],
    });
  });

  test('a retry of skipped events says that they come out of order', async () => {
    const { at, wrote } = clientWith(LETTERS);
    await retry(at, { key: 'b', state: 'skipped' });
    expect(wrote.stdout).toContain(
      '  key b: 1 skipped\n1 key released: b\n1 skipped event will be delivered out of order.',
    );
  });

  test('a discard exits with 5 if an event may still have been delivered', async () => {
    const { at, client, wrote } = clientWith(LETTERS);
    client.running = ['a'];
    expect(await discard(at, { key: 'a', yes: true })).toBe(5);
    expect(wrote.stderr).toContain('may still have reached the handler');
  });

  test('on a terminal, the plan comes before the question', async () => {
    const { at, wrote } = clientWith(LETTERS, 'yes\n');
    await discard(at, { key: 'a' });
    expect(wrote.stderr).toMatch(/^The plan has 3 events\.\n {2}key a: 3 waiting\n.*Discard these/s);
  });

  test('skip and discard fail for a key without dead letters', async () => {
    const { at } = clientWith(LETTERS);
    for (const command of [skip, discard])
      await expect(command(at, { key: 'z', yes: true })).rejects.toMatchObject({ code: 'CLI_NOTHING_FOUND' });
  });
});

const CONFIRMED_ACTIONS: readonly (readonly [
  string,
  (at: DeadLetterContext) => Promise<unknown>,
  unknown,
])[] = [
  ['everything to retry', (at) => retry(at, {}), ['retry', {}]],
  ['a key to skip', (at) => skip(at, { key: 'a' }), ['skip', 'a', 'shown']],
  ['skipped events to deliver', (at) => retry(at, { key: 'b', state: 'skipped' }), ['retry', 'b', 'shown']],
  ['a key to discard', (at) => discard(at, { key: 'a' }), ['discard', 'a', 'shown']],
];

describe.each(CONFIRMED_ACTIONS)('on a terminal, %s', (_, command, done) => {
  test.each(['y\n', 'yes\n', 'YES \n'])('prompts on stderr, and proceeds on %j', async (typed) => {
    const { at, client, wrote } = clientWith(LETTERS, typed);
    await command(at);
    expect(client.asked).toEqual([done]);
    expect(wrote.stderr).toMatch(/Yes.*No/);
    expect(wrote.stdout).not.toMatch(/Yes.*No/);
  });

  test.each(['no\n', '\r', '', '\u0003', '\u0004y'])('is cancelled on %j', async (typed) => {
    const { at, client } = clientWith(LETTERS, typed);
    await expect(command(at)).rejects.toMatchObject({ code: 'CLI_CANCELLED' });
    expect(client.asked).toEqual([]);
  });
});
