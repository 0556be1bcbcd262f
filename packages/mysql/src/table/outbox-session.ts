import {
  advise,
  rowBytes,
  strandline,
  type Boundaries,
  type OrderedRows,
  type OutboxEvent,
  type Position,
  type RowFingerprint,
  type RowReference,
  type ScannedRows,
  type TableSize,
  type TableStamp,
} from '@strandline/core';
import {
  filteredOut,
  FIRST_INSERT,
  hasIdPath,
  leaseRenewal,
  orderedRows,
  rowDates,
  sortTerm,
  tableSize,
  tableStamp,
  type KeepsRow,
  type OrderedTable,
  type OutboxSession,
} from '@strandline/source-kit';
import {
  backquoteName,
  backquoteTable,
  isPlainName,
  mayPass,
  mysqlErrorKind,
  mysqlLiteral,
  quoteName,
  quoteTable,
  type MysqlClient,
} from '@strandline/sql';
import { readAutoIncrement, readEntries, readEntry } from '../catalog/definitions.js';
import { candidatesOf, orderOf, readBoundary } from '../catalog/row-order.js';
import type { ServerFacts } from '../catalog/server.js';
import { checkUnchanged, type MappedTable } from '../catalog/table.js';
import type { MysqlConfig } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { queryRows } from '../connection/connection.js';
import { spoolIfSlow } from '../connection/lease.js';
import type { LongQueries } from '../connection/long-queries.js';
import type { TransactionContext } from '../position/event.js';
import { formatPoint } from '../position/position.js';
import { RowMapper, textOrNull, type MappedColumn } from '../protocol/row-mapper.js';
import { isSearchable } from '../protocol/values.js';
import { logEnd } from '../prune/log-end.js';
import { amongIds } from './among-ids.js';
import { fingerprintCell, fingerprintIn } from './fingerprint-cell.js';

type Cells = readonly (Buffer | null)[];
type Texts = [id: string, ...values: (string | null)[]];

interface Selected {
  readonly name: string;
  readonly codec: Pick<MappedColumn['codec'], 'select'>;
}

interface ConnectedTable extends MappedTable {
  readonly sql: MysqlClient;
  readonly queries: LongQueries;
  readonly facts: ServerFacts;
}

/** Queries of the outbox table. They take no locks and do not read the binlog. */
export class MysqlOutboxSession implements OutboxSession {
  readonly table: string;
  readonly order: string;
  readonly #connected: ConnectedTable;
  readonly #mapper: RowMapper;
  readonly #id: MappedColumn;
  readonly #orderBy: string;
  readonly #ordered: OrderedTable;

  constructor(connected: ConnectedTable, config: MysqlConfig, boundaries?: Boundaries) {
    const { table, outbox } = connected;
    this.table = table.label;
    this.#connected = connected;
    this.#mapper = new RowMapper(outbox, table.label, table.columns, config.nullKey, table.charsets);
    this.#id = this.#mapper.id;
    this.#ordered = this.#describe();
    const { basis, columns, proposed } = this.#ordered.known;
    const boundary = boundaries?.get(table.label);
    const id = hasIdPath(outbox) ? (table.indexedId?.name ?? outbox.id) : outbox.id;
    // The counter's index then gives the order.
    const isCounted = basis === 'counter' && (boundary?.upTo ?? 0n) === 0n;
    const order = isCounted ? columns : [...new Set([...columns, ...proposed, id])];
    this.order = order.join(', ');
    // No column follows the id, so it also sorts the rows that are older than the counter.
    this.#orderBy = order
      .map((name) => sortTerm(name, quoteName(name), name === id ? null : boundary))
      .join(', ');
  }

