import { markUndeliverable, NO_COLUMNS, pagesOf, type OutboxEvent } from '@strandline/core';
import { hasIdPath, keyFields, type OutboxTable, type RowFields } from '@strandline/source-kit';
import type pg from 'pg';
import { readLargeObjects } from '../catalog/large-objects.js';
import { PostgresSourceError } from '../config/errors.js';
import type { Lsn } from '../position/lsn.js';
import { logPosition } from '../position/position.js';
import type { ByteReader } from './byte-reader.js';
import type { PostgresEvent, TransactionContext } from './event.js';
import type { RelationColumn } from './pgoutput.js';
import { BYTEA_OID, OID_TYPE, RowMapper, type RowOrigin } from './row-mapper.js';

const NULL_CELL = 0x6e; // n

type Cells = (string | null)[];

/** The rows of streamed events that wait for their large objects. */
const deferred = new WeakMap<OutboxEvent, { mapper: LargeObjectMapper; cells: Cells; origin: RowOrigin }>();

/**
 * Maps rows whose payload or headers column holds the oid of a large object, as JPA's @Lob does. The log has only the
 * number, so the content is queried and then mapped as a bytea value.
 */
export class LargeObjectMapper {
  /** The columns that refer to large objects. */
  readonly indexes: readonly number[];
  readonly #mapper: RowMapper;

  constructor(
    outbox: OutboxTable,
    table: string,
    columns: readonly RelationColumn[],
    nullKey: 'reject' | 'unordered',
  ) {
    this.indexes = largeObjectColumns(outbox, columns);
    const asBytes = columns.map((column, index) =>
      this.indexes.includes(index) ? { ...column, typeOid: BYTEA_OID } : column,
    );
    if (
      hasIdPath(outbox) &&
      columns.some(({ name, typeOid }) => name === outbox.id && typeOid === OID_TYPE)
    ) {
      throw new PostgresSourceError(
        'PG_CONFIG',
        `The id of ${table} cannot be a path into a large object.`,
        'Map the id to a column.',
      );
    }
    this.#mapper = new RowMapper(outbox, table, asBytes, nullKey);
  }

  get fields(): RowFields {
    return this.#mapper.fields;
  }

  valuesOf(texts: OutboxEvent['columns']): Cells | null {
    return this.#mapper.valuesOf(texts);
  }

  /** Returns a placeholder, which `withLargeObjects` replaces once the transaction is visible. */
  fromTuple(tuple: ByteReader, context: TransactionContext, commitLsn: Lsn, ordinal: number): PostgresEvent {
    const cells = Array.from({ length: tuple.uint16() }, () =>
      tuple.uint8() === NULL_CELL ? null : tuple.text(tuple.uint32()),
    );
    tuple.end();
    context.hasLargeObjects = true;
    const origin = { position: logPosition(commitLsn, ordinal), context, ordinal };
    const placeholder = this.#mapper.fromValues(this.#withoutNumbers(cells), origin);
    deferred.set(placeholder, { mapper: this, cells, origin });
    return placeholder;
  }

  /** Rows of a query with the content in place of the numbers, in pages. `offset` cells precede the table's columns. */
  async *load(sql: pg.Client, rows: readonly Cells[], offset = 0): AsyncGenerator<readonly Cells[]> {
    const indexes = this.indexes.map((index) => index + offset);
    if (indexes.length === 0) yield rows;
    else
      yield* withContents(
        sql,
        rows.map((cells) => ({ cells, indexes, finish: (loaded) => loaded })),
      );
  }

  /** The event of a loaded row. It is undeliverable if one of its objects does not exist. */
  fromValues(cells: Readonly<Cells>, origin: RowOrigin): PostgresEvent {
    const missing = this.indexes.map((index) => cells[index] ?? null).find(isNumber);
    if (missing === undefined) return this.#mapper.fromValues(cells, origin);
    const event = this.#mapper.fromValues(this.#withoutNumbers(cells), origin);
    // Mapping its columns again would take the object for NULL.
    return markUndeliverable(Object.assign(event, { columns: NO_COLUMNS }), PostgresSourceError, {
      code: 'PG_LARGE_OBJECT',
      problem: `The row ${event.id} of ${event.table} at ${event.position} refers to the large object ${missing}, which does not exist.`,
      remedy: `The log does not contain large objects, so unlink them only after delivery. To restore this one, run: select lo_from_bytea(${missing}, <content>);`,
    });
  }

  #withoutNumbers(cells: Readonly<Cells>): Cells {
    return cells.map((cell, index) => (this.indexes.includes(index) && isNumber(cell) ? null : cell));
  }
}

/** The indexes of the oid columns whose content is mapped: the payload, the headers, and those that a path leads into. */
export function largeObjectColumns(outbox: OutboxTable, columns: readonly RelationColumn[]): number[] {
  const paths = [...keyFields(outbox), { column: outbox.type, ...outbox.selectors?.type }].filter(
    ({ path }) => path !== undefined,
  );
  const contents = [outbox.payload, outbox.headers, ...paths.map(({ column }) => column)];
  return columns.flatMap(({ name, typeOid }, index) =>
    contents.includes(name) && typeOid === OID_TYPE ? [index] : [],
  );
}

/** Replaces the placeholders among streamed events, page by page. */
export function withLargeObjects(
  sql: pg.Client,
  events: readonly OutboxEvent[],
): AsyncGenerator<OutboxEvent[]> {
  const rows = events.map((event): Unloaded<OutboxEvent> => {
    const row = deferred.get(event);
    if (row === undefined) return { cells: [], indexes: [], finish: () => event };
    const { cells, mapper, origin } = row;
    return { cells, indexes: mapper.indexes, finish: (loaded) => mapper.fromValues(loaded, origin) };
  });
  return withContents(sql, rows);
}

interface Unloaded<T> {
  readonly cells: Cells;
  readonly indexes: readonly number[];
  /** Gets a copy of the cells, with the contents. The number of an object that does not exist stays in its cell. */
  readonly finish: (loaded: Cells) => T;
}

async function* withContents<T>(sql: pg.Client, rows: readonly Unloaded<T>[]): AsyncGenerator<T[]> {
  const oidsOf = ({ cells, indexes }: Unloaded<T>): string[] => indexes.flatMap((at) => cells[at] ?? []);
  const lengths = await readLargeObjects(sql, rows.length > 1 ? rows.flatMap(oidsOf) : [], 'length');
  const add = (sum: number, oid: string): number => sum + Number(lengths.get(oid) ?? 0);
  for (const page of pagesOf(rows, (row) => oidsOf(row).reduce(add, 0))) {
    const contents = await readLargeObjects(sql, page.flatMap(oidsOf), 'text');
    yield page.map(({ cells, indexes, finish }) =>
      finish(cells.map((cell, at) => (indexes.includes(at) ? (contents.get(cell ?? '') ?? cell) : cell))),
    );
  }
}

function isNumber(cell: string | null): cell is string {
  return cell !== null && !cell.startsWith('\\x');
}
