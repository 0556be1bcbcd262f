import type { SourceIdentity } from '@strandline/core';
import { recordsOf, type Records } from './progress.js';

/** Separates the former addresses in an offset. An address can contain commas and spaces. */
const BETWEEN = '\n';

/** The latest last. */
export function formerAddresses(offset: SourceIdentity): string[] {
  const { formerAddresses: earlier, fencedAddress } = recordsOf(offset);
  return [earlier?.split(BETWEEN) ?? [], fencedAddress ?? []].flat();
}

/** The records for these addresses, without the one that the pipeline has now. A process of 0.7.0 knows only that of the last. */
export function fenceOf(former: readonly string[], present: string | undefined): Records {
  const [fencedAddress, ...earlier] = new Set(former.filter((one) => one !== present).toReversed());
  return { fencedAddress, formerAddresses: earlier.toReversed().join(BETWEEN) || undefined };
}

/**
 * Whether a confirmed move has taken the pipeline away from here. A former primary still has its own record, so only the offset can
 * say that. A former address that now leads to the owner's server is not fenced.
 */
export function isFenced(offset: SourceIdentity, address: string, server: string | undefined): boolean {
  const { ownerAddress, ownerServer, fencedServer } = recordsOf(offset);
  if (ownerAddress === address || (server !== undefined && ownerServer === server)) return false;
  return formerAddresses(offset).includes(address) || (server !== undefined && fencedServer === server);
}
