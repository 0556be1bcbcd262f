import type { Removal, RowKey } from '@strandline/core';
import { isTransientKind, type SqlErrorKind } from '@strandline/sql';

/** The server has refused a statement because of its rows. */
export interface Refusal {
  readonly reason: string;
}

/** A dialect's statements on the old rows of one table. */
export interface RowDeletion {
  /** Deletes the rows in one statement, and returns their number. */
  all(keys: readonly RowKey[]): Promise<number | 'locked' | Refusal>;
  /** The same, but it passes over rows that a foreign key refers to. It may be slower, and need not count. */
  allowed(keys: readonly RowKey[]): Promise<number | 'locked' | Refusal>;
  /** Those that are in the table. */
  existing(keys: readonly RowKey[]): Promise<readonly RowKey[]>;
}

const IGNORED = 'a trigger, a rule or row security has kept them without an error';

/**
 * Deletes the rows that the server lets go. A trigger or a rule can keep a row without an error, and a rule can report another
 * statement's count, so the table is always asked which rows remain.
 */
export async function deleteRows(deletion: RowDeletion, keys: readonly RowKey[]): Promise<Removal> {
  const result = await deletion.all(keys);
  if (result === 'locked') return result;
  const left = await deletion.existing(keys);
  if (typeof result === 'number')
    return removalOf(Math.min(result, keys.length - left.length), left, IGNORED);
  if (left.length > 0 && (await deleteAllowed(deletion, left)) === 'locked') return 'locked';
  const remaining = await deletion.existing(keys);
  return removalOf(left.length - remaining.length, remaining, result.reason);
}

/** Halves the rows until each refusal is that of a single one. */
async function deleteAllowed(deletion: RowDeletion, keys: readonly RowKey[]): Promise<'done' | 'locked'> {
  const result = await deletion.allowed(keys);
  if (result === 'locked') return result;
  if (typeof result === 'number' || keys.length === 1) return 'done';
  const half = keys.length >> 1;
  const first = await deleteAllowed(deletion, keys.slice(0, half));
  return first === 'locked' ? first : deleteAllowed(deletion, keys.slice(half));
}

export function removalOf(removed: number, remaining: readonly RowKey[], reason: string): Removal {
  return remaining.length === 0 ? removed : { removed, remaining, reason };
}

/**
 * The refusal that an error of a deletion stands for. Only the messages about a foreign key or a privilege are repeated, because a
 * trigger's own may quote the row.
 *
 * @throws the error, if it concerns the server or the connection
 */
export function refusalOf(error: unknown, kind: SqlErrorKind, code: string, isForeignKey: boolean): Refusal {
  if (isTransientKind(kind) || kind === 'unknown' || kind === 'read-only') throw error;
  const isSafe = isForeignKey || kind === 'privilege';
  return {
    reason: isSafe ? (error as Error).message : `a trigger or a constraint has raised the error ${code}`,
  };
}
