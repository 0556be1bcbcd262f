import type { Readable } from 'node:stream';
import { printable } from '@strandline/core/remedy';
import { Ansis } from 'ansis';
import { CliError } from '../errors.js';

/** The command's standard streams. */
export interface Streams {
  /** Read only for prompts, and only if it is a terminal. */
  readonly stdin: Readable & { readonly isTTY?: boolean };
  readonly stdout: Output;
  readonly stderr: Output;
}

export interface Output {
  /** True for a terminal, where output can be redrawn. */
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
  /** The stream to which this one writes after escaping. Only that one has the terminal's size. */
  readonly unescaped?: Output;
  /** @param done called when the text is flushed, or with the error of the write */
  write(text: string, done?: (error?: Error | null) => void): unknown;
}

/**
 * Resolves when the text is flushed. This applies the reader's backpressure, and keeps an exit from truncating output.
 * A reader that has closed the pipe, as `head` does, neither stops the command nor changes its exit code. Throws `CLI_OUTPUT`.
 */
export async function written(output: Output, text: string): Promise<void> {
  await writtenToReader(output, text);
}

/** Like `written`, but resolves with false if the reader has closed the pipe. For commands that then have nothing left to do. */
export async function writtenToReader(output: Output, text: string): Promise<boolean> {
  const cause = await new Promise<NodeJS.ErrnoException | null | undefined>((resolve) => {
    output.write(text, resolve);
  });
  if (cause === undefined || cause === null) return true;
  if (cause.code === 'EPIPE') return false;
  throw new CliError(
    'CLI_OUTPUT',
    `Cannot write to stdout (${cause.code ?? 'unknown error'}), so the output is incomplete. Changes that the command has made remain.`,
    'Free space on the disk, or send the output elsewhere.',
    { cause },
  );
}

/** Writes a one-line message that is no error. */
export function notify(stderr: Output, message: string): void {
  stderr.write(`strandline: ${printable(message)}\n`);
}

/** Enables colors only on a terminal, and not in files, pipes or build logs. */
export function colorsFor({ isTTY }: Output): Ansis {
  return isTTY === true ? new Ansis() : new Ansis(0);
}
