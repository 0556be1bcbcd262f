import { Pending, PENDING_LIMITS } from '@strandline/source-kit';
import type { PostgresEvent, TransactionContext } from '../protocol/event.js';
import type { Lsn } from '../position/lsn.js';
import { logPosition } from '../position/position.js';

/** The buffer of decoded events that have not been handed over. */
export type PostgresPending = Pending<PostgresEvent, TransactionContext, Lsn>;

export function createPending(): PostgresPending {
  return new Pending({ ...PENDING_LIMITS, position: (lsn: Lsn) => logPosition(lsn, 0) });
}
