import { Readable } from 'node:stream';
import { main } from '@strandline/cli';
import { expect, test } from 'vitest';
import { allPages, parsePage, type Page } from './pages.js';

const SHELL = new Set(['sh', 'bash', 'shell', 'console', '']);
/** `strandline` at the start of a command, and its arguments up to a comment, pipe or redirection. */
const INVOCATION = /(?:^|[;&|] )(?:\$ )?(?:[A-Z_]+=\S* )*(?:npx )?strandline ((?:(?! [#|>&]|;).)*)/gm;

interface Help {
  /** The words of the command that the help describes, such as `['keys', 'hold']`. */
  readonly command: readonly string[];
  readonly hasSubcommands: boolean;
  readonly flags: readonly string[];
}

const helps = new Map<string, Promise<Help>>();

/** The help of the deepest command that `words` name. */
function helpOf(words: readonly string[]): Promise<Help> {
  const help = helps.get(words.join(' ')) ?? readHelp(words);
  helps.set(words.join(' '), help);
  return help;
}

async function readHelp(words: readonly string[]): Promise<Help> {
  let text = '';
  const output = {
    write(chunk: string, done?: () => void): void {
      text += chunk;
      done?.();
    },
  };
  await main([...words, '--help'], { stdin: Readable.from([]), stdout: output, stderr: output });
  const usage = /^Usage: strandline(.*)/m.exec(text)?.[1] ?? '';
  return {
    command: usage.replace(/[[<].*/, '').match(/\S+/g) ?? [],
    hasSubcommands: usage.includes('[command]'),
    flags: text.match(/(?<=^ {2}(?:-\w, )?)--?[a-zA-Z][\w-]*/gm) ?? [],
  };
}

/** The arguments of every `strandline` command in the page's shell blocks and inline code. */
function invocations(page: Page): string[] {
  return page.tokens
    .filter((token) => token.type === 'codespan' || token.type === 'code')
    .filter((token) => token.type === 'codespan' || SHELL.has(token.lang ?? ''))
    .flatMap(({ text }) =>
      [...text.replaceAll('\\\n', ' ').matchAll(INVOCATION)].map(([, args = '']) => args),
    );
}

async function unknownWords(args: string): Promise<string[]> {
  const words = args.replaceAll(/'[^']*'|"[^"]*"/g, 'VALUE').split(/[\s[\]]+/);
  const end = words.findIndex((word) => !/^[a-z][a-z-]*$/.test(word));
  const names = words.slice(0, end < 0 ? undefined : end).filter((word) => word !== 'help');
  const help = await helpOf(names);
  const known = new Set([...help.flags, ...(await helpOf([])).flags]);
  const flags = words.flatMap((word) => /^--?[a-zA-Z][\w-]*/.exec(word) ?? []);
  return [
    ...(help.hasSubcommands ? names.slice(help.command.length, help.command.length + 1) : []),
    ...flags.filter((flag) => !known.has(flag)),
  ];
}

async function problemsOf(pages: readonly Page[]): Promise<string[]> {
  const problems: string[] = [];
  for (const page of pages) {
    for (const args of new Set(invocations(page))) {
      const unknown = await unknownWords(args);
      problems.push(...unknown.map((word) => `${page.file}: ${word} in "strandline ${args}"`));
    }
  }
  return problems;
}

test('every command and flag that the docs show exists', async () => {
  expect(await problemsOf(allPages())).toEqual([]);
});

test('the command check finds an unknown command, subcommand and flag', async () => {
  const text = [
    '`strandline launch`, `strandline keys freeze 42` and `strandline keys hold order -h`',
    '```sh',
    'npx strandline replay --dotenv .env --key 42 --since 1h | sort --unique # --comment',
    '```',
  ].join('\n');
  expect(await problemsOf([parsePage('example.md', text)])).toEqual([
    'example.md: launch in "strandline launch"',
    'example.md: freeze in "strandline keys freeze 42"',
    'example.md: --since in "strandline replay --dotenv .env --key 42 --since 1h"',
  ]);
});
