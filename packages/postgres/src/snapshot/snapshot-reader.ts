import {
  invariant,
  pagesOf,
  rowBytes,
  type OrderValues,
  type Position,
  type SnapshotTable,
} from '@strandline/core';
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
} from '@strandline/source-kit';
import { postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { pickRows, textRows, withoutTimeout } from '../connection/connection.js';
import { PostgresSourceError } from '../config/errors.js';
import type { PostgresEvent, TransactionContext } from '../protocol/event.js';
import { orderOf, readBoundary } from '../catalog/row-order.js';
import type { TableFacts } from '../catalog/table.js';
import { LargeObjectMapper } from '../protocol/large-objects.js';
import { toPostgresMicros } from '../position/timestamps.js';
import type { TransactionSnapshot } from '../position/transaction-snapshot.js';

/** The rows in the first fetch, and the most rows in any fetch. */
const FETCH = { first: 64, most: 1_000 };
/** Names a row, also among partitions, for as long as the snapshot's transaction lasts. */
const ADDRESS = 'concat(tableoid, ctid)';

interface SnapshotRequest extends SnapshotTableRequest {
  readonly sql: pg.Client;
  readonly table: TableFacts;
  readonly nullKey: 'reject' | 'unordered';
  /**
   * Null on the first attempt, when the session is in the exported snapshot. A later attempt uses a new snapshot, which
   * also shows rows that have committed since.
   */
  readonly resumed: {
    /** The snapshot of the first attempt. */
    readonly original: TransactionSnapshot;
    /** Ids of the rows that the stream will deliver. */
    readonly inserted: Ids;
  } | null;
}

type Cells = (string | null)[];

/** The cells of a fetched row: the order values, then xmin, then the mapper's columns, then its address until `pages` takes that off. */
interface Layout {
  readonly mapper: LargeObjectMapper;
  readonly columns: readonly string[];
}

/**
 * Reads the rows that were in the outbox before the slot's consistent point, in the configured order. The
 * session must be in a repeatable read transaction.
 */
export class SnapshotReader implements SnapshotQueries<Cells, PostgresEvent> {
  readonly sort: SnapshotSort;
  readonly #request: SnapshotRequest;
  readonly #layout: Layout;

  constructor(request: SnapshotRequest) {
    this.#request = request;
    this.#layout = layoutOf(request);
    this.sort = snapshotSort(request.table, request.outbox);
  }

  get table(): SnapshotTable {
    const { sql, table } = this.#request;
    return snapshotTable(table.name, this, (recorded) => readBoundary(sql, this.#request, recorded));
  }

  read(): AsyncGenerator<readonly PostgresEvent[]> {
    return readSnapshotTable(this.#request, this);
  }

  async *pages(): AsyncGenerator<readonly Cells[]> {
    const { sql, outbox } = this.#request;
    // The check of the order may have left its cursor open.
    await sql.query(
      `close all; declare strandline_snapshot no scroll cursor for ${this.#select()} ${this.#orderBy('')}`,
    );
    const [{ mapper }, { columns: orderColumns }] = [this.#layout, this.sort];
    const meter = new PageMeter(FETCH.first);
    // The first fetch may sort the whole table. A filter may have to skip most of the table before it has enough rows.
    for (let isSlow = true; ; isSlow = outbox.snapshotWhere !== undefined) {
      const text = `fetch ${String(meter.begin(FETCH.most))} from strandline_snapshot`;
      const dropped: { address: string; bytes: number }[] = [];
      const { rows } = await pickRows(sql, isSlow ? withoutTimeout(text) : { text }, (cells) => {
        const [address, bytes] = [cells.pop() ?? '', rowBytes(cells)];
        if (meter.fits(bytes)) return cells;
        dropped.push({ address, bytes });
        return null;
      });
      if (rows.length === 0) break;
      yield* mapper.load(sql, rows.splice(0), orderColumns.length + 1);
      for (const page of pagesOf(dropped, ({ bytes }) => bytes))
        yield* mapper.load(sql, await this.#at(page.map(({ address }) => address)), orderColumns.length + 1);
    }
    await sql.query('close strandline_snapshot');
  }

  async nearest(values: OrderValues, comparison: '>=' | '<='): Promise<Cells | undefined> {
    const select = this.#select(this.sort.compared(values, comparison));
    const orderBy = this.#orderBy(comparison === '<=' ? ' desc' : '');
    return (await this.#query(withoutTimeout(`${select} ${orderBy} limit 1`)))[0];
  }

  orderValues(cells: Cells): OrderValues {
    const { table, outbox } = this.#request;
    const values = cells.slice(0, this.sort.columns.length);
    if (!this.sort.columns.some(({ name }, index) => name === outbox.id && values[index] === null))
      return values;
    throw orderError(
      `A row of ${table.name} has NULL in ${outbox.id}, so the snapshot has no unique order.`,
      'Give the row an id, or leave it out with outbox.snapshotWhere.',
    );
  }

  event(cells: Cells, position: Position, ordinal: number): PostgresEvent | null {
    const count = this.sort.columns.length;
    const xid = Number(cells[count] ?? 0);
    const context: TransactionContext = { xid, commitMicros: toPostgresMicros(Date.now()) };
    const event = this.#layout.mapper.fromValues(cells.slice(count + 1), { position, context, ordinal });
    const { resumed } = this.#request;
    // A row version that the original snapshot did not see was inserted or updated since. The log delivers only inserts.
    const streamed = resumed !== null && !resumed.original.covers(xid) && resumed.inserted.has(event.id);
    return streamed ? null : event;
  }

  /** Reads rows again. A cursor that can go back may make the server copy the whole table. */
  async #at(addresses: readonly string[]): Promise<Cells[]> {
    const text = `${this.#projection()} from ${this.#request.table.sqlName}
      where ctid = any($1::tid[]) and ${ADDRESS} = any($2) order by array_position($2, ${ADDRESS})`;
    const tids = addresses.map((address) => address.slice(address.indexOf('(')));
    const rows = await this.#query({ text, values: [tids, addresses] });
    invariant(rows.length === addresses.length, 'a row has left the snapshot');
    return rows.map((cells) => cells.slice(0, -1));
  }

  /** Selects the unread rows that pass the filter and the given condition. */
  #select(condition?: string): string {
    const { table, outbox, after } = this.#request;
    const row = this.sort.valuesOf(after);
    const unread = row === null ? null : this.sort.compared(row, '>');
    const conditions = [snapshotFilter(outbox), unread, condition].filter((term) => typeof term === 'string');
    const where = conditions.length === 0 ? '' : ` where ${conditions.join(' and ')}`;
    return `${this.#projection()} from ${table.sqlName}${where}`;
  }

  #projection(): string {
    const [{ columns }, order] = [this.#layout, this.sort.columns.map(({ sqlName }) => sqlName)];
    return `select ${[...order, 'xmin', ...columns.map(quoteName), `${ADDRESS} as strandline_address`].join(', ')}`;
  }

  #orderBy(direction: '' | ' desc'): string {
    const nulls = direction === '' ? ' nulls first' : ' nulls last';
    const terms = this.sort.columns.map(
      ({ sqlName, isNullable }) => sqlName + direction + (isNullable ? nulls : ''),
    );
    return `order by ${terms.join(', ')}`;
  }

  #query(query: pg.QueryConfig): Promise<(string | null)[][]> {
    return textRows(this.#request.sql, query);
  }
}

/** Throws `PG_SNAPSHOT_ORDER` if a column is missing, or if the rows cannot be told apart. */
export function snapshotSort(table: TableFacts, outbox: OutboxTable): SnapshotSort {
  for (const name of outbox.snapshotOrder ?? []) refuseMissing(table, name);
  const known = orderOf({ table, outbox });
  const names = new Set([...known.columns, ...known.proposed, ...uniqueColumns(table, outbox)]);
  const columns = [...names].map((name) => {
    const { typeName = 'text', isNullable = false } =
      table.columns.find((column) => column.name === name) ?? {};
    const literal = (text: string): string => `${postgresLiteral(text)}::${typeName}`;
    return { name, sqlName: quoteName(name), isNullable, literal };
  });
  return new SnapshotSort(outbox, known, columns, orderError);
}

function orderError(problem: string, remedy: string): Error {
  return new PostgresSourceError('PG_SNAPSHOT_ORDER', problem, remedy);
}

/** JSON with an id inside is unique too, but positions would then quote it. */
function uniqueColumns(table: TableFacts, outbox: OutboxTable): readonly string[] {
  if (!hasIdPath(outbox)) return [outbox.id];
  if (table.primaryKey.length > 0) return table.primaryKey;
  throw orderError(
    `The id of ${table.name} is a JSON path and the table has no primary key, so the snapshot has no unique order.`,
    'Add a primary key, or map the id to a column.',
  );
}

function refuseMissing({ name, columns }: TableFacts, column: string): void {
  if (columns.some((known) => known.name === column)) return;
  throw orderError(
    `The table ${name} has no column ${JSON.stringify(column)} to order the snapshot ` +
      `by; its columns are ${columns.map((known) => known.name).join(', ')}.`,
    'Correct the name in outbox: { snapshotOrder: [ … ] }. Generated columns cannot be used.',
  );
}

function layoutOf({ table, outbox, nullKey }: SnapshotRequest): Layout {
  return {
    mapper: new LargeObjectMapper(outbox, table.name, table.columns, nullKey),
    columns: table.columns.map((column) => column.name),
  };
}
