import { createInterface } from 'node:readline/promises';
import type { Writable } from 'node:stream';
import { CliError } from '../errors.js';
import { terminalOf } from '../output/escaping.js';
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
export async function confirm(question: string, yes: true | undefined, streams: Streams): Promise<void> {
  if (
    yes === true ||
    /^y(es)?$/i.test((await ask(`${printable(question)} Type yes to continue: `, streams)).trim())
  )
    return;
  throw new CliError(
    'CLI_CANCELLED',
    'Cancelled. Nothing was changed.',
    'To proceed, run the command again and type yes.',
  );
}

/** Reads one line. Returns an empty string at the end of the input, or on Ctrl-C. */
async function ask(question: string, { stdin, stderr }: Streams): Promise<string> {
  // Prompts go to stderr, because stdout carries the command's result and may be redirected.
  const lines = createInterface({ input: stdin, output: terminalOf(stderr) as unknown as Writable });
  try {
    const ended = new Promise<string>((resolve) => {
      lines.once('close', () => {
        resolve('');
      });
    });
    return await Promise.race([lines.question(question), ended]);
  } finally {
    lines.close();
  }
}
