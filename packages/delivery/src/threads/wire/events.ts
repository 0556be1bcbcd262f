import {
  NO_COLUMNS,
  restoreEvent,
  type OutboxEvent,
  type PayloadFormat,
  type Transaction,
} from '@strandline/core';
import type { ByteReader, ByteWriter } from './bytes.js';

const FORMATS: readonly PayloadFormat[] = ['json', 'bytes', 'text'];

/** The payload and headers are sent as text, so that the worker does the parsing. */
export function writeEvent(to: ByteWriter, event: OutboxEvent): void {
  const { transaction, columns } = event;
  to.nullableString(event.reuse ?? null);
  to.nullableString(event.id);
  to.nullableString(event.key);
  to.nullableString(event.type);
  to.byte(FORMATS.indexOf(event.payloadFormat));
  to.nullableString(event.payloadText);
  to.nullableString(event.headersText);
  to.nullableString(event.position);
  to.nullableString(event.table);
  to.nullableString(transaction.id);
  to.number(transaction.ordinal);
  to.nullableString(transaction.commitTime);
  to.nullableString(transaction.statementTime ?? null);
  to.number(event.bytes);
  if (columns === NO_COLUMNS) {
    to.uint32(0);
    return;
  }
  const entries = Object.entries(columns);
  to.uint32(entries.length);
  for (const [name, value] of entries) {
    to.nullableString(name);
    to.nullableString(value);
  }
}

/** The payload and headers are parsed on first access. */
export function readEvent(from: ByteReader): OutboxEvent {
  const reuse = from.nullableString();
  // The fields are evaluated in this order, which must match `writeEvent`.
  const event = restoreEvent({
    id: from.string(),
    key: from.string(),
    type: from.nullableString(),
    payloadFormat: FORMATS[from.byte()] ?? 'text',
    payloadText: from.nullableString(),
    headersText: from.nullableString(),
    position: from.string(),
    table: from.string(),
    transaction: readTransaction(from),
    bytes: from.number(),
    columns: readColumns(from),
  });
  return reuse === null ? event : Object.assign(event, { reuse });
}

function readTransaction(from: ByteReader): Transaction {
  const transaction = { id: from.string(), ordinal: from.number(), commitTime: from.string() };
  const statementTime = from.nullableString();
  return statementTime === null ? transaction : { ...transaction, statementTime };
}

function readColumns(from: ByteReader): Readonly<Record<string, string | null>> {
  const count = from.uint32();
  if (count === 0) return NO_COLUMNS;
  return Object.fromEntries(Array.from({ length: count }, () => [from.string(), from.nullableString()]));
}
