import type { IdentifiedDatabase, OffsetSeed, ServerTrace, SourceDatabase } from '@strandline/core';
import { repairOf } from '../support/position.js';
import { recordsOf } from '../support/progress.js';

/** What is known of where an offset was saved, if its identity fits this database. */
export interface Evidence extends Pick<ServerTrace, 'server' | 'log'> {
  /** That of its last owner, compared with this config's. Releases before 0.7.0 record none. */
  readonly address: 'same' | 'other' | 'unknown';
  /** The last owner's address and running server. Offsets that have one of these in common are of one environment. */
  readonly origins: readonly string[];
}

export interface Witness {
  readonly address: SourceDatabase['address'];
  readonly identify: () => Promise<IdentifiedDatabase>;
  readonly runningServer: () => Promise<string | undefined>;
}

/** Null if the identity is not this database's. */
export async function readEvidence(witness: Witness, saved: OffsetSeed): Promise<Evidence | null> {
  const database = await witness.identify();
  if ((await database.relate(saved)) !== 'same') return null;
  const { identity, watermark } = saved;
  const { ownerAddress, ownerServer } = recordsOf(identity);
  const trace = await database.traceOf?.({ identity, watermark: repairOf(watermark)?.log ?? watermark });
  const isThisServer = ownerServer !== undefined && ownerServer === (await witness.runningServer());
  const isKnown = ownerAddress !== undefined && witness.address !== undefined;
  return {
    server: isThisServer ? 'this' : (trace?.server ?? 'unknown'),
    log: trace?.log ?? 'binlog',
    address: isKnown ? (ownerAddress === witness.address ? 'same' : 'other') : 'unknown',
    origins: [ownerAddress, ownerServer, trace?.serverStart].filter((origin) => origin !== undefined),
  };
}
