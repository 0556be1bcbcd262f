import type { HeldKey } from '@strandline/core';

/**
 * A key that a rebuild may have cleared, and that it has neither finished nor kept held: an operator has abandoned the rebuild,
 * or `onReplayStart` has failed. It is a problem until a rebuild of that key has completed.
 *
 * The mark is an entry among the held keys, so that one write exchanges a hold for it. It holds nothing. An operator who has
 * corrected the key by hand removes it as any entry, by releasing it.
 */
export interface HalfRebuilt {
  /** Null for all keys. */
  readonly key: string | null;
  /** The entry of `handlers` whose projection it is; null for the live handler. */
  readonly handler: string | null;
  /** Releasing this name removes the mark. */
  readonly entry: string;
  /** ISO 8601 UTC. */
  readonly at: string;
}

const BY = 'unfinished rebuild';
const ENTRY = /^half-rebuilt(?:\/([^:]+))?(?::(.*))?$/s;

export function halfRebuiltOf({ key: entry, by, at }: HeldKey): HalfRebuilt | null {
  const found = by === BY ? ENTRY.exec(entry) : null;
  if (found === null) return null;
  const [, handler, key = null] = found;
  return { key, handler: handler === undefined ? null : decodeURIComponent(handler), entry, at };
}

/** Adds the marks that the list lacks. */
export function withHalfRebuilt(
  held: readonly HeldKey[],
  marks: readonly Pick<HalfRebuilt, 'key' | 'handler'>[],
): HeldKey[] {
  const known = new Set(held.map(({ key }) => key));
  const names = marks.map(
    ({ key, handler }) =>
      `half-rebuilt${handler === null ? '' : `/${encodeURIComponent(handler)}`}${key === null ? '' : `:${key}`}`,
  );
  const at = new Date().toISOString();
  return [...held, ...names.filter((key) => !known.has(key)).map((key) => ({ key, by: BY, at, note: '' }))];
}
