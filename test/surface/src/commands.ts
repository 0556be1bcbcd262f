import { Readable } from 'node:stream';
import { mock } from 'node:test';
import type * as Cli from '@strandline/cli';
import type * as Commander from 'commander';
import type { Checkout } from './checkout.ts';

/** Commands, arguments, flags, their choices and variables, and exit codes. */
export async function commandsOf(checkout: Checkout): Promise<string[]> {
  const { Command } = checkout.load('commander') as typeof Commander;
  const { main, exitCodes } = checkout.load('@strandline/cli') as typeof Cli;
  const lines = Object.entries(exitCodes).map(([meaning, code]) => `exit code ${code} ${meaning}`);
  // The CLI does not export its command tree, and --help omits hidden aliases.
  const parse = mock.method(Command.prototype, 'parseAsync', function (this: Commander.Command) {
    lines.push(...describe(this, this.name()));
    return Promise.resolve(this);
  });
  try {
    // Without streams of its own, a command keeps every later pipeline of this process from starting.
    await main([], { stdin: Readable.from([]), stdout: process.stdout, stderr: process.stderr });
  } finally {
    parse.mock.restore();
  }
  return lines;
}

function* describe(command: Commander.Command, path: string): Generator<string> {
  yield path;
  for (const [at, argument] of command.registeredArguments.entries()) {
    yield `${path} <argument ${at + 1}>`;
    if (!argument.required) yield `${path} <argument ${at + 1}> is optional`;
    if (argument.variadic) yield `${path} <argument ${at + 1}> repeats`;
  }
  for (const option of command.options) {
    for (const flag of [option.short, option.long].filter((name) => name !== undefined)) {
      if (!option.required) yield `${path} ${flag}`;
      if (option.required || option.optional) yield `${path} ${flag} <value>`;
      for (const choice of option.argChoices ?? []) yield `${path} ${flag} ${choice}`;
    }
    if (option.envVar !== undefined) yield `${path} $${option.envVar}`;
  }
  for (const child of command.commands)
    for (const name of [child.name(), ...child.aliases()]) yield* describe(child, `${path} ${name}`);
}
