import { shellWord } from '@strandline/core';
import { printableKey } from './short-key.js';

/** Quotes a word for a POSIX shell, if necessary. */
export function keyArgument(key: string): string {
  return shellWord(printableKey(key));
}
