import { QUESTIONS, shortKey, type KeyWait } from '@strandline/pipeline';
import { printable, table } from './text.js';

/**
 * A heading and the three answers. A null key stands for all keys.
 *
 * @param more the end of the heading
 */
export function waitText(wait: KeyWait & { readonly key: string | null }, indent = '', more = ''): string {
  const name = wait.key === null ? 'all keys' : `key ${printable(shortKey(wait.key))}`;
  const [action = '', ...lines] = wait.action.split('\n');
  const rows = [
    [`${QUESTIONS.why}:`, wait.why],
    [`${QUESTIONS.resumes}:`, wait.resumes],
    [`${QUESTIONS.action}:`, action],
    ...lines.map((line) => ['', line]),
  ].map(([label = '', text = '']) => [`${indent}  ${label}`, text]);
  return `${indent}${name} (${wait.state})${printable(more)}\n${table(rows)}`;
}
