import type { KeptLog, OffsetChange } from '@strandline/core';
import { findRecreated } from '../catalog/dropped-outbox.js';
import { predatesServerStart } from '../catalog/slot.js';
import { parseLsn } from '../position/lsn.js';
import { logPosition } from '../position/position.js';
import { auditLog } from './audit.js';
import { checkpointOf } from './checkpoint.js';
import { openSession, tablesOf, type CheckedSession } from './session.js';
import type { SessionRequest } from './session-request.js';

/** The oldest version whose slots pg_upgrade carries over. */
export const UPGRADE_KEEPS_SLOTS_SINCE = 170_000;

/** `LogRecovery.findKeptLog`: the pipeline's slot in another cluster, in a database that was renamed, or behind a gap. */
export async function findKeptSlot(
  request: SessionRequest,
  saved: OffsetChange,
  signal: AbortSignal,
): Promise<KeptLog | null> {
  const before = saved.identity;
  if (before['source'] !== 'postgres' || before['slot'] !== request.slot) return null;
  const session = await openSession(request, null);
  try {
    const { slot, identity } = session;
    const isSameCluster = before['system'] === identity.system;
    if (slot === null || slot.twoPhase) return null;
    const isOlder = slot.confirmed <= checkpointOf(saved).lsn;
    if (isSameCluster && before['database'] === identity.database)
      return isOlder ? await findBehindGaps(session, request, saved, signal) : null;
    // A cluster has one slot of each name, so one that reaches back to the offset is the slot that was read.
    if (isSameCluster && isOlder)
      return { resume: { ...saved, identity: { ...before, database: identity.database } }, isComplete: true };
    // pg_upgrade keeps the oids of tables, and begins the new log after the end of the old one.
    const mayBeUpgraded = !isSameCluster && !isOlder && before['tableOid'] === identity.tableOid;
    return {
      resume: { identity, watermark: logPosition(slot.confirmed, 0), completed: [] },
      // pg_upgrade refuses a slot with unread changes.
      isComplete:
        mayBeUpgraded &&
        session.server.version >= UPGRADE_KEEPS_SLOTS_SINCE &&
        (await predatesServerStart(session.sql, identity.slot)),
    };
  } finally {
    await request.connector.release(session.sql);
  }
}

/** The log after the last transaction with unpublished rows. It keeps the offset's fingerprint, so whoever reads it checks it again. */
async function findBehindGaps(
  session: CheckedSession,
  request: SessionRequest,
  saved: OffsetChange,
  signal: AbortSignal,
): Promise<KeptLog | null> {
  const { sql, table } = session;
  const tables = tablesOf(session, request.config).map((one) => one.table);
  const audit = { seek: 'unpublished', tables, former: table, slot: request.slot, signal } as const;
  const { lsn } = checkpointOf(saved);
  let from = lsn;
  for (;;) {
    const result = await auditLog(request, { ...audit, from });
    if (result.outcome !== 'gap') break;
    from = parseLsn(result.behind) ?? session.server.walEnd;
  }
  if (from === lsn) return null;
  // The check stops at a dropped schema wherever it begins, and the repair is the answer to that stop.
  const isReset = (await findRecreated(sql, saved.identity))?.what === 'schema';
  const identity = { ...saved.identity, ...(isReset && { tableOid: session.identity.tableOid }) };
  const resume = { identity, watermark: logPosition(from, 0), completed: [] };
  return { resume, isComplete: false, isBehindGap: true };
}
