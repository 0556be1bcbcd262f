import type { LogTarget, RebuildOptions } from '@strandline/pipeline';
import { PIPELINE } from '../../recovery/oracle.js';
import type { Command } from './scenario.js';

export type KeyOptions = Pick<RebuildOptions, 'key' | 'keys' | 'keysChangedSince'>;

/** A command as the operator types it. */
export interface Request extends Pick<Command, 'kind' | 'name' | 'handler' | 'partial'> {
  readonly keys: KeyOptions;
  /** Where the range of a partial replay begins or ends. */
  readonly position: string;
  readonly restart: boolean;
  readonly allowIncomplete: boolean;
}

/** The name of a run without `--as`. */
export const DEFAULT_NAME = `${PIPELINE}-replay`;

/** The first rebuild or replay that a message names; null if it names none. */
export function requestIn(message: string): Request | null {
  const words = /`strandline ((?:rebuild|replay)\b[^`]*)`/.exec(message)?.[1]?.split(' ');
  if (words === undefined) return null;
  const valuesOf = (flag: string): string[] =>
    words.filter((_, index) => words[index - 1] === flag).map((word) => word.replaceAll("'", ''));
  const [keys, [since], [name = DEFAULT_NAME], [from = 'earliest']] = [
    valuesOf('--key'),
    valuesOf('--keys-changed-since'),
    valuesOf('--as'),
    valuesOf('--from'),
  ];
  return {
    kind: words[0] === 'replay' ? 'replay' : 'rebuild',
    name,
    handler: valuesOf('--handler').includes('named') ? 'named' : 'live',
    partial: from === 'earliest' ? null : 'from',
    position: from,
    keys: since === undefined ? keyOptionsOf(keys) : { keysChangedSince: targetOf(since) },
    restart: words.includes('--restart'),
    allowIncomplete: words.includes('--allow-incomplete'),
  };
}

function targetOf(text: string): LogTarget {
  if (text.startsWith('deploy-')) return { bookmark: text };
  return /^\d{4}-/.test(text) ? { time: text } : { position: text };
}

/** As the command line reads them. */
function keyOptionsOf(keys: string[]): KeyOptions {
  const [key, second] = keys;
  return key === undefined ? {} : second === undefined ? { key } : { keys };
}
