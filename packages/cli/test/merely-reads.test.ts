import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { mayLoadEnvFile } from '../src/command-kit/merely-reads.js';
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

test('only run, doctor and the commands that merely read load an env file', async () => {
  const loading = [...(await leaves())]
    .filter(([, command]) => mayLoadEnvFile(command))
    .map(([name]) => name);
  expect(loading.join(', ')).toBe(
    'doctor, run, status, tail, history, keys list, dead-letters list, dead-letters show, dead-letters export, verify, ' +
      'bookmark list, bookmark show, offsets show, offsets list, offsets export, migrate',
  );
});

test.each([
  ['verify', '--repair', false],
  ['verify', '--failover', false],
  ['verify', '--accept', false],
  ['verify', '--accept-reformatted', false],
  ['migrate', '--apply', false],
  ['init', '--dry-run', false],
  ['rebuild', '--dry-run', true],
  ['replay', '--dry-run', true],
  ['prune', '--dry-run', true],
  ['destroy', '--dry-run', true],
])('%s %s loads one: %s', async (name, flag, expected) => {
  const command = (await leaves()).get(name);
  command?.parseOptions([flag]);
  expect(command && mayLoadEnvFile(command)).toBe(expected);
});
