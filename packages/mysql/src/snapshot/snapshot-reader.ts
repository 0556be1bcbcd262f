import { rowBytes, type OrderValues, type Position, type SnapshotTable } from '@strandline/core';
import {
  hasIdPath,
  PageMeter,
  readSnapshotTable,
  snapshotFilter,
  SnapshotSort,
  snapshotTable,
  type Ids,
  type OutboxTable,
  type SnapshotQueries,
  type SnapshotTableRequest,
  type SortColumn,
} from '@strandline/source-kit';
import { quoteName, quoteTable, type MysqlClient } from '@strandline/sql';
import { readIndexes } from '../catalog/definitions.js';
import { orderOf, readBoundary } from '../catalog/row-order.js';
import { MysqlSourceError } from '../config/errors.js';
import type { MysqlEvent, TransactionContext } from '../position/event.js';
import type { LongQueries } from '../connection/long-queries.js';
import { RowMapper } from '../protocol/row-mapper.js';
import type { TableFacts } from '../catalog/table.js';
import { codecOf, type Codec } from '../protocol/values.js';

/** The rows in the first query, and the most rows in any query. */
const LIMIT = { first: 64, most: 1_000 };

interface SnapshotRequest extends SnapshotTableRequest {
  /** Runs queries in the snapshot's transaction. They can be slow, because they may sort the table. */
  readonly queries: LongQueries;
  readonly table: TableFacts;
  readonly nullKey: 'reject' | 'unordered';
  /** The result of `snapshotOrder`. */
  readonly orderColumns: readonly string[];
  /** Ids of rows that are in this snapshot and that the stream delivers as well. */
  readonly streamed: Ids;
}

type Cells = readonly (Buffer | null)[];

/** A column that orders the rows. */
interface OrderColumn extends SortColumn {
  readonly codec: Codec;
}

/** Reads the rows of an open snapshot in the configured order, page by page. */
export class SnapshotReader implements SnapshotQueries<Cells, MysqlEvent> {
  readonly sort: SnapshotSort;
  readonly #request: SnapshotRequest;
  readonly #mapper: RowMapper;
  readonly #order: readonly OrderColumn[];
  readonly #indexes: readonly number[];

