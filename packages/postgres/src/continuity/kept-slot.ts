import type { KeptLog, OffsetChange } from '@strandline/core';
import { predatesServerStart } from '../catalog/slot.js';
import { logPosition } from '../position/position.js';
import { checkpointOf } from './checkpoint.js';
import { openSession } from './session.js';
import type { SessionRequest } from './session-request.js';

/** The oldest version whose slots pg_upgrade carries over. */
export const UPGRADE_KEEPS_SLOTS_SINCE = 170_000;

/** `LogRecovery.findKeptLog`: the pipeline's slot in another cluster, or in a database that was renamed. */
export async function findKeptSlot(request: SessionRequest, saved: OffsetChange): Promise<KeptLog | null> {
  const before = saved.identity;
  if (before['source'] !== 'postgres' || before['slot'] !== request.slot) return null;
  const session = await openSession(request, null);
  try {
    const { slot, identity } = session;
    const isSameCluster = before['system'] === identity.system;
    if (slot === null || slot.twoPhase || (isSameCluster && before['database'] === identity.database))
      return null;
    const isOlder = slot.confirmed <= checkpointOf(saved).lsn;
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
