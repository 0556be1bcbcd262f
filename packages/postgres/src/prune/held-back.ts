import {
  relationToOutbox,
  type HeldBack,
  type Offset,
  type Position,
  type RegisteredPipeline,
  type Relation,
  type SourceIdentity,
} from '@strandline/core';
import { savedPatterns } from '@strandline/source-kit';
import { formatLsn, type Lsn } from '../position/lsn.js';
import { parsePosition } from '../position/position.js';
import type { PostgresIdentity } from '../continuity/identity.js';
import type { Family } from './family.js';

/** The fields by which an offset identifies the outbox. */
export interface OutboxLocation extends Pick<PostgresIdentity, 'system' | 'database'> {
  readonly tables: Family;
}

/** A slot that no pipeline of the offset store reads. */
export interface OtherSlot {
  readonly name: string;
  /** Null if the slot has never confirmed a position. */
  readonly confirmed: Lsn | null;
  readonly lost: boolean;
}

export interface WalState {
  readonly end: Lsn;
  readonly timeline: number;
  readonly serverStart: string;
}

/** A rename changes the name and recreating the table changes the oid, so a match on either counts as reading it. */
export function relationOf(saved: SourceIdentity, here: OutboxLocation): Relation {
  const { system, database, tables } = here;
  return relationToOutbox(saved, { source: 'postgres', system, database }, ({ table, tableOid = '' }) => {
    if (savedPatterns(saved).some((pattern) => [...tables.names].some((name) => pattern.matchesLabel(name))))
      return true;
    return table !== '' && (tables.names.has(table) || tables.oids.has(tableOid));
  });
}

/** The pipelines that are not proven to have settled everything that committed before `end`. */
export function pipelinesBehind(
  end: Position,
  pipelines: readonly RegisteredPipeline[],
  now: WalState,
): readonly HeldBack[] {
  return pipelines.flatMap(({ pipeline, offset }) => {
    const why = notSettled(end, offset, now);
    return why === null ? [] : [{ who: `pipeline ${pipeline}`, at: offset.watermark, why }];
  });
}

function notSettled(end: Position, { identity, watermark }: Offset, now: WalState): string | null {
  if (identity['table'] === undefined)
    return 'its offset was saved by an older release and does not name its table. Start it once with this release';
  const settled = parsePosition(watermark);
  const wanted = parsePosition(end);
  if (settled.kind !== 'log') return 'its start snapshot is not finished';
  if (Number(identity['timeline']) !== now.timeline)
    return `its offset is on timeline ${String(identity['timeline'])}, and the server is on timeline ${String(now.timeline)}`;
  if (settled.lsn > now.end)
    return `its offset is past the end of the WAL (${formatLsn(now.end)}), so it belongs to another server or predates a restore`;
  // A pipeline saves the start time only after its continuity check. A restored log can grow past an older offset.
  if ((identity['serverStart'] ?? now.serverStart) !== now.serverStart)
    return 'it has not checked its offset against the log since the server restarted';
  // Only commit records that begin before `end` count, so a watermark at that LSN is enough.
  if (wanted.kind !== 'log' || settled.lsn < wanted.lsn) return `it has not reached ${end} yet`;
  return null;
}

/** Other readers of the log that have not confirmed everything before `end`. */
export function slotsBehind(end: Position, slots: readonly OtherSlot[]): readonly HeldBack[] {
  const wanted = parsePosition(end);
  return slots.flatMap(({ name, confirmed, lost }) => {
    if (!lost && confirmed !== null && wanted.kind === 'log' && confirmed >= wanted.lsn) return [];
    const why = lost
      ? 'the server has invalidated it. Drop it, or list it in prune.ignoreSlots'
      : `it belongs to no pipeline in this offset store, and has not reached ${end} ` +
        'yet. List it in prune.ignoreSlots if its reader does not need the rows';
    return [{ who: `slot ${name}`, at: confirmed === null ? null : formatLsn(confirmed), why }];
  });
}
