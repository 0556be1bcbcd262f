import { Readable } from 'node:stream';
import { StrandlineError } from '@strandline/core';
import { Ansis } from 'ansis';
import { expect, test } from 'vitest';
import { main } from '../src/main.js';
import { escaping, styled, verbatim } from '../src/output/escaping.js';
import { describeError } from '../src/output/print-error.js';
import type { Streams } from '../src/output/streams.js';
import { json, table } from '../src/output/text.js';

const TEXT = 'a\u001b[2J\r\u007f\u009b\u202e\u061c\u2028\nforged';
const SHOWN = String.raw`a\u001b[2J\u000d\u007f\u009b\u202e\u061c\u2028\u000aforged`;

function recording(isTTY = false): { readonly streams: Streams; readonly texts: string[] } {
  const texts: string[] = [];
  const output = { isTTY, write: (text: string) => texts.push(text) };
  return { streams: { stdin: Readable.from([]), stdout: output, stderr: output }, texts };
}

test('JSON has no control characters, and keeps its value', () => {
  const { streams, texts } = recording();
  const value = { [TEXT]: `\\\u009b${TEXT}` };
  escaping(streams).stdout.write(json(value));
  expect(texts.join('')).toMatch(/^[ -~]*\n$/);
  expect(JSON.parse(texts.join(''))).toEqual(value);
});

test('styles reach a terminal, and no other sequence does', () => {
  const { bold, dim, red, green, yellow } = new Ansis(1);
  const text = [bold, dim, red, green, yellow].map((style) => style('a')).join('');
  const [terminal, pipe] = [recording(true), recording()];
  for (const { streams } of [terminal, pipe]) styled(escaping(streams).stdout).write(`${text}\u001b[8m`);
  expect(terminal.texts).toEqual([String.raw`${text}\u001b[8m`]);
  expect(pipe.texts.join('')).toMatch(/^[ -~]*$/);
});

test('a style reaches a terminal only in a styled text', () => {
  const { streams, texts } = recording(true);
  escaping(streams).stdout.write('\u001b[31m');
  expect(texts).toEqual([String.raw`\u001b[31m`]);
});

test('a script keeps its names for a client, and is escaped for a terminal', () => {
  const [terminal, pipe] = [recording(true), recording()];
  for (const { streams } of [terminal, pipe]) verbatim(escaping(streams).stdout).write('"a\u200f"');
  expect([terminal.texts, pipe.texts]).toEqual([[String.raw`"a\u200f"`], ['"a\u200f"']]);
});

test('a table escapes its cells before it aligns them', () => {
  expect(
    table([
      [TEXT, '1'],
      ['b', '2'],
    ]),
  ).toBe(`${SHOWN}  1\n${'b'.padEnd(SHOWN.length)}  2\n`);
});

test("an error's problem, key and file each stay on one line", () => {
  const error = new StrandlineError('CODE', `${TEXT}.`, 'First.\nSecond.', { key: TEXT });
  expect(describeError(error, { where: TEXT, verbose: false })).toBe(
    `strandline: CODE (${SHOWN})\n  ${SHOWN}.\n  At key ${SHOWN}.\n  First.\n  Second.\n`,
  );
});

test.each([
  [[TEXT]],
  [['tail', '--limit', TEXT]],
  [['status', '--config', TEXT]],
  [['status', '--dotenv', TEXT]],
])('the error for %j quotes the argument as text', async (args) => {
  const { streams, texts } = recording();
  expect(await main(args, streams)).toBe(2);
  expect(texts.join('')).toContain(SHOWN);
  expect(texts.join('')).not.toContain('\nforged');
});
