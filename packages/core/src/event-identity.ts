import type { NewDeadLetter } from './dead-letters.js';
import type { OutboxEvent } from './event.js';
import type { Position } from './position.js';

/** The prefix of positions that precede the log, such as those of a start snapshot. */
export const SNAPSHOT_PREFIX: Position = 'snapshot:';

/**
 * Identifies an event within its pipeline, on every delivery and server. It includes the transaction, because an id can be
 * reused. A snapshot row has only its table and id, because a snapshot that resumes after a crash numbers its rows anew.
 */
export function identityOf({ table, id, position, transaction }: OutboxEvent): readonly string[] {
  return position.startsWith(SNAPSHOT_PREFIX)
    ? [table, id]
    : [table, id, transaction.id, String(transaction.ordinal)];
}

type Letter = Pick<NewDeadLetter, 'event' | 'reason'>;

/**
 * Whether a new dead letter only seems to repeat a stored one with its identity, because its row has taken the id of an older row.
 * That can happen to rows that were read from the table. An undeliverable row may be corrected, which keeps its type.
 */
export function isOtherRow(stored: Letter, letter: Letter): boolean {
  const [a, b] = [stored.event, letter.event];
  if (!b.position.startsWith(SNAPSHOT_PREFIX)) return false;
  if (stored.reason === 'undeliverable' || letter.reason === 'undeliverable')
    return a.type !== null && b.type !== null && a.type !== b.type;
  return a.type !== b.type || a.payloadText !== b.payloadText;
}
