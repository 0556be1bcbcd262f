import { printableKey } from './short-key.js';

/** Quotes a word for a POSIX shell, if necessary. */
export function shellWord(text: string): string {
  return /^[\w.,:@/+-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** A key as an argument of a command that is printed to be pasted. */
export function keyArgument(key: string): string {
  return shellWord(printableKey(key));
}
