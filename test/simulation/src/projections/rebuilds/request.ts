import type { LogTarget, RebuildOptions } from '@strandline/pipeline';
import { PIPELINE } from '../../recovery/oracle.js';
import type { Command } from './scenario.js';

export type KeyOptions = Pick<RebuildOptions, 'key' | 'keys' | 'keysChangedSince'>;

/** A command as the operator types it. */
export interface Request extends Pick<Command, 'kind' | 'name' | 'handler' | 'partial'> {
  readonly keys: KeyOptions;
  readonly restart: boolean;
  readonly allowIncomplete: boolean;
}

/** The name of a run without `--as`. */
export const DEFAULT_NAME = `${PIPELINE}-replay`;

/** The first `strandline rebuild` that a message names; null if it names none. */
export function rebuildIn(message: string): Request | null {
  const words = /`[^`]*strandline rebuild\b([^`]*)`/.exec(message)?.[1]?.split(' ');
  if (words === undefined) return null;
  const valuesOf = (flag: string): string[] =>
    words.filter((_, index) => words[index - 1] === flag).map((word) => word.replaceAll("'", ''));
  const [keys, [since], [name = DEFAULT_NAME]] = [
    valuesOf('--key'),
    valuesOf('--keys-changed-since'),
    valuesOf('--as'),
  ];
  return {
    kind: 'rebuild',
    name,
    handler: valuesOf('--handler').includes('named') ? 'named' : 'live',
    partial: null,
    keys: since === undefined ? (keys.length === 0 ? {} : { keys }) : { keysChangedSince: targetOf(since) },
    restart: words.includes('--restart'),
    allowIncomplete: words.includes('--allow-incomplete'),
  };
}

function targetOf(text: string): LogTarget {
  if (text.startsWith('deploy-')) return { bookmark: text };
  return /^\d{4}-/.test(text) ? { time: text } : { position: text };
}
