import type { LogRelation, OffsetSeed, SourceIdentity } from '@strandline/core';
import { codeOf } from '@strandline/sql';
import { readPublication } from '../catalog/publication.js';
import { inspectServer, type ConnectedServer } from '../catalog/server.js';
import { readSlot } from '../catalog/slot.js';
import { withSession } from '../connection/connection.js';
import type { Lsn } from '../position/lsn.js';
import { logPosition } from '../position/position.js';
import { checkpointOf } from './checkpoint.js';
import { findUsableSlot } from './copied-slot.js';
import { traceLineage, type Lineage } from './lineage.js';
import type { SlotProbe } from './overwritten.js';
import { savedMark } from './read-mark.js';
import type { SessionRequest } from './session-request.js';

const UNRELATED: LogRelation = { kind: 'unrelated' };

/** SQLSTATEs of a slot that cannot be copied or decoded: no free slot, a dropped object, invalidation, removed WAL. */
const UNREADABLE: ReadonlySet<string> = new Set(['53400', '42704', '55000', '58P01']);

/** Asks a question of the server that the address leads to now. */
export function onNewSession<T>(
  { connector }: SessionRequest,
  ask: (connected: ConnectedServer) => Promise<T>,
): Promise<T> {
  return withSession(connector, async (sql) => ask({ sql, server: await inspectServer(connector, sql) }));
}

/** `LogRecovery.relate`. It decodes log only after a restart of the server, and then through a copy of the slot. */
export async function relateLog(
  connected: ConnectedServer,
  request: SessionRequest,
  saved: OffsetSeed,
  signal: AbortSignal,
): Promise<LogRelation> {
  const [{ identity }, { server }] = [saved, connected];
  if (identity['source'] !== 'postgres' || identity['system'] !== server.systemIdentifier) return UNRELATED;
  const from = checkpointOf(saved);
  if ((savedMark(identity)?.serverStart ?? server.startedAt) === server.startedAt) {
    const unprobed = await traceLineage(connected, request, from, null);
    if (unprobed.loss === null) return relationOf(unprobed, null);
  }
  const probe = await probeOf(connected, request, identity, signal);
  const lineage = await traceLineage(connected, request, from, probe).catch((error: unknown) => {
    if (!UNREADABLE.has(codeOf(error))) throw error;
    return traceLineage(connected, request, from, null);
  });
  return relationOf(lineage, probe);
}

/** `LogRecovery.isUnproven`. Only a slot that Postgres has synchronized itself is guaranteed to continue across a promotion. */
export async function isFailoverUnproven(
  { sql, server: { systemIdentifier, timeline } }: ConnectedServer,
  request: SessionRequest,
  { identity }: OffsetSeed,
): Promise<boolean> {
  if (identity['system'] !== systemIdentifier || Number(identity['timeline'] ?? timeline) === timeline)
    return false;
  return (await readSlot(sql, request.slot))?.synced !== true;
}

/** Null unless slot and publication are the ones that were read. Others would not show the last event. */
async function probeOf(
  connected: ConnectedServer,
  request: SessionRequest,
  saved: SourceIdentity,
  signal: AbortSignal,
): Promise<SlotProbe | null> {
  const { slot: name, publication } = request;
  if (saved['slot'] !== name) return null;
  const found = await readPublication(connected.sql, publication);
  if (found === null || found.oid !== saved['publication']) return null;
  const slot = await findUsableSlot(connected, request);
  return slot && { slot: name, role: 'reader', signal, confirmed: slot.confirmed };
}

function relationOf({ loss, fork, read }: Lineage, probe: SlotProbe | null): LogRelation {
  if (loss === null) return fork === null ? { kind: 'same' } : forkedAt(fork);
  if (loss === 'timeline') return fork === null ? UNRELATED : forkedAt(fork);
  // A slot that was restored with the data had been confirmed before the backup was taken.
  return probe !== null && probe.confirmed < read ? forkedAt(probe.confirmed) : UNRELATED;
}

function forkedAt(lsn: Lsn): LogRelation {
  return { kind: 'forked', at: logPosition(lsn, 0) };
}
