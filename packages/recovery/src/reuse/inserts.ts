import { hash } from 'node:crypto';
import {
  CLOCK_TOLERANCE,
  isSameTime,
  isUndeliverable,
  keyChecksumOf,
  keyStampOf,
  recordedTimeOf,
  UNDELIVERABLE_CHECKSUM,
  type HistoryEntry,
  type OutboxEvent,
  type Transaction,
} from '@strandline/core';
import { differs, type MappingChanges } from '@strandline/delivery';
import type { Insert } from '../ledger/records.js';

/** The transaction of a row that was read from the table. Its time is that of the reading. */
const UNKNOWN = '0';

/** What decides whether two records are of one insert, beside the records themselves. */
export interface Circumstances extends MappingChanges {
  /** As in `Insert`. */
  readonly server: number;
}

export function insertOf(
  entry: Pick<HistoryEntry, 'key' | 'checksum' | 'transaction'> & Partial<Pick<HistoryEntry, 'content'>>,
  server: number | null,
): Insert {
  const { transaction, checksum, content } = entry;
  const type = checksum === UNDELIVERABLE_CHECKSUM && content && { content: { type: content.type } };
  return { transaction, stamp: keyStampOf(entry), checksum, ...type, server };
}

/** An insert of which only a time after its commit is known, in Unix milliseconds. */
export function insertBefore(time: number): Insert {
  const transaction = { id: UNKNOWN, ordinal: 0, commitTime: new Date(time).toISOString() };
  return { transaction, checksum: null, server: null };
}

export function isFromTable({ transaction }: Pick<Insert, 'transaction'>): boolean {
  return transaction.id === UNKNOWN;
}

export function timeOf({ transaction }: Pick<Insert, 'transaction'>): number {
  return Date.parse(recordedTimeOf(transaction));
}

/** Whether both records were made of the same delivery, or of the same place in the log. */
export function isSameRecord(a: Transaction, b: Transaction): boolean {
  return a.id === b.id && a.ordinal === b.ordinal && isSameTime(a, b);
}

/** The name of an event's record in `INSERTS`. */
export function nameOf({ table, id }: Pick<OutboxEvent, 'table' | 'id'>): string {
  return digest(32, table, id);
}

/**
 * The `reuse` for an event. It follows from the event and not from a counter, so it is the same in a replay that is ahead of the
 * pipeline, and after a restore of the SQL store has lost it.
 *
 * @param earlier the inserts of its id. A row of the table has no transaction, and can equal one that is gone.
 */
export function reuseOf(event: OutboxEvent, { checksum }: Insert, earlier: readonly Insert[]): string {
  const { table, id, key, transaction } = event;
  const origin = isFromTable(event)
    ? [keyChecksumOf(key), checksum, earlier.filter(({ isGone }) => isGone === true).length]
    : [transaction.id, transaction.ordinal, timeOf(event)];
  return digest(12, table, id, ...origin);
}

/** Whether nothing shows that the event has another key or content than the insert. */
export function isAlike(
  { stamp, checksum, content }: Insert,
  event: OutboxEvent,
  rules: Circumstances,
): boolean {
  const hasKey = !isUndeliverable(event) || keyChecksumOf(event.key) !== 0;
  const hasContent = !isUndeliverable(event) || checksum === UNDELIVERABLE_CHECKSUM;
  const record = {
    stamp: hasKey ? stamp : undefined,
    checksum: hasContent ? checksum : null,
    content: content ?? null,
  };
  return !differs(record, event, rules);
}

/**
 * Of the inserts that have had the event's id, the one that the event delivers again. Undefined if it is another one.
 *
 * @param wasRead this session has read the id before, so that its transaction may have inserted it twice
 */
export function sameInsert(
  inserts: readonly Insert[],
  event: OutboxEvent,
  rules: Circumstances,
  wasRead = false,
): Insert | undefined {
  const { transaction } = event;
  const exact = inserts.find(
    (one) => isSameRecord(one.transaction, transaction) && (!isFromTable(one) || isAlike(one, event, rules)),
  );
  if (exact !== undefined) return exact;
  const time = timeOf(event);
  const alike = inserts
    .filter((one) => one.isMoved !== true && isAlike(one, event, rules))
    .sort((a, b) => timeOf(a) - timeOf(b));
  if (isFromTable(event)) {
    // The table has the latest insert that preceded the reading, unless the clocks differ.
    const possible = alike.filter(({ isGone }) => isGone !== true);
    return possible.findLast((one) => timeOf(one) <= time) ?? possible[0];
  }
  return alike.find((one) => {
    if (isFromTable(one)) return time <= timeOf(one) + CLOCK_TOLERANCE;
    const hasSameId = one.transaction.id === transaction.id;
    // A change of `outboxes` renumbers a transaction's rows. Postgres gives the id of a lost transaction to a later one.
    if (hasSameId && isSameTime(one.transaction, transaction)) return !wasRead;
    // Another server may number a transaction differently, or log another time for it.
    const isNear = one.isGone !== true && Math.abs(time - timeOf(one)) <= CLOCK_TOLERANCE;
    return one.server !== rules.server && (hasSameId || isNear);
  });
}

function digest(length: number, ...parts: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(parts)).slice(0, length);
}
