import type { HeldKey } from '@strandline/core';
import { isSameKey, splitHolds } from '@strandline/pipeline';

/** Whether an operator or a replay holds a key. */
export function holdsAmong(held: readonly HeldKey[]): (key: string) => boolean {
  const { operators, replays } = splitHolds(held);
  // A replay's hold of all keys has null.
  const keys = new Set([...operators, ...replays].map(({ key }) => key));
  const abbreviations = [...keys].filter((key): key is string => key?.includes('…') === true);
  return (key) => keys.has(null) || keys.has(key) || abbreviations.some((one) => isSameKey(one, key));
}
