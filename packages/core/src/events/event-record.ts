import type { OutboxEvent, PayloadFormat, Transaction } from './event.js';
import { LazyEvent } from './lazy-event.js';
import type { Position } from '../position.js';

/** An event as plain strings and numbers, for storage. */
export interface EventRecord {
  readonly id: string;
  readonly key: string;
  readonly type: string | null;
  readonly payloadText: string | null;
  readonly payloadFormat: PayloadFormat;
  readonly headersText: string | null;
  readonly columns: Readonly<Record<string, string | null>>;
  readonly position: Position;
  readonly table: string;
  readonly transaction: Transaction;
  readonly bytes: number;
}

/**
 * Converts an event for storage. It parses nothing, because an event with a malformed payload or headers must be storable.
 */
export function recordOf(event: OutboxEvent): EventRecord {
  const { id, key, type, payloadText, payloadFormat, headersText, columns, position, table, bytes } = event;
  const { transaction } = event;
  return {
    id,
    key,
    type,
    payloadText,
    payloadFormat,
    headersText,
    columns,
    position,
    table,
    transaction,
    bytes,
  };
}

/** Builds an event from a record. The payload and headers are decoded at the first access. */
export function restoreEvent(record: EventRecord): OutboxEvent {
  return new RestoredEvent(record);
}

class RestoredEvent extends LazyEvent {
  readonly key: string;
  readonly position: Position;
  readonly transaction: Transaction;

  constructor(record: EventRecord) {
    super(record, record.table, record.payloadFormat);
    this.key = record.key;
    this.position = record.position;
    this.transaction = record.transaction;
  }
}
