import { restoreEvent, type OutboxEvent, type RowReference } from '@strandline/core';
import type { Row } from './database.js';
import { COMMIT, positionOf } from './positions.js';
import type { Setup } from './scenario.js';

export const TABLE = 'public.outbox';

/** The type names the row, because ids and positions can be reused. */
export function eventOf(
  row: Row,
  { samePayloads }: Setup,
  reference: RowReference = inLog(row),
): OutboxEvent {
  return restoreEvent({
    ...reference,
    key: row.key,
    type: `row-${String(row.n)}`,
    payloadText: samePayloads ? '{}' : `{"n":${String(row.n)}}`,
    payloadFormat: 'json',
    headersText: null,
    columns: {},
    table: TABLE,
    bytes: 1,
  });
}

/** The `n` of an event's row. */
export function rowNumberOf({ type }: OutboxEvent): number {
  return Number(type?.slice('row-'.length));
}

function inLog({ id, point, transaction, time }: Row): RowReference {
  const commitTime = new Date(time).toISOString().replace('Z', '000Z');
  return {
    id,
    position: positionOf(point),
    transaction: { id: transaction, ordinal: point % COMMIT, commitTime },
  };
}
