import { pasteable, strandline, type Order } from '@strandline/core';
import { printable } from '@strandline/core/remedy';
import { REPLAY_PROCESS } from '@strandline/pipeline';

export { printable };

/** Like `printable`, for a key or type. It is quoted if it is empty, or has spaces around it that could not be seen. */
export function visible(name: string): string {
  return printable(/^\S(.*\S)?$/s.test(name) ? name : JSON.stringify(name));
}

/** Splits untrusted text into lines and escapes each. */
export function printableLines(text: string): string[] {
  return text.split(/\r?\n/).map((line) => printable(line.replaceAll('\t', '    ')));
}

/** A command for this pipeline, ready to be pasted, for a hint in a command's result. */
export function commandHint(pipeline: string | undefined, ...args: readonly string[]): string {
  return pasteable(strandline(...args), pipeline).remedy;
}

export function amount(count: number, one: string, many = `${one}s`): string {
  return `${String(count)} ${count === 1 ? one : many}`;
}

/** Escapes the cells, and aligns them in columns. The last column is not padded. */
export function table(cells: readonly (readonly string[])[]): string {
  const rows = cells.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of rows)
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length);
  return rows
    .map((row) =>
      row.map((cell, i) => (i === row.length - 1 ? cell : cell.padEnd(widths[i] ?? 0))).join('  '),
    )
    .map((line) => `${line.trimEnd()}\n`)
    .join('');
}

export function json(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}

/** The author, time and note of a pause or hold, in one line. A replay's note is its saved state, and not for people. */
export function orderText({ by, at, note }: Order): string {
  return printable(`by ${by} at ${at}${note === '' || by.startsWith(REPLAY_PROCESS) ? '' : `: ${note}`}`);
}
