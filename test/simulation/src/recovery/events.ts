import {
  markUndeliverable,
  restoreEvent,
  StrandlineError,
  type OutboxEvent,
  type RowReference,
} from '@strandline/core';
import type { Row } from './database.js';
import { COMMIT, positionOf } from './positions.js';
import type { Setup } from './scenario.js';

export const TABLE = 'public.outbox';

export function isDamaged({ fate }: Row): boolean {
  return fate === 'unreadable' || fate === 'keyless';
}

/**
 * A column names the row, because ids and positions can be reused. No checksum covers it.
 *
 * @param isCorrected whether a damaged row can be mapped
 * @param isReformatted gives the value a text from which the earlier one cannot be guessed
 */
export function eventOf(
  row: Row,
  { samePayloads, sameTypes }: Setup,
  isCorrected: boolean,
  reference: RowReference = inLog(row),
  isReformatted = false,
): OutboxEvent {
  const isUndeliverable = isDamaged(row) && !isCorrected;
  const isKeyless = isUndeliverable && row.fate === 'keyless';
  if (isKeyless) row.wasReadKeyless = true;
  const payloadText = samePayloads ? '{}' : `{"n":${String(row.n)}${isReformatted ? '.0' : ''}}`;
  const event = restoreEvent({
    ...reference,
    key: isKeyless ? `unordered:${reference.position}` : row.key,
    type: sameTypes === true ? `use-${String(row.twins)}` : `row-${String(row.n)}`,
    payloadText: isUndeliverable ? null : payloadText,
    payloadFormat: 'json',
    headersText: null,
    columns: { n: String(row.n) },
    table: TABLE,
    bytes: 1,
  });
  const fault = { code: 'SIMULATED_ROW', problem: `The row ${row.id} is damaged.`, remedy: 'Correct it.' };
  return isUndeliverable ? markUndeliverable(event, StrandlineError, fault) : event;
}

/** The `n` of an event's row. */
export function rowNumberOf({ columns }: Pick<OutboxEvent, 'columns'>): number {
  return Number(columns['n']);
}

function inLog({ id, point, transaction, time }: Row): RowReference {
  const commitTime = new Date(time).toISOString().replace('Z', '000Z');
  return {
    id,
    position: positionOf(point),
    transaction: { id: transaction, ordinal: point % COMMIT, commitTime },
  };
}
