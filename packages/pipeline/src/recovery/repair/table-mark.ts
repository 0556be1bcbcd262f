import type { ColumnValue, IdListStore, OffsetSeed, OutboxReader, Position } from '@strandline/core';
import { rowsWithIds } from '../../support/current-rows.js';
import { markOf } from './plan.js';

/**
 * The record that lets a comparison leave out most of the outbox: every row at or below a table's value had committed by
 * `through`, and was settled then. `Marker` explains how that is known, and `Bound` when it still holds.
 */
export interface TableMark {
  /** A table that was empty has no entry. */
  readonly tables: readonly MarkedTable[];
  /** Rows above the values committed after this position, and were recorded in this span or a newer one. */
  readonly after: Position;
  readonly span: number;
  readonly through: OffsetSeed;
  /** Milliseconds by which the server's clock was ahead of the owner's. */
  readonly clockAhead: number;
}

export interface MarkedTable extends ColumnValue {
  readonly table: string;
  /** The row that has the value, and its `markOf`. If it is gone or has changed, the values may have started over. */
  readonly id: string;
  readonly content: string;
}

/** The last time that a row was seen to arrive at or below a mark. */
export interface MarkViolation {
  /** ISO 8601. */
  readonly at: string;
  readonly table: string;
  readonly column: string;
  readonly id: string;
}

const MARK = 'table mark';
const VIOLATION = 'table mark violated';
/** Milliseconds for which no mark is used after a violation. It covers a job that writes such rows once a month. */
const DISTRUSTED_FOR = 35 * 86_400_000;

/** Null if there is none, or it cannot be trusted. */
export function markAmong(notes: ReadonlyMap<string, string>): TableMark | null {
  const note = notes.get(MARK);
  const mark = JSON.parse(note ?? 'null', (name, value: unknown) =>
    name === 'value' ? BigInt(value as string) : value,
  ) as TableMark | null;
  return mark !== null && violationAmong(notes, mark.tables) === null ? mark : null;
}

/** Null unless it concerns one of these columns. A counter that was added since then is not affected. */
export function violationAmong(
  notes: ReadonlyMap<string, string>,
  columns: readonly Pick<MarkedTable, 'table' | 'column'>[],
): MarkViolation | null {
  const violation = JSON.parse(notes.get(VIOLATION) ?? 'null') as MarkViolation | null;
  if (violation === null || Date.now() - Date.parse(violation.at) >= DISTRUSTED_FOR) return null;
  return columns.some(({ table, column }) => table === violation.table && column === violation.column)
    ? violation
    : null;
}

export function saveMark(lists: IdListStore, pipeline: string, mark: TableMark): Promise<void> {
  const text = JSON.stringify(mark, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
  return lists.setNote(pipeline, MARK, text);
}

export function saveViolation(lists: IdListStore, pipeline: string, violation: MarkViolation): Promise<void> {
  return lists.setNote(pipeline, VIOLATION, JSON.stringify(violation));
}

/** To be called before rows below the mark become due again, or rows above it are accounted for outside the history. */
export function removeMark(lists: IdListStore, pipeline: string): Promise<void> {
  return lists.remove(pipeline, MARK);
}

/** The `markOf` each row; empty for one that is gone. */
export async function contentsOf(outbox: OutboxReader, ids: readonly string[]): Promise<readonly string[]> {
  return (await rowsWithIds(outbox, ids)).map((row) => (row === null ? '' : markOf(row)));
}

export async function hasSameRows(outbox: OutboxReader, tables: readonly MarkedTable[]): Promise<boolean> {
  const ids = tables.map(({ id }) => id);
  return (await contentsOf(outbox, ids)).every(
    (content, index) => content !== '' && content === tables[index]?.content,
  );
}
