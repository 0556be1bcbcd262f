import { keyArgument, QUESTIONS, shortKey, type KeyActions, type KeyWait } from '@strandline/pipeline';
import { printable, table } from './text.js';

/**
 * The commands that the advice for a key names, ready to be pasted.
 *
 * @param flags see `Invocation.flagsFor`
 */
export function commandsFor(flags: string): (key: string, hold: string) => KeyActions {
  // A key such as --version would otherwise be taken for an option.
  const release = (key: string): string =>
    `run strandline keys release${key.startsWith('-') ? `${flags} -- ${keyArgument(key)}` : ` ${keyArgument(key)}${flags}`}`;
  return (key, hold) => {
    const ofKey = `--key${key.startsWith('-') ? '=' : ' '}${keyArgument(key)}${flags}`;
    return {
      retry: `run strandline retry-all${flags}`,
      retryStored: `run strandline dead-letters retry --state waiting ${ofKey}`,
      skipStored: `run strandline dead-letters skip ${ofKey}`,
      release: release(key),
      abandon: release(hold),
      resume: `run strandline resume${flags}`,
      start: `run strandline run${flags}`,
    };
  };
}

/** Adds the flags to the command in a problem's advice. A key ends its line. */
export function withFlags(advice: string, flags: string): string {
  return advice.replace(
    /strandline (keys release .*|keys list|retry-all|resume|doctor|run)/,
    (command) => command + flags,
  );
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
