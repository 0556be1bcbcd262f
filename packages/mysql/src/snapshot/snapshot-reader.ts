import { rowBytes, type Position } from '@strandline/core';
import {
  hasIdPath,
  PageMeter,
  readSnapshotTable,
  rowValues,
  snapshotFilter,
  type Ids,
  type OutboxTable,
  type SnapshotQueries,
  type SnapshotTableRequest,
} from '@strandline/source-kit';
import { quoteName, quoteTable, type MysqlClient } from '@strandline/sql';
import { readIndexes } from '../catalog/definitions.js';
import { MysqlSourceError } from '../config/errors.js';
import type { MysqlEvent, TransactionContext } from '../position/event.js';
import type { LongQueries } from '../connection/long-queries.js';
import { RowMapper } from '../protocol/row-mapper.js';
import type { TableFacts } from '../catalog/table.js';
import { codecOf, isSerial, type Codec } from '../protocol/values.js';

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
interface OrderColumn {
  readonly sqlName: string;
  readonly codec: Codec;
  readonly literal: (text: string) => string;
}

/** Reads the rows of an open snapshot in the configured order, page by page. */
export class SnapshotReader implements SnapshotQueries<Cells, MysqlEvent> {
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
  }

  read(): AsyncGenerator<readonly MysqlEvent[]> {
    return readSnapshotTable(this.#request, this);
  }

  /**
   * Reads each result to its end before it yields, because the server ends a session that leaves one unread while a handler is slow.
   * The next query repeats the rows that did not fit into the page.
   */
  async *pages(): AsyncGenerator<readonly Cells[]> {
    const { outbox, queries, after } = this.#request;
    const meter = new PageMeter(LIMIT.first);
    for (let last = rowValues(outbox, after), hasMore = true; hasMore;) {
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

  async nearest(values: readonly string[], comparison: '>=' | '<='): Promise<Cells | undefined> {
    const { outbox, queries, after } = this.#request;
    const where = this.#where(rowValues(outbox, after), this.#compared(values, comparison));
    return (await queries.bytes(this.#select(where, comparison === '<=' ? ' desc' : '', 1)))[0];
  }

  orderValues(cells: Cells): string[] {
    return this.#order.map(({ codec }, index) => {
      const bytes = cells[index];
      if (bytes !== null && bytes !== undefined) return codec.fromQuery(bytes);
      const { table, orderColumns } = this.#request;
      throw new MysqlSourceError(
        'MYSQL_SNAPSHOT_ORDER',
        `A row of ${table.label} has NULL in a column that orders the snapshot (${orderColumns.join(', ')}).`,
        'Set outbox.snapshotOrder to columns that are never NULL.',
      );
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
  #where(read: readonly string[] | null, condition: string | null = null): string {
    const unread = read === null ? null : this.#compared(read, '>');
    const terms = [snapshotFilter(this.#request.outbox), condition, unread].filter((term) => term !== null);
    return terms.length === 0 ? '' : ` where ${terms.join(' and ')}`;
  }

  /**
   * The condition for rows after or before a row. The servers use no index for (a, b) > (x, y), so the comparison is
   * expanded, and the first column is also compared alone.
   */
  #compared(row: readonly string[], comparison: '>' | '>=' | '<='): string {
    const strict = comparison === '<=' ? '<' : '>';
    const alternatives = this.#order.map((_, index) => {
      const equal = this.#order.slice(0, index).map((column, i) => this.#term(column, '=', row[i]));
      const last = index === this.#order.length - 1 ? comparison : strict;
      return [...equal, this.#term(this.#order[index], last, row[index])].join(' and ');
    });
    const first = this.#term(this.#order[0], strict === '>' ? '>=' : '<=', row[0]);
    return alternatives.length === 1
      ? (alternatives[0] ?? '')
      : `${first} and (${alternatives.map((text) => `(${text})`).join(' or ')})`;
  }

  #term(column: OrderColumn | undefined, comparison: string, value: string | undefined): string {
    return `${column?.sqlName ?? ''} ${comparison} ${column?.literal(value ?? '') ?? ''}`;
  }
}

/**
 * The columns that order the snapshot. If they are not unique, the id is appended, and then the primary key if the id
 * has no unique index. Throws `MYSQL_SNAPSHOT_ORDER` if there is no sensible default, or no unique order.
 */
export async function snapshotOrder(
  sql: MysqlClient,
  table: TableFacts,
  outbox: OutboxTable,
): Promise<readonly string[]> {
  const spelled = (name: string): string =>
    table.columns.find((column) => column.name.toLowerCase() === name.toLowerCase())?.name ?? name;
  const id = spelled(outbox.id);
  const type = table.columns.find(({ name }) => name === id)?.type ?? '';
  if (outbox.snapshotOrder === undefined && !isSerial(type)) {
    throw new MysqlSourceError(
      'MYSQL_SNAPSHOT_ORDER',
      `The id ${outbox.id} of ${table.label} is of type ${type}, which does not sort in insertion order.`,
      "Name the columns by which start: 'snapshot' orders the existing rows: outbox: { snapshotOrder: ['created_at'] }.",
    );
  }
  const order = (outbox.snapshotOrder ?? []).map(spelled);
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
  throw new MysqlSourceError(
    'MYSQL_SNAPSHOT_ORDER',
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
    throw new MysqlSourceError(
      'MYSQL_SNAPSHOT_ORDER',
      `The column ${column.name} of ${table.label} is of type ${column.type}, which cannot order a snapshot.`,
      'Set outbox.snapshotOrder to numeric, date or short text columns.',
    );
  }
  return { sqlName: quoteName(column.name), codec, literal: codec.literal };
}
