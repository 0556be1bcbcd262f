import type { OutboxRow } from './outbox-options.js';

/** Why one outbox row cannot be delivered. */
export interface RowFault {
  /** Completes "The row 7 of outbox at <position> …". */
  readonly problem: string;
  readonly remedy: string;
  readonly cause?: unknown;
}

export const NULL_KEY: RowFault = {
  problem: 'has no key: a key column is NULL',
  remedy: "Set nullKey: 'unordered' to run rows without a key in any order, or map another key.",
};

const KEY_FUNCTION_RULE = 'The key function must return a string, or null for a row without a key.';

/** Null for a row that can be delivered. */
export function rowFault(
  id: string | null,
  key: string | null | RowFault,
  idColumn: string,
  nullKey: 'reject' | 'unordered',
): RowFault | null {
  if (id === null)
    return {
      problem: `has NULL in its id column ${idColumn}`,
      remedy: 'Map an id column that is never NULL.',
    };
  if (typeof key === 'string') return null;
  return key ?? (nullKey === 'reject' ? NULL_KEY : null);
}

/** Calls the user's key function. Null means that the row has no key. */
export function computeKey(key: (row: OutboxRow) => unknown, row: OutboxRow): string | null | RowFault {
  try {
    const value = key(row);
    if (value === null || typeof value === 'string') return value;
    return { problem: `has no key. The key function returned ${typeof value}`, remedy: KEY_FUNCTION_RULE };
  } catch (cause) {
    return { problem: 'has no key. The key function threw', remedy: KEY_FUNCTION_RULE, cause };
  }
}

export function rowProblem(
  id: string | null,
  table: string,
  position: string,
  { problem }: RowFault,
): string {
  return `${id === null ? 'A row' : `The row ${id}`} of ${table} at ${position} ${problem}.`;
}
