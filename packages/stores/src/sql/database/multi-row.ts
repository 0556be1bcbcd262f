import { pagesOf, rowBytes } from '@strandline/core';
import { CHUNK, chunksOf, LIST } from './chunks.js';
import type { Row, SqlSession, Value } from './dialect.js';
import { insertInto, marks } from './insert.js';

/** The approximate size of one statement in characters, so that it rarely has to be sent in pieces. */
const STATEMENT = 1024 * 1024;

type Values = readonly Value[];

/** Runs a statement for each chunk of a list, and returns the rows of all. The list follows the other `values`. */
export async function runForList(
  session: SqlSession,
  sql: (count: number) => string,
  list: Values,
  values: Values = [],
): Promise<Row[]> {
  const found: Row[] = [];
  for (const chunk of chunksOf(list, LIST)) {
    const { rows } = await session.run(sql(chunk.length), [...values, ...chunk]);
    found.push(...rows);
  }
  return found;
}

export async function insertRows(
  session: SqlSession,
  table: string,
  columns: readonly string[],
  rows: readonly Values[],
): Promise<void> {
  for (const chunk of pagesOf(rows, rowBytes, STATEMENT, CHUNK))
    await session.run(insertInto(table, columns, chunk.length), chunk.flat());
}

/**
 * Gives each row its own values. `case` is the one form of this that all three servers accept.
 *
 * @param columns the first one identifies a row, and the others are set
 * @param where selects the rows; their identifiers follow its other `values`
 */
export async function updateRows(
  session: SqlSession,
  table: string,
  [id = '', ...columns]: readonly string[],
  rows: readonly Values[],
  where: (count: number) => string = (count) => `${id} in (${marks(count)})`,
  values: Values = [],
): Promise<void> {
  for (const chunk of pagesOf(rows, rowBytes, STATEMENT, CHUNK)) {
    const cases = 'when ? then ? '.repeat(chunk.length);
    // Postgres takes the type of the parameters from the `else` branch.
    const changes = columns.map((column) => `${column} = case ${id} ${cases} else ${column} end`);
    const pairs = columns.flatMap((_, at) => chunk.flatMap((row) => [row[0] ?? null, row[at + 1] ?? null]));
    await session.run(`update ${table} set ${changes.join(', ')} where ${where(chunk.length)}`, [
      ...pairs,
      ...values,
      ...chunk.map((row) => row[0] ?? null),
    ]);
  }
}
