import {
  parseIdentity,
  resetRemedy,
  SHARED_OFFSET_REMEDY,
  SNAPSHOT_PREFIX,
  type OffsetSeed,
  type SourceIdentity,
} from '@strandline/core';
import type { Coverage } from '../catalog/coverage.js';
import { REPAIR, RESUME_AT_SLOT, SNAPSHOT_WITHOUT_SLOT, snapshotRemedy } from '../config/remedies.js';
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

/**
 * Throws unless the saved offset belongs to this log.
 *
 * @param scoped the pipeline's name if it has `defaults`, under which a reset would leave the other database's offset alone
 */
export function checkOwner(
  { identity, watermark }: OffsetSeed,
  here: Pick<PostgresIdentity, (typeof OWNER_FIELDS)[number]>,
  hasSlot: boolean,
  scoped?: string,
): void {
  const saved = parseIdentity(identity);
  for (const field of OWNER_FIELDS) {
    if (saved[field] === here[field]) continue;
    throw new PostgresSourceError(
      'PG_OFFSET_FOREIGN',
      `The saved offset belongs to another ${FIELD_NAMES[field]}: ` +
        `it was saved for ${String(saved[field])}, but this is ${here[field]}.`,
      `${foreignRemedy(watermark, hasSlot ? here.slot : null)}${scoped === undefined ? '' : ` ${resetRemedy(scoped)}`}`,
      { position: watermark },
    );
  }
}

/** A new pipeline name does not help: its new slot would skip the rows that the existing one holds. */
function foreignRemedy(watermark: string, slot: string | null): string {
  const mistake = `If this is the wrong database, correct the connection. ${SHARED_OFFSET_REMEDY}`;
  if (slot === null)
    return `${mistake} Otherwise note that this server does not have the slot. ${REPAIR} ${SNAPSHOT_WITHOUT_SLOT}`;
  if (watermark.startsWith(SNAPSHOT_PREFIX)) return `${mistake} ${snapshotRemedy(slot)}`;
  return `${mistake} Otherwise note that this server has the slot. ${REPAIR} Without a history, if the slot was carried over, as by pg_upgrade or a renamed database, ${RESUME_AT_SLOT}.`;
}
