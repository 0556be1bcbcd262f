/*
 * A row may not read back as it was written: after an edit by hand, or because a release up to 0.7.0 wrote it through a MySQL session
 * with another character set. That kept only the low byte of each character, so the key Łódź became Aódz, and a dash in an error's
 * message became a control character, which JSON does not allow. The hashes are bytes, and were stored correctly.
 */
import { joinCauses, type DeadLetter, type FailureHistory } from '@strandline/core';
import type { Row, SqlSession } from '../database/dialect.js';
import { LettersError } from '../database/errors.js';
import { integerOf, textOf, textOrNull } from '../database/row.js';
import { hashOf } from '../database/text.js';
import type { Tables } from './tables.js';

const DAMAGED = { name: 'LettersError', code: 'LETTERS_DAMAGED' } as const;

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** An event's extra columns; null if the text cannot be read. */
export function columnsIn(text: string): Record<string, string | null> | null {
  const columns = parsed(text);
  const isValid =
    isRecord(columns) && Object.values(columns).every((value) => value === null || typeof value === 'string');
  return isValid ? (columns as Record<string, string | null>) : null;
}

/** A history that cannot be read becomes one entry that says so. The event does not depend on it. */
export function historyOf(row: Row): FailureHistory {
  const history = parsed(textOrNull(row, 'failure_history') ?? '[]');
  if (Array.isArray(history) && history.every((entry) => isRecord(entry) && isRecord(entry['error'])))
    return history as FailureHistory;
  return [
    {
      first: 1,
      last: integerOf(row, 'attempts'),
      firstFailedAt: textOf(row, 'first_failed_at'),
      lastFailedAt: textOf(row, 'last_failed_at'),
      error: { ...DAMAGED, message: 'The stored errors of these attempts cannot be read.' },
    },
  ];
}

/** A damaged event must not reach a handler. As an undeliverable one, it is listed, blocks its key, and is read from the outbox at a retry. */
export function asUndeliverable(letter: DeadLetter, column: string): DeadLetter {
  const { failure, parkedAt } = letter;
  if (failure?.error.code === DAMAGED.code) return { ...letter, reason: 'undeliverable' };
  const message = `The column ${column} of this dead letter is damaged. A retry reads the event from the outbox again.`;
  const error = {
    ...DAMAGED,
    message,
    stack: message,
    ...(failure && { causes: joinCauses(failure.error) }),
  };
  const none = { attempts: 0, firstFailedAt: parkedAt, lastFailedAt: parkedAt, history: [] };
  return { ...letter, reason: 'undeliverable', failure: { ...(failure ?? none), error } };
}

/** The row's `event_key`; null if that is not the key whose hash is in `key_hash`. */
export function keyOf(pipeline: string, row: Row): string | null {
  const key = textOf(row, 'event_key');
  return hashOf(pipeline, key).equals(row['key_hash'] as Buffer) ? key : null;
}

/**
 * A hash does not give its key back, so only an operator can say which key is parked.
 *
 * @param table has the damaged row
 * @param letter has the `id` of one of the key's dead letters
 */
export async function damagedKey(
  session: SqlSession,
  { dialect, letters }: Tables,
  table: string,
  letter: Row,
): Promise<LettersError> {
  const id = String(letter['id']);
  const [row = {}] = (await session.run(`select event_id, key_hash from ${letters} where id = ?`, [id])).rows;
  const hex = (row['key_hash'] as Buffer).toString('hex');
  const hash = dialect.kind === 'mysql' ? `x'${hex}'` : `decode('${hex}', 'hex')`;
  return new LettersError(
    DAMAGED.code,
    `The stored key of dead letter ${id} is damaged, so its events cannot be kept in order.`,
    `Look up the key of the event ${textOf(row, 'event_id')} in the outbox, and restore it: ` +
      `update ${table} set event_key = '<key>' where key_hash = ${hash}; ` +
      'To restore many at once, see docs/guides/failures.md#damaged-dead-letters.',
  );
}
