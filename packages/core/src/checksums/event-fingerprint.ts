import type { NewDeadLetter } from '../ports/sql-store/dead-letters.js';
import type { OutboxEvent, Transaction } from '../events/event.js';
import { canonicalJson } from './json-spellings.js';
import type { Position } from '../position.js';

/** The prefix of positions that precede the log, such as those of a start snapshot. */
export const SNAPSHOT_PREFIX: Position = 'snapshot:';

/**
 * Identifies an event within its pipeline, on every delivery and server. It includes the transaction, because an id can be
 * reused. A snapshot row has only its table and id, because a snapshot that resumes after a crash numbers its rows anew.
 */
export function eventFingerprint({ table, id, position, transaction }: OutboxEvent): readonly string[] {
  return position.startsWith(SNAPSHOT_PREFIX)
    ? [table, id]
    : [table, id, transaction.id, String(transaction.ordinal)];
}

/**
 * The time by which stored records name a transaction. In a binlog that is the statement's time, and not the commit's. It is part
 * of the format: with another time, an event would no longer match the dead letters, marks and inbox records that exist for it.
 */
export function recordedTimeOf({ commitTime, statementTime }: Transaction): string {
  return statementTime ?? commitTime;
}

/**
 * Whether the times can be those of one transaction. A record may have only one of its two times, and a replica can log another
 * statement time than its source.
 */
export function isSameTime(a: Transaction, b: Transaction): boolean {
  return [a.commitTime, recordedTimeOf(a)].some((time) => time === b.commitTime || time === b.statementTime);
}

type Letter = Pick<NewDeadLetter, 'event' | 'reason'>;

/**
 * Whether a new dead letter only seems to repeat a stored one with its fingerprint, because its row has taken the id of an older row.
 * That can happen to rows that were read from the table. An undeliverable row may be corrected, which keeps its type.
 */
export function isOtherRow(stored: Letter, letter: Letter): boolean {
  const [a, b] = [stored.event, letter.event];
  if (!b.position.startsWith(SNAPSHOT_PREFIX)) return false;
  if (stored.reason === 'undeliverable' || letter.reason === 'undeliverable')
    return a.type !== null && b.type !== null && a.type !== b.type;
  return a.type !== b.type || canonicalJson(a.payloadText) !== canonicalJson(b.payloadText);
}

/** Whether a later row can get this id, as when a counter starts over after `TRUNCATE`. A UUID never comes back. */
export function isReusableId(id: string): boolean {
  return id.length < 32 || !/^[\da-f-]{32}$/i.test(id.slice(-32));
}

/** The key that stands in for a missing one is made from the position, which differs when the row is read from the table. */
export function comparableKey(key: string): string {
  return key.startsWith('unordered:') ? '' : key;
}

/** Where an event came from. The members are only compared, so they may be checksums. Null stands for unknown. */
export interface EventOrigin {
  /** Its key, type and payload. */
  readonly content: string | null;
  /** The transaction that inserted the row, and the server whose log has that. Both are unknown for a row read from the table. */
  readonly transaction: string | null;
  readonly server: string | null;
}

/** Milliseconds by which the source's clock may be ahead of the one that dated a record. */
export const CLOCK_TOLERANCE = 1_000;

/**
 * Whether an event repeats an earlier one that has its table and id, or is a new row that has taken that id.
 *
 * Within one server's log the transaction decides, even between rows of equal content. It cannot decide elsewhere: a repair reads
 * rows without one, and the nodes of a cluster may number one transaction differently. The event is then new if its content
 * differs, or if it was committed after the earlier one had been seen. Time also decides when the transaction is the same and the
 * content is not: either the mapping has changed, or a restored server has reused the transaction's id too.
 *
 * @param seenAt Unix milliseconds by which the earlier event had been committed
 * @param committedAt the same for the commit of the event; null for a row read from the table
 */
export function isRedelivery(
  earlier: EventOrigin,
  seenAt: number,
  event: EventOrigin,
  committedAt: number | null,
): boolean {
  const isSame = (part: keyof EventOrigin): boolean => event[part] !== null && event[part] === earlier[part];
  if (isSame('transaction') && isSame('content')) return true;
  if (isSame('server') && !isSame('transaction')) return false;
  if (committedAt !== null && committedAt > seenAt + CLOCK_TOLERANCE) return false;
  return isSame('transaction') || isSame('content') || earlier.content === null || event.content === null;
}
