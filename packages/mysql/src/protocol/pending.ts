import { Pending, PENDING_LIMITS } from '@strandline/source-kit';
import type { PassedPoint } from './assembler.js';
import type { MysqlEvent, TransactionContext } from '../position/event.js';
import { WHOLE } from '../position/position.js';

/**
 * The events that have been assembled and not yet handed over. The assembler adds all rows of a transaction at once, at
 * its commit.
 */
export type MysqlPending = Pending<MysqlEvent, TransactionContext, PassedPoint>;

export function createPending(): MysqlPending {
  return new Pending({ ...PENDING_LIMITS, position: (point: PassedPoint) => point.position(WHOLE) });
}