  async rows(ids: readonly string[], keeps: KeepsRow): ReturnType<OutboxSession['rows']> {
    const found = new Map<string, (reference: RowReference) => OutboxEvent>();
    // The id is the mapping's first column, and `#byId` selects it anyway.
    await this.#byId([...this.#mapper.mapped.values()].slice(1), ids, (id, cells) => {
      if (keeps(id, rowBytes(cells))) found.set(id, (reference) => this.#event(cells, reference));
    });
    return found;
  }

  async fingerprints(ids: readonly string[]): Promise<Map<string, RowFingerprint>> {
    const found = new Map<string, RowFingerprint>();
    const cell = fingerprintCell(this.#connected);
    if (cell === null) return found;
    await this.#byId([{ name: this.#id.name, codec: { select: () => cell } }], ids, (id, cells) => {
      const fingerprint = fingerprintIn(cells[1] ?? null);
      if (fingerprint !== null) found.set(id, fingerprint);
    });
    return found;
  }

  remap(events: readonly OutboxEvent[]): Promise<(OutboxEvent | null)[]> {
    return Promise.resolve(
      events.map((event) =>
        this.#mapper.fromTexts(event.columns, contextOf(event), event.transaction.ordinal),
      ),
    );
  }

  async ids(ids: readonly string[]): Promise<string[]> {
    return (await this.#texts([], ids)).map(([id]) => id);
  }

  async hasRowsWithoutId(): Promise<boolean> {
    const narrowed = hasIdPath(this.#connected.outbox)
      ? ''
      : ` where ${quoteName(this.#id.name)} is null limit 1`;
    let found = false;
    for await (const page of this.#connected.queries.pages(this.#select([this.#id]) + narrowed))
      found ||= page.some((cells) => this.#idOf(cells) === null);
    return found;
  }

  /** Only the standard outbox tells, because a `TRUNCATE` does not bring its counter back to the first value. */
  async hasFirstRow(): Promise<boolean> {
    const { sql, table } = this.#connected;
    if (table.counter === undefined) return false;
    if ((await readAutoIncrement(sql, table)) === FIRST_INSERT) return true;
    const first = `select 1 from ${quoteTable(table)} where ${quoteName(table.counter)} = ${String(FIRST_INSERT)}`;
    return (await queryRows(sql, first)).length > 0;
  }

  async orderValues(ids: readonly string[]): Promise<OrderedRows[]> {
    return [await orderedRows(this.#ordered, ids)];
  }

  async boundaries(recorded: Boundaries): Promise<Boundaries> {
    return new Map([[this.table, await readBoundary(this.#connected.sql, this.#connected, recorded)]]);
  }

  async sizes(): Promise<TableSize[]> {
    return [await tableSize(this.#ordered)];
  }

  async stamps(): Promise<TableStamp[]> {
    const { sql, table } = this.#connected;
    const [clock] = await queryRows(sql, 'select unix_timestamp(now(6)) * 1000 as clock');
    // InnoDB's id of the table would need the privilege PROCESS.
    const storage = (await readEntry(sql, table))?.created ?? '';
    return [tableStamp(this.#ordered, { identity: '', storage, now: Number(clock?.['clock']) })];
  }

  dates(ids: readonly string[]): Promise<Map<string, number>> {
    const { sql, table } = this.#connected;
    return rowDates(this.#ordered, ids, async (column) => {
      if (table.columns.find(({ name }) => name === column)?.type.startsWith('timestamp') === true) return 0;
      const query = `select timestampdiff(second, convert_tz(now(), '+00:00', @@global.time_zone), now()) as behind`;
      return Number((await queryRows(sql, query))[0]?.['behind'] ?? 0) * 1_000;
    });
  }

  snapshot(): AsyncGenerator<string[]> {
    return this.scan('insertion');
  }

  scan(rows: ScannedRows): AsyncGenerator<string[]> {
    return spoolIfSlow(this.#scan(rows), leaseRenewal(this.#connected.sql.queryTimeout));
  }

  async *#scan(rows: ScannedRows): AsyncGenerator<string[]> {
    const filter = rows === 'filtered-out' ? ` and ${filteredOut(this.#connected.outbox)}` : '';
    const order = rows === 'insertion' ? ` order by ${this.#orderBy}` : '';
    const select = `${this.#select([this.#id])} where ${quoteName(this.#id.name)} is not null${filter}${order}`;
    for await (const page of this.#connected.queries.pages(select))
      yield page.map((cells) => this.#idOf(cells)).filter((id) => id !== null);
  }

  /** Throws what reading and scanning would throw. It reads no rows. */
  async probe(): Promise<void> {
    const select = this.#select([this.#id, ...this.#mapper.mapped.values()]);
    await this.#connected.queries.bytes(`${select} order by ${this.#orderBy} limit 0`);
  }

  async logEnd(): Promise<Position> {
    const { sql, facts } = this.#connected;
    return formatPoint(facts.server, await logEnd(sql, facts));
  }

  #describe(): OrderedTable {
    const { sql, table, outbox } = this.#connected;
    const { indexedId } = table;
    return {
      table: this.table,
      outbox,
      known: orderOf(this.#connected),
      columns: candidatesOf(table),
      read: (names, ids) => this.#texts(names, ids),
      estimateRows: async () => (await readEntries(sql, [table], { rows: true }))[0]?.rows ?? 0,
      idIndex:
        indexedId !== undefined && isSearchable(indexedId.type)
          ? null
          : `alter table ${backquoteTable(table)} add index (${backquoteName(outbox.id)});`,
    };
  }

  /** The id and some columns of each row. The id's own column is not kept, because it can be the payload. */
  async #texts(names: readonly string[], ids: readonly string[]): Promise<Texts[]> {
    const codec = { select: (column: string): string => `cast(${column} as binary)` };
    const columns = names.map((name) => ({ name, codec }));
    const found: Texts[] = [];
    await this.#byId(columns, ids, (id, [, ...cells]) => {
      found.push([id, ...cells.map((cell) => cell?.toString('latin1') ?? null)]);
    });
    return found;
  }

  #select(columns: readonly Selected[]): string {
    // Uses generated aliases, because mysql2 refuses some column names, and `order by` would prefer an alias to the
    // column.
    const cells = columns.map(
      ({ name, codec }, index) => `${codec.select(quoteName(name))} as "strandline cell ${String(index)}"`,
    );
    return `select ${cells.join(', ')} from ${quoteTable(this.#connected.table)}`;
  }

  /** The server filters the ids that are strings in a JSON column. All others are compared here. */
  #wherePath(ids: readonly string[]): string {
    const { table } = this.#connected;
    const steps = (this.#connected.outbox.selectors?.id.path ?? []).map(String);
    // The servers disagree about escapes in member names, and about indexes into values that are not arrays.
    const isSimple =
      table.columns[this.#id.index]?.type === 'json' && steps.every((step) => /^[a-z_]\w*$/i.test(step));
    const value = `json_extract(${quoteName(this.#id.name)}, ${mysqlLiteral(['$', ...steps].join('.'))})`;
    const listed = `json_unquote(${value}) in (${ids.map(mysqlLiteral).join(', ')})`;
    return isSimple ? ` where not (json_type(${value}) <=> 'STRING') or ${listed}` : '';
  }

  #whereColumn(ids: readonly string[]): string {
    const type = this.#connected.table.columns[this.#id.index]?.type ?? '';
    if (!isSearchable(type)) return '';
    return ` where ${amongIds(quoteName(this.#id.name), type, ids)}`;
  }

  /** Visits the rows as they arrive. The id's cell precedes those of the columns. */
  async #byId(
    columns: readonly Selected[],
    ids: readonly string[],
    visit: (id: string, cells: Cells) => void,
  ): Promise<void> {
    const { sql, queries, table, outbox } = this.#connected;
    const where = hasIdPath(outbox) ? this.#wherePath(ids) : this.#whereColumn(ids);
    const wanted = hasIdPath(outbox) || where === '' ? new Set(ids) : null;
    for await (const page of queries.pages(this.#select([this.#id, ...columns]) + where))
      for (const cells of page) {
        const id = this.#idOf(cells);
        if (id !== null && wanted?.has(id) !== false) visit(id, cells);
      }
    // A repair or replay can outlast a schema change. The reader then reconnects, and reads the catalog again.
    await checkUnchanged(sql, table);
  }

  #idOf([bytes]: Cells): string | null {
    if (bytes === null || bytes === undefined) return null;
    return this.#mapper.fields.idOf(textOrNull(this.#id, bytes));
  }

  #event(cells: Cells, reference: RowReference): OutboxEvent {
    const row = { get: (column: number) => cells[this.#mapper.needed.indexOf(column)] };
    return this.#mapper.fromQuery(row, contextOf(reference), reference.transaction.ordinal);
  }
}

/** The event takes its times from `recorded`, so none is parsed. */
function contextOf({ position, transaction: recorded }: RowReference): TransactionContext {
  return { id: recorded.id, timestamp: NaN, recorded, position: () => position };
}

/** Explains why the server refused a query of the table. */
export function queryError(cause: Error, table: string): MysqlSourceError {
  if (mysqlErrorKind(cause) === 'privilege') {
    return new MysqlSourceError(
      'MYSQL_PRIVILEGE',
      `The user may not read the table ${table} (${cause.message}).`,
      isPlainName(table)
        ? `Run: grant select on ${table} to <user>;`
        : advise`Run ${strandline('doctor')}, and then the grants that it prints.`,
      { cause },
    );
  }
  return new MysqlSourceError(
    'MYSQL_QUERY',
    `The server refused a query of the table ${table} (${cause.message}).`,
    'Check the column names and conditions in outbox: { … }.',
    { cause, transient: mayPass(mysqlErrorKind(cause)) },
  );
}
