import { afterEach, expect, test, vi } from 'vitest';
import { loadEnvFile } from '../src/config/dotenv.js';
import { tempFolder } from './temp-folder.js';

afterEach(() => {
  vi.unstubAllGlobals();
});

async function load(content: string | Buffer, exported: Record<string, string> = {}) {
  using files = tempFolder({ env: content });
  const variables = { ...exported };
  vi.stubGlobal('process', Object.create(process, { env: { value: variables } }));
  const warnings: string[] = [];
  await loadEnvFile(files.file('env'), (message) => warnings.push(message));
  return { variables, lines: warnings.map((one) => Number(/line (\d+)/.exec(one)?.[1])) };
}

const LINES = [
  'A=1',
  ' \t',
  '  export B = two # note',
  '  # C=no',
  'EMPTY=',
  'KEY="first',
  ' ',
  'last"',
  "URL='a#b=c'",
  '# OLD=postgres://role:12#34@db',
];
const VARIABLES = { A: '1', B: 'two', EMPTY: '', KEY: 'first\n \nlast', URL: 'a#b=c' };

test.each([
  ['LF', Buffer.from(LINES.join('\n'))],
  ['a byte order mark and CRLF', Buffer.from(`\uFEFF${LINES.join('\r\n')}\r\n`)],
  ['CR', Buffer.from(LINES.join('\r'))],
])('an env file with %s loses no variable', async (_, content) => {
  expect(await load(content)).toEqual({ variables: VARIABLES, lines: [] });
});

test.each([
  ['UTF-16', Buffer.from('\uFEFFA=1', 'utf16le'), 1],
  ['UTF-16 without a byte order mark', Buffer.from('A=1', 'utf16le'), 1],
  ['Windows-1252', Buffer.from('A=1\r\nB=é', 'latin1'), 2],
])('an env file in %s is refused with its line', async (_, content, line) => {
  await expect(load(content)).rejects.toThrow(`is not valid UTF-8, in line ${String(line)}.`);
});

test('a line that is not read whole is reported, and does not affect the next one', async () => {
  expect(await load('A=1\nset B=2\nC=3\nPASSWORD=ab#cd\nD=4')).toEqual({
    variables: { A: '1', C: '3', PASSWORD: 'ab', D: '4' },
    lines: [2, 4],
  });
});

test("a # in a URL's password is refused, and no part of it is shown", async () => {
  const error = await load('A=1\nSHOP=postgres://role:8642#9753@db/shop').catch(String);
  expect(error).toMatch(/line 2 .* has a # .*%23/);
  expect(error).not.toMatch(/8642|9753/);
});

test('an exported variable takes precedence, also in its _FILE form, unless it is empty', async () => {
  const exported = { A: 'exported', B_FILE: 'secret', C: '' };
  const { variables } = await load('A=1\nB=2\nC=3', exported);
  expect(variables).toEqual({ ...exported, C: '3' });
});
