import type { SourceIdentity } from '@strandline/core';
import { recordsOf } from './progress.js';

/** Separates the former addresses in an offset. An address can contain commas and spaces. */
const BETWEEN = '\n';

export function formerAddresses(offset: SourceIdentity): string[] {
  return recordsOf(offset).fencedAddress?.split(BETWEEN) ?? [];
}

/** The record `fencedAddress` for these addresses, without the one that the pipeline has now. */
export function fenceOf(former: readonly string[], present: string | undefined): string | undefined {
  return [...new Set(former)].filter((one) => one !== present).join(BETWEEN) || undefined;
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
