import { readThrown } from '@strandline/core';
import type { OutboxRow } from '../options/outbox-options.js';

/** Why one outbox row cannot be delivered. */
export interface RowFault {
  describe(id: string, table: string, position: string): string;
  /** What is wrong with a field at a path, as a clause that does not name the row. */
  readonly reason?: string;
  readonly remedy: string;
  readonly cause?: unknown;
  /** The row has no key, which `nullKey` can allow. */
  readonly isNullKey?: true;
}

export const NULL_KEY: RowFault = {
  isNullKey: true,
  describe: (id, table, position) =>
    `The row ${id} of ${table} at ${position} has no key: a key column is NULL.`,
  remedy: "Set nullKey: 'unordered' to run rows without a key in any order, or map another key.",
};

/** Null for a row that can be delivered. */
export function rowFault(
  id: string | null,
  key: string | null | RowFault,
  idColumn: string,
  nullKey: 'reject' | 'unordered',
): RowFault | null {
  if (id === null) return nullId(idColumn);
  if (typeof key === 'string') return null;
  return key ?? (nullKey === 'reject' ? NULL_KEY : null);
}

function nullId(column: string): RowFault {
  return {
    describe: (_, table, position) => `A row of ${table} at ${position} has NULL in its id column ${column}.`,
    remedy: 'Map an id column that is never NULL.',
  };
}

/** Calls the user's key function. Null means that the row has no key. */
export function computeKey(key: (row: OutboxRow) => unknown, row: OutboxRow): string | null | RowFault {
  try {
    const value = key(row);
    if (value === null || typeof value === 'string') return value;
    return keyFunctionFault(`returned ${typeof value}`);
  } catch (cause) {
    // A parser's error quotes the text that it was given.
    if (readThrown(cause).name === 'SyntaxError') return keyFunctionFault('threw a SyntaxError');
    return keyFunctionFault('threw', cause);
  }
}

function keyFunctionFault(outcome: string, cause?: unknown): RowFault {
  return {
    describe: (id, table, position) =>
      `The key function ${outcome} for a row of ${table} (id ${id}) at ${position}.`,
    remedy: 'The key function must return a string, or null for a row without a key.',
    cause,
  };
}
