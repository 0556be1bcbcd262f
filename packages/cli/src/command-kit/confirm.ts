import type { Writable } from 'node:stream';
import { CliError } from '../errors.js';
import { terminalOf } from '../output/escaping.js';
import { loadPrompts } from '../output/prompts.js';
import type { Streams } from '../output/streams.js';
import { printable } from '../output/text.js';

/** Throws `CLI_CONFIRMATION` if stdin is not a terminal and `--yes` was not given. */
export function mustBeConfirmable(what: string, yes: true | undefined, { stdin }: Streams): void {
  if (yes === true || stdin.isTTY === true) return;
  throw new CliError(
    'CLI_CONFIRMATION',
    `${what} requires confirmation, but stdin is not a terminal.`,
    'Add --yes to confirm.',
  );
}

/** Throws `CLI_CANCELLED` unless the answer is yes. */
export async function confirm(
  question: string,
  yes: true | undefined,
  { stdin, stderr }: Streams,
): Promise<void> {
  if (yes === true) return;
  const prompts = await loadPrompts();
  // The prompt would wrap the question, and with it any command in it.
  stderr.write(`${printable(question)}\n`);
  // Prompts go to stderr, because stdout carries the command's result and may be redirected.
  const streams = { input: stdin, output: terminalOf(stderr) as unknown as Writable };
  if ((await prompts.confirm({ ...streams, message: 'Continue?', initialValue: false })) === true) return;
  throw new CliError(
    'CLI_CANCELLED',
    'Cancelled. Nothing was changed.',
    'To proceed, run the command again and answer yes.',
  );
}
