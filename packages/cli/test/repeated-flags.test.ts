import { Readable } from 'node:stream';
import { CommanderError, type Command, type Option } from 'commander';
import { expect, test } from 'vitest';
import { addCommands, createProgram, main } from '../src/main.js';

const REPEATABLE = [
  'init --table',
  'init --id',
  'init --key',
  'init --snapshot-order',
  'init --never-updated',
  'run --pipeline',
  'rebuild --key',
  'replay --key',
  'erase --key',
];

function leavesOf(command: Command, path: string[] = []): [string[], Command][] {
  if (command.commands.length === 0) return [[path, command]];
  return command.commands.flatMap((child) => leavesOf(child, [...path, child.name()]));
}

/** Parses with the real commands, whose actions only note that they were reached. */
async function parse(...args: string[]): Promise<{ stderr: string; options: object }> {
  const result = { stderr: '', options: {} };
  const stderr = { write: (text: string) => (result.stderr += text) };
  const streams = {
    stdin: Readable.from([]),
    stdout: { write: () => expect.fail('wrote to stdout') },
    stderr,
  };
  const program = createProgram(streams, () => undefined);
  await addCommands(program, streams, args[0]);
  for (const [, command] of leavesOf(program))
    command.action(() => {
      result.stderr += 'action';
      result.options = command.opts();
    });
  await program.parseAsync(args, { from: 'user' }).catch((error: unknown) => {
    if (!(error instanceof CommanderError)) throw error;
  });
  return result;
}

function twoValues({ argChoices, flags }: Option): string[] {
  if (flags.includes('<level>')) return ['info', 'warn'];
  return argChoices?.slice(0, 2) ?? (/--limit|<number>|<rows>/.test(flags) ? ['1', '2'] : ['1h', '2h']);
}

test('every flag of every command uses all its values or is refused, in every spelling', async () => {
  const program = createProgram(process, () => undefined);
  await addCommands(program, process);
  const collecting = new Set<string>();
  for (const [path, command] of leavesOf(program)) {
    const options: Option[] = [];
    for (let owner: Command | null = command; owner !== null; owner = owner.parent)
      options.push(...owner.options);
    for (const option of options.filter(({ required, optional }) => required || optional)) {
      const [first = '', last = ''] = twoValues(option);
      const { long = '', short } = option;
      const needed = [
        ...command.registeredArguments.map(() => '1h'),
        ...options
          .filter((other) => other.mandatory && other !== option)
          .map((other) => `--${other.name()}=1h`),
      ];
      const spellings = [
        [long, first],
        [`${long}=${first}`],
        ...(short === undefined ? [] : [[short, first], [short + first]]),
      ];
      for (const spelling of spellings) {
        const { stderr, options: parsed } = await parse(...path, ...needed, ...spelling, long, last);
        const name = [...path, long].join(' ');
        if (stderr === 'action') {
          collecting.add(name);
          expect(parsed, name).toHaveProperty(option.attributeName(), [first, last]);
        } else {
          expect(stderr, name).toContain(`error: option '${option.flags}' takes one value`);
          expect(stderr, name).not.toMatch(/action$/);
        }
      }
    }
  }
  expect([...collecting]).toEqual(REPEATABLE);
});

test('exits with 2 before it loads a config', async () => {
  let stderr = '';
  const streams = {
    stdin: Readable.from([]),
    stdout: { write: () => expect.fail('wrote to stdout') },
    stderr: { write: (text: string) => (stderr += text) },
  };
  expect(await main(['destroy', '-ypa', '--pipeline=b'], streams)).toBe(2);
  expect(stderr).toMatch(/^error: option '-p, --pipeline <name>' takes one value/);
});

test.each([
  ['--dotenv a keys --dotenv b list', /--dotenv <file>' takes one value/],
  ['init --prune 30d --prune', /--prune .* takes one value/],
  ['status -p a -p a --json --json', /^action$/],
  ['init --role mine', /^action$/],
  ['keys hold -p a -- -pb', /^action$/],
])('%s', async (line, expected) => {
  expect((await parse(...line.split(' '))).stderr).toMatch(expected);
});

test.each([
  ['--url', 'postgres://u:hunter2@h/db'],
  ['--webhook', 'h/hooks/hunter2'],
  ['--nats', 'hunter2@h'],
  ['--snapshot-where', "token like 'hunter2'"],
  ['--name', 'redis://:hunter2@h'],
  ['--name', 'host=h password=hunter2'],
])('shows no secret of %s %s', async (flag, value) => {
  const { stderr } = await parse('init', flag, value, flag, `${value}0`);
  expect(stderr).toContain('takes one value');
  expect(stderr).not.toContain('hunter2');
});
