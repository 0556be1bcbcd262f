import { Pending, type PendingOptions } from '@strandline/source-kit';
import type { PassedPoint } from './assembler.js';
import type { MysqlEvent, TransactionContext } from '../position/event.js';
import { WHOLE } from '../position/position.js';

/**
 * The assembler adds all rows of a transaction at once, at its commit. The limits are low because data that waits in the
 * kernel's socket buffer needs no garbage collection.
 */
const OPTIONS: PendingOptions<PassedPoint> = {
  high: { events: 512, bytes: 16 * 1024 * 1024 },
  low: { events: 128, bytes: 4 * 1024 * 1024 },
  position: (point) => point.position(WHOLE),
};

/** The events that have been assembled and not yet handed over. */
export type MysqlPending = Pending<MysqlEvent, TransactionContext, PassedPoint>;

export function createPending(): MysqlPending {
  return new Pending(OPTIONS);
}
