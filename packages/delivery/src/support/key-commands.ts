import { strandline, type Remedy } from '@strandline/core';
import { printableKey } from './short-key.js';

// In these commands, a key such as --version must not be taken for an option.

/** @param key a key, or the entry of a replay's hold */
export function releaseCommand(key: string): Remedy {
  return strandline('keys', 'release', ...(key.startsWith('-') ? ['--'] : []), printableKey(key));
}

/** @param keys none for all keys */
export function rebuildCommand(keys: readonly string[], handler: string | null, acceptOrder = false): Remedy {
  const ofKeys = keys.flatMap((key) =>
    key.startsWith('-') ? [`--key=${printableKey(key)}`] : ['--key', printableKey(key)],
  );
  return strandline(
    'rebuild',
    ...ofKeys,
    ...(handler === null ? [] : ['--handler', handler]),
    ...(acceptOrder ? ['--accept-order'] : []),
  );
}

export function deadLettersCommand(action: 'retry' | 'skip' | 'discard', key: string): Remedy {
  const ofKey = key.startsWith('-') ? [`--key=${printableKey(key)}`] : ['--key', printableKey(key)];
  if (action === 'retry') return strandline('dead-letters', 'retry', '--state', 'waiting', ...ofKey);
  return action === 'skip'
    ? strandline('dead-letters', 'skip', ...ofKey)
    : strandline('dead-letters', 'discard', ...ofKey);
}
