import type { Row } from './log.js';

/** How a simulated handler call ends. */
export interface CallResult {
  /** The rows that it gives to `ctx.fail`. */
  readonly reported: ReadonlyMap<Row, Error>;
  readonly thrown: Error | null;
}

export const SUCCESS: CallResult = { reported: new Map(), thrown: null };

/** The rows of each key, in the order of the call. */
export function byKey(rows: readonly Row[]): Map<string, Row[]> {
  const groups = new Map<string, Row[]>();
  for (const row of rows) groups.set(row.event.key, [...(groups.get(row.event.key) ?? []), row]);
  return groups;
}

/** The rows of one key that have succeeded. */
export function succeededOf(rows: readonly Row[], { reported, thrown }: CallResult): readonly Row[] {
  if (thrown !== null) return [];
  const failed = rows.findIndex((row) => reported.has(row));
  return failed < 0 ? rows : rows.slice(0, failed);
}
