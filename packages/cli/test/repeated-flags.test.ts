import { Readable } from 'node:stream';
import { CommanderError, type Command, type Option } from 'commander';
import { expect, test } from 'vitest';
import { addCommands, createProgram } from '../src/main.js';

const REPEATABLE = [
  'init --table',
  'init --id',
  'init --key',
  'init --snapshot-order',
  'run --pipeline',
  'rebuild --key',
  'replay --key',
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
  return argChoices?.slice(0, 2) ?? (/--limit|<number>/.test(flags) ? ['1', '2'] : ['1h', '2h']);
}

test('every flag of every command collects its values or warns, in every spelling', async () => {
  const program = createProgram(process, () => undefined);
  await addCommands(program, process);
  const silent = new Set<string>();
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
        const { stderr } = await parse(...path, ...needed, ...spelling, long, last);
        const name = [...path, long].join(' ');
        if (stderr === 'action') silent.add(name);
        else
          expect(stderr, name).toMatch(
            new RegExp(`^strandline: warning: ${long} .* so ("${first}"|value 1 .*) is ignored`),
          );
      }
    }
  }
  expect([...silent]).toEqual(REPEATABLE);
});

test('names each ignored value before the action, and keeps the last', async () => {
  expect(await parse('destroy', '-ypa', '--json', '-p', 'b', '-pc', '--pipeline=c')).toMatchObject({
    options: { pipeline: 'c' },
    stderr:
      'strandline: warning: --pipeline takes one value in this command, so "a" is ignored and "c" is used.\n' +
      'strandline: warning: --pipeline takes one value in this command, so "b" is ignored and "c" is used.\naction',
  });
});

test.each([
  ['--dotenv a keys --dotenv b list', /"a" is ignored/],
  ['init --prune 30d --prune', /"30d" is ignored and its default is used/],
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
  expect(stderr).toContain('value 1 (not shown) is ignored');
  expect(stderr).not.toContain('hunter2');
});
