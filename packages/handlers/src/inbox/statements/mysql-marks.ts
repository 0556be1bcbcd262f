import { InboxEndedError } from '../common/errors.js';
import { literal } from './mysql-send.js';
import type { Sql } from '../common/sql.js';

/*
 * MySQL cannot refuse a commit from inside the effect, such as that of a nested transaction or of TRUNCATE. The records would then
 * be committed with the first half of the effect, and after a failure or a crash the retry would skip the event.
 *
 * So the transaction holds a mark while the effect runs, and deletes it just before its own commit. A mark that others can see
 * was committed by the effect, or by a `TwoStepSession` that has not finished. It is a row of the inbox table, which earlier
 * releases take for the record of some other event:
 *
 *     event         8 zero bytes, and the rest of the digest of the first record of an INSERT
 *     recorded_at   that record's time, which all records of that INSERT share
 */

const PREFIX = '0'.repeat(16);
const IS_MARK = `event < x'${PREFIX.slice(0, -1)}1'`;

export function inProgressDigestOf(digest: string): string {
  return PREFIX + digest.slice(PREFIX.length);
}

/** Marks records that the transaction has inserted. It inserts nothing if that has been rolled back. */
export function insertMark(table: string, inbox: string, digest: string): string {
  return `INSERT INTO ${table} (inbox, event, recorded_at) SELECT inbox, x'${inProgressDigestOf(digest)}', recorded_at
    FROM ${table} WHERE inbox = ${literal(inbox)} AND event = x'${digest}'`;
}

/** One at a time, because a list could be read as a range, which would lock the marks of other transactions. */
export function deleteMark(table: string, inbox: string, digest: string): string {
  return `DELETE FROM ${table} WHERE inbox = ${literal(inbox)} AND event = x'${inProgressDigestOf(digest)}'`;
}

/** The times of the marks that this connection can see. Usually there is none. */
export async function selectMarks(sql: Sql, table: string, inbox: string): Promise<string[]> {
  const rows = await sql(
    `SELECT CAST(recorded_at AS CHAR) AS marked FROM ${table} FORCE INDEX (PRIMARY) WHERE inbox = ${literal(inbox)} AND ${IS_MARK}`,
  );
  return rows.flat();
}

/** @param at the time of the mark and its records */
export function halfAppliedError(table: string, inbox: string, at: string, cause?: unknown): InboxEndedError {
  const statement = `DELETE FROM ${table} WHERE inbox = ${literal(inbox)} AND recorded_at = '${at}'`;
  return new InboxEndedError(
    cause,
    'If the inbox has warned that it commits in two steps, the second may have failed: then the effect is committed, without what the adapter writes after it. ' +
      'With shareTransactions, both statements below apply to all events of the transaction, of which only those before the commit are applied: prefer to rebuild their keys. ' +
      `If you undo that part, run this and retry: ${statement}; If you complete it by hand, run this instead: ${statement} AND ${IS_MARK};`,
  );
}