  constructor(request: SnapshotRequest) {
    const { table, outbox, nullKey, orderColumns } = request;
    this.#request = request;
    this.#mapper = new RowMapper(outbox, table.label, table.columns, nullKey, table.charsets);
    this.#order = orderColumns.map((name) => orderColumn(table, name));
    this.#indexes = [...this.#mapper.mapped.keys()];
    this.sort = new SnapshotSort(outbox, orderOf(request), this.#order, orderError);
  }

  /** @param sql the snapshot's session */
  table(sql: MysqlClient): SnapshotTable {
    return snapshotTable(this.#request.table.label, this, (recorded) =>
      readBoundary(sql, this.#request, recorded),
    );
  }

  read(): AsyncGenerator<readonly MysqlEvent[]> {
    return readSnapshotTable(this.#request, this);
  }

  /**
   * Reads each result to its end before it yields, because the server ends a session that leaves one unread while a handler is slow.
   * The next query repeats the rows that did not fit into the page.
   */
  async *pages(): AsyncGenerator<readonly Cells[]> {
    const { queries, after } = this.#request;
    const meter = new PageMeter(LIMIT.first);
    for (let last = this.sort.valuesOf(after), hasMore = true; hasMore;) {
      const limit = meter.begin(LIMIT.most);
      const rows: Cells[] = [];
      let count = 0;
      for await (const page of queries.pages(this.#select(this.#where(last), '', limit))) {
        count += page.length;
        rows.push(...page.filter((cells) => meter.fits(rowBytes(cells))));
      }
      if (count === 0) return;
      [last, hasMore] = [this.orderValues(rows.at(-1) ?? []), count === limit || rows.length < count];
      yield rows.splice(0);
    }
  }

  async nearest(values: OrderValues, comparison: '>=' | '<='): Promise<Cells | undefined> {
    const { queries, after } = this.#request;
    const where = this.#where(this.sort.valuesOf(after), this.sort.compared(values, comparison));
    return (await queries.bytes(this.#select(where, comparison === '<=' ? ' desc' : '', 1)))[0];
  }

  orderValues(cells: Cells): OrderValues {
    return this.#order.map(({ codec }, index) => {
      const bytes = cells[index] ?? null;
      return bytes && codec.fromQuery(bytes);
    });
  }

  event(cells: Cells, position: Position, ordinal: number): MysqlEvent | null {
    const context: TransactionContext = { id: 'snapshot', timestamp: Date.now(), position: () => position };
    const mapped = new Map(this.#indexes.map((column, i) => [column, cells[this.#order.length + i] ?? null]));
    const event = this.#mapper.fromQuery(mapped, context, ordinal);
    return this.#request.streamed.has(event.id) ? null : event;
  }

  #select(where: string, direction: '' | ' desc', limit: number): string {
    const { table, outbox } = this.#request;
    const order = this.#order.map(({ sqlName, codec }) => codec.select(sqlName));
    const mapped = [...this.#mapper.mapped.values()].map(({ name, codec }) => codec.select(quoteName(name)));
    // Uses generated aliases, because mysql2 refuses some column names, and `order by` would prefer an alias to the
    // column.
    const cells = [...order, ...mapped].map((cell, index) => `${cell} as "strandline cell ${String(index)}"`);
    const names = this.#order.map(({ sqlName }) => sqlName);
    const sorted = `${quoteTable(table)}${where} order by ${names.map((name) => name + direction).join(', ')} limit ${String(limit)}`;
    if (names.length === 1 && outbox.snapshotWhere === undefined)
      return `select ${cells.join(', ')} from ${sorted}`;
    // Without a fitting index MySQL sorts whole JSON values, and fails at one that exceeds its sort buffer. So it gets only the keys.
    const each = (term: (name: string, alias: string) => string, separator = ', '): string =>
      names.map((name, index) => term(name, `"strandline key ${String(index)}"`)).join(separator);
    return `select ${cells.join(', ')} from (select ${each((name, alias) => `${name} as ${alias}`)} from ${sorted}) "strandline keys"
      straight_join ${quoteTable(table)} on ${each((name, alias) => `${name} <=> ${alias}`, ' and ')} order by ${each((_, alias) => alias)}`;
  }

  /** The rows after `read` that pass the filter and meet the condition. */
  #where(read: OrderValues | null, condition: string | null = null): string {
    const unread = read === null ? null : this.sort.compared(read, '>');
    const terms = [snapshotFilter(this.#request.outbox), condition, unread].filter((term) => term !== null);
    return terms.length === 0 ? '' : ` where ${terms.join(' and ')}`;
  }
}

/**
 * The columns that order the snapshot. If they are not unique, the id is appended, and then the primary key if the id
 * has no unique index. Throws `MYSQL_SNAPSHOT_ORDER` if there is no unique order.
 */
export async function snapshotOrder(
  sql: MysqlClient,
  table: TableFacts,
  outbox: OutboxTable,
): Promise<readonly string[]> {
  const spelled = (name: string): string =>
    table.columns.find((column) => column.name.toLowerCase() === name.toLowerCase())?.name ?? name;
  const id = spelled(outbox.id);
  const { basis, columns: known, proposed } = orderOf({ table, outbox });
  // A counter is never NULL here, and any column but the primary key after it would make each page sort the table.
  const order = [...known, ...(basis === 'counter' ? [] : proposed)];
  const unique = (await readIndexes(sql, [table]))
    .flat()
    .filter((index) => index.isUnique && !index.isNullable && !index.hasPrefix);
  const isUnique = (): boolean =>
    unique.some(({ columns }) => columns.every((column) => order.includes(column)));
  if (!isUnique() && !hasIdPath(outbox)) order.push(id);
  if (!isUnique())
    order.push(...(unique.find(({ name }) => name === 'PRIMARY')?.columns ?? noUniqueOrder(table, order)));
  const result = [...new Set(order)];
  for (const name of result) orderColumn(table, name);
  return result;
}

function noUniqueOrder(table: TableFacts, order: readonly string[]): never {
  throw orderError(
    `The table ${table.label} has no primary key and no unique index within ` +
      `${order.join(', ')}, so the snapshot could skip rows that sort equally.`,
    'Make the id the primary key.',
  );
}

function orderColumn(table: TableFacts, name: string): OrderColumn {
  const column = table.columns.find((other) => other.name.toLowerCase() === name.toLowerCase());
  if (column === undefined) {
    throw new MysqlSourceError(
      'MYSQL_COLUMN_MISSING',
      `The table ${table.label} has no column ${JSON.stringify(name)} to order the snapshot by.`,
      'Correct outbox.snapshotOrder.',
    );
  }
  const codec = codecOf(column, table.charsets);
  if (codec.literal === null) {
    throw orderError(
      `The column ${column.name} of ${table.label} is of type ${column.type}, which cannot order a snapshot.`,
      'Set outbox.snapshotOrder to numeric, date or short text columns.',
    );
  }
  const isNullable = table.nullable.includes(column.name);
  return { name: column.name, sqlName: quoteName(column.name), isNullable, codec, literal: codec.literal };
}

function orderError(problem: string, remedy: string): Error {
  return new MysqlSourceError('MYSQL_SNAPSHOT_ORDER', problem, remedy);
}
