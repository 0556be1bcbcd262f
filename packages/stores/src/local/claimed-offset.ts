import type { Offset, OffsetSeed } from '@strandline/core';

/** The offset after `OffsetStore.claim` has taken this epoch. */
export function claimedOffset(
  stored: Offset | null,
  epoch: number,
  seed: OffsetSeed,
  revision?: number,
): Offset {
  if (stored === null)
    return { ...seed, completed: [], epoch, revision: 0, savedAt: new Date().toISOString() };
  const isOutdated = revision !== undefined && revision !== stored.revision;
  return { ...stored, identity: isOutdated ? stored.identity : seed.identity, epoch };
}
