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
  type Position,
  type Transaction,
} from '@strandline/core';
import { decodePosition, differs, type MappingChanges } from '@strandline/delivery';
import type { Insert } from '../ledger/records.js';

/** The transaction of a row that was read from the table. Its time is that of the reading. */
const UNKNOWN = '0';
/** The same for a start snapshot of MySQL. */
const SNAPSHOT = 'snapshot';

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

/**
 * A row of a Postgres snapshot has its `xmin` as the transaction, so only its position shows where it comes from. An `Insert` has no
 * position and needs none: the slot begins at the snapshot, so the log does not bring that row again.
 */
export function isFromTable({
  transaction: { id },
  position,
}: Pick<Insert, 'transaction'> & { readonly position?: Position }): boolean {
  if (id === UNKNOWN || id === SNAPSHOT) return true;
  return position !== undefined && decodePosition(position).kind === 'snapshot';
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
export function isAlike(insert: Insert, event: OutboxEvent, rules: Circumstances): boolean {
  // The log keeps an undeliverable insert as it was, although its row may have been corrected and recorded since.
  if (isUndeliverable(event) && !isFromTable(event) && insert.checksum !== UNDELIVERABLE_CHECKSUM)
    return keyChecksumOf(event.key) === 0 || !differs({ stamp: insert.stamp }, event, rules);
  const { stamp, checksum, content = null } = insert;
  return !differs({ stamp, checksum, content }, event, rules);
}

/** Like `isAlike`, whatever the content is. An undeliverable row has none on record, and perhaps no key. */
export function hasKeyOf(insert: Insert, event: OutboxEvent, rules: Circumstances): boolean {
  return isAlike(
    insert.checksum === UNDELIVERABLE_CHECKSUM ? insert : { ...insert, checksum: null },
    event,
    rules,
  );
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
  const exact = inserts.filter((one) => isSameRecord(one.transaction, transaction));
  const fitting = exact.find((one) => isAlike(one, event, rules));
  if (fitting !== undefined) return fitting;
  const time = timeOf(event);
  const alike = inserts
    .filter((one) => one.isMoved !== true && isAlike(one, event, rules))
    .sort((a, b) => timeOf(a) - timeOf(b));
  if (isFromTable(event)) {
    // The table has the latest insert that preceded the reading, unless the clocks differ.
    const latest = inserts.findLast(({ isGone }) => isGone !== true);
    // An undeliverable row may fit any other, so it does not count once another insert has replaced it.
    const possible = alike.filter(
      ({ isGone, checksum, reuse }) =>
        isGone !== true && (checksum !== UNDELIVERABLE_CHECKSUM || reuse === latest?.reuse),
    );
    return possible.findLast((one) => timeOf(one) <= time) ?? possible[0];
  }
  const ofTransaction = inserts.filter(
    (one) => one.transaction.id === transaction.id && isSameTime(one.transaction, transaction),
  );
  // A change of `outboxes` renumbers a transaction's rows. Only the number tells equal ones apart.
  const isTwin = wasRead && ofTransaction.every((one) => isAlike(one, event, rules));
  const same = alike.find((one) => {
    // Nearly any row fits an undeliverable one, so nearness alone proves too little there.
    const isComparable = (one.checksum === UNDELIVERABLE_CHECKSUM) === isUndeliverable(event);
    if (isFromTable(one)) return time <= timeOf(one) + (isComparable ? CLOCK_TOLERANCE : 0);
    if (ofTransaction.includes(one)) return !isTwin;
    // Another server may number a transaction differently, or log another time for it. On one server the time must fit too,
    // because Postgres gives the id of a lost transaction to a later one.
    const isNear = one.isGone !== true && isComparable && Math.abs(time - timeOf(one)) <= CLOCK_TOLERANCE;
    return one.server !== rules.server && (one.transaction.id === transaction.id || isNear);
  });
  return same ?? exact[0];
}

function digest(length: number, ...parts: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(parts)).slice(0, length);
}
