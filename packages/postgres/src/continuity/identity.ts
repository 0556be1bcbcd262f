import { movedOrShared } from '@strandline/source-kit';
import {
  MOVED_HERE,
  parseIdentity,
  type OffsetSeed,
  type Remedy,
  type SourceIdentity,
} from '@strandline/core';
import type { Coverage } from '../catalog/coverage.js';
import { recover } from '../config/remedies.js';
import { PostgresSourceError } from '../config/errors.js';

/** The fields with which an offset identifies its log. */
export interface PostgresIdentity extends SourceIdentity, Coverage {
  readonly source: 'postgres';
  readonly system: string;
  readonly timeline: string;
  readonly database: string;
  readonly slot: string;
  /** `schema.table`; empty where there is no table. */
  readonly table: string;
}

/** Describes the start snapshot. The offset keeps it until the first start after the snapshot has finished. */
export interface SnapshotIdentity {
  /** The slot's consistent point. Later commits are in the stream. */
  readonly snapshotLsn: string;
  /** pg_current_snapshot() in the exported snapshot. */
  readonly snapshotXids: string;
}

const OWNER_FIELDS = ['source', 'system', 'database', 'slot'] as const;

const FIELD_NAMES: Readonly<Record<(typeof OWNER_FIELDS)[number], string>> = {
  source: 'source',
  system: 'server (system identifier)',
  database: 'database',
  slot: 'replication slot',
};

/** Throws unless the saved offset belongs to this log. */
export function checkOwner(
  { identity, watermark }: OffsetSeed,
  here: Pick<PostgresIdentity, (typeof OWNER_FIELDS)[number]>,
  hasSlot: boolean,
): void {
  const saved = parseIdentity(identity);
  for (const field of OWNER_FIELDS) {
    if (saved[field] === here[field]) continue;
    throw new PostgresSourceError(
      'PG_OFFSET_FOREIGN',
      `The saved offset belongs to another ${FIELD_NAMES[field]}: ` +
        `it was saved for ${String(saved[field])}, but this is ${here[field]}.`,
      foreignRemedy(hasSlot ? here.slot : null),
      { position: watermark },
    );
  }
}

/** A new pipeline name does not help: its new slot would skip the rows that the existing one holds. */
function foreignRemedy(slot: string | null): Remedy {
  return recover(slot, { around: (steps) => movedOrShared([MOVED_HERE, steps]) });
}
