import { kindOf, type ColumnFacts, type SampleRow, type TableFacts } from './facts.js';

/** The most rows that are read from one table. */
const SAMPLE_ROWS = 200;
/** Rows with a larger value are left out of a sample, to bound its memory. */
export const SAMPLE_CELL_BYTES = 65_536;

/** A database's part in reading a sample. */
interface SampleDialect {
  readonly quote: (name: string) => string;
  /** An expression for a column of the table `t` as text, cut to `SAMPLE_CELL_BYTES`. */
  readonly cellOf: (column: ColumnFacts) => string;
  readonly query: (select: string) => Promise<readonly SampleRow[]>;
}

/** Reads some rows of a table, the newest if an index finds them. The cells are selected as `c0`, `c1` and so on. */
export async function sampleRows(
  table: TableFacts,
  { quote, cellOf, query }: SampleDialect,
): Promise<readonly SampleRow[]> {
  const columns = table.columns.filter(({ type }) => !['time', 'boolean'].includes(kindOf(type)));
  const cells = columns.map((column, index) => `${cellOf(column)} as c${String(index)}`);
  const from = `${quote(table.schema)}.${quote(table.name)} t`;
  const newest = newestBy(table);
  const order = newest === undefined ? '' : `order by t.${quote(newest)} desc`;
  const rows = await query(`select ${cells.join(', ')} from ${from} ${order} limit ${String(SAMPLE_ROWS)}`);
  return rows
    .filter((row) => Object.values(row).every((cell) => (cell?.length ?? 0) < SAMPLE_CELL_BYTES))
    .map((row) =>
      Object.fromEntries(columns.map(({ name }, index) => [name, row[`c${String(index)}`] ?? null])),
    );
}

/** The integer primary key, whose index finds the newest rows. Undefined if the table has none. */
function newestBy({ primaryKey, columns }: TableFacts): string | undefined {
  const key = columns.find(({ name }) => primaryKey.length === 1 && name === primaryKey[0]);
  return key !== undefined && kindOf(key.type) === 'integer' ? key.name : undefined;
}
