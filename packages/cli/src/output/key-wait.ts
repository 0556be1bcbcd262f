import { QUESTIONS, shortKey, type KeyActions, type KeyWait } from '@strandline/pipeline';
import { printable, table } from './text.js';

/** The commands that the advice for a key names, ready to be pasted. */
export function commandsFor(key: string, hold: string): KeyActions {
  const release = (name: string): string =>
    `run strandline keys release ${name.startsWith('-') ? '-- ' : ''}${shellWord(name)}`;
  return {
    retry: 'run strandline retry-all',
    retryStored: `run strandline dead-letters retry --state waiting --key ${shellWord(key)}`,
    skipStored: `run strandline dead-letters skip --key ${shellWord(key)}`,
    release: release(key),
    abandon: release(hold),
    resume: 'run strandline resume',
    start: 'run strandline run',
  };
}

/** A heading and the three answers. A null key stands for all keys. */
export function waitText(wait: KeyWait & { readonly key: string | null }, indent = ''): string {
  const name = wait.key === null ? 'all keys' : `key ${printable(shortKey(wait.key))}`;
  const [action = '', ...more] = wait.action.split('\n');
  const rows = [
    [`${QUESTIONS.why}:`, wait.why],
    [`${QUESTIONS.resumes}:`, wait.resumes],
    [`${QUESTIONS.action}:`, action],
    ...more.map((line) => ['', line]),
  ].map(([label = '', text = '']) => [`${indent}  ${label}`, printable(text)]);
  return `${indent}${name} (${wait.state})\n${table(rows)}`;
}

function shellWord(key: string): string {
  const text = printable(shortKey(key));
  return /^[\w.,:@/+-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
