import { fieldsOf, has } from './members.js';

/** Runs a statement, and returns the cells of its rows as text. A null is empty. */
export type Sql = (text: string) => Promise<string[][]>;

/** Runs statements that belong together on one connection, and returns the rows of a single one. */
export type Script = (...statements: readonly string[]) => Promise<string[][]>;

type Cell = string | number | bigint | boolean | Uint8Array | null;

/**
 * Reads a result in any library's shape: `{ rows }`, `[rows, …]` or `rows`. Cells are taken by position, because an
 * application may have its library rename columns, so each column needs a name of its own.
 */
export function cellsOf(result: unknown): string[][] {
  const list: unknown = Array.isArray(result) ? result : (result as { readonly rows?: unknown } | null)?.rows;
  if (!Array.isArray(list)) return [];
  // For a message with several statements, pg returns the result of each.
  if (list === result && has(list.at(-1), 'object', 'rows', 'fields')) return cellsOf(list.at(-1));
  // With `rowsAsArray`, a row is an array too, but not one of rows.
  const first: unknown = list[0];
  const isWrapped = list === result && Array.isArray(first) && first.every(isRow);
  return (isWrapped ? first : list).filter(isRow).map((row) => Object.values(row).flatMap(textsOf));
}

/** The number of rows that a statement has changed on MySQL, as Prisma, mysql2 or Kysely reports it. Otherwise NaN. */
export function changedRowsOf(result: unknown): number {
  if (typeof result === 'number') return result;
  const { affectedRows, numAffectedRows } = fieldsOf(Array.isArray(result) ? result[0] : result);
  return Number(affectedRows ?? numAffectedRows);
}

/** With mysql2's `nestTables`, a row has an object for each table. A query must therefore keep each table's columns together. */
function textsOf(value: Cell | Readonly<Record<string, Cell>>): string | string[] {
  return value?.constructor === Object ? Object.values(value).map(textOf) : textOf(value as Cell);
}

function isRow(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !(value instanceof Uint8Array);
}

function textOf(cell: Cell): string {
  return cell instanceof Uint8Array ? Buffer.from(cell).toString() : String(cell ?? '');
}
