import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { changesSomething } from '../src/command-kit/merely-reads.js';
import { addCommands, createProgram } from '../src/main.js';

async function leaves(): Promise<ReadonlyMap<string, Command>> {
  const program = createProgram(process, () => undefined);
  await addCommands(program, process);
  return new Map(
    program.commands.flatMap((one): [string, Command][] =>
      one.commands.length === 0
        ? [[one.name(), one]]
        : one.commands.map((sub) => [`${one.name()} ${sub.name()}`, sub]),
    ),
  );
}

test('every command counts as a change, except those that merely read', async () => {
  const reading = [...(await leaves())]
    .filter(([, command]) => !changesSomething(command))
    .map(([name]) => name);
  expect(reading.join(', ')).toBe(
    'doctor, status, health, tail, history, keys list, dead-letters list, dead-letters show, dead-letters export, verify, ' +
      'bookmark list, bookmark show, offsets show, offsets list, offsets export, migrate',
  );
});

test.each([
  ['verify', '--repair', true],
  ['verify', '--failover', true],
  ['verify', '--accept', true],
  ['verify', '--accept-reformatted', true],
  ['migrate', '--apply', true],
  ['setup', '--sql', false],
  ['rebuild', '--dry-run', false],
  ['replay', '--dry-run', false],
  ['prune', '--dry-run', false],
  ['destroy', '--dry-run', false],
])('%s %s changes something: %s', async (name, flag, expected) => {
  const command = (await leaves()).get(name);
  command?.parseOptions([flag]);
  expect(command && changesSomething(command)).toBe(expected);
});
