import { QUESTIONS, shortKey, type KeyWait } from '@strandline/pipeline';
import { printable, table } from './text.js';

/** A heading and the three answers. A null key stands for all keys. */
export function waitText(wait: KeyWait & { readonly key: string | null }, indent = ''): string {
  const name = wait.key === null ? 'all keys' : `key ${printable(shortKey(wait.key))}`;
  const [action = '', ...more] = wait.action.split('\n');
  const rows = [
    [`${QUESTIONS.why}:`, wait.why],
    [`${QUESTIONS.resumes}:`, wait.resumes],
    [`${QUESTIONS.action}:`, action],
    ...more.map((line) => ['', line]),
  ].map(([label = '', text = '']) => [`${indent}  ${label}`, text]);
  return `${indent}${name} (${wait.state})\n${table(rows)}`;
}
