import {
  addTallies,
  NO_ROWS,
  type Boundaries,
  type HorizonOutbox,
  type OrderedRows,
  type OutboxEvent,
  type Position,
  type RecentPage,
  type RowReference,
  type RowTally,
  type ScannedRows,
  type TableSize,
  type TableStamp,
} from '@strandline/core';
import { withHorizon, type KeepsRow, type OutboxSession } from './sql-outbox-reader.js';

/** The queries of one table. They take and return ids as the table stores them. */
export type TableQueries = Pick<
  OutboxSession,
  | 'rows'
  | 'remap'
  | 'hasRowsWithoutId'
  | 'ids'
  | 'scan'
  | 'boundaries'
  | 'orderValues'
  | 'sizes'
  | 'stamps'
  | 'dates'
  | keyof HorizonOutbox
>;

/**
 * The tables that exist now, by the prefix of their event ids. The table of the `outbox` option has an empty prefix.
 */
type TablesByPrefix = ReadonlyMap<string, () => TableQueries>;

interface CombinedOptions extends Pick<OutboxSession, 'table' | 'hiddenTables' | 'logEnd'> {
  tables(): Promise<TablesByPrefix>;
  /** Runs the scan in a transaction, in which all queries see the same commits. */
  inSnapshot(scan: AsyncIterable<readonly string[]>): AsyncIterable<readonly string[]>;
}

/**
 * Presents several tables as one. Every call lists them again, because tables can be created and dropped while a reader
 * is open.
 */
export class CombinedSession implements OutboxSession {
  readonly table: string;
  readonly order = 'table, then insertion';
  readonly hiddenTables: OutboxSession['hiddenTables'];
  readonly #options: CombinedOptions;

  constructor(options: CombinedOptions) {
    this.table = options.table;
    this.hiddenTables = options.hiddenTables;
    this.#options = options;
  }

  async rows(ids: readonly string[], keeps: KeepsRow): ReturnType<OutboxSession['rows']> {
    const found = new Map<string, (reference: RowReference) => OutboxEvent>();
    for await (const { prefix, queries, stored } of this.#byTable(ids))
      for (const [id, event] of await queries.rows(stored, (own, bytes) => keeps(prefix + own, bytes)))
        found.set(prefix + id, event);
    return found;
  }

  async remap(events: readonly OutboxEvent[]): Promise<(OutboxEvent | null)[]> {
    const tables = await this.#options.tables();
    const remapped: (OutboxEvent | null)[] = [];
    for (const event of events)
      remapped.push((await tables.get(prefixOf(event.id, tables))?.().remap([event]))?.[0] ?? null);
    return remapped;
  }

  async hasRowsWithoutId(): Promise<boolean> {
    for (const open of (await this.#options.tables()).values())
      if (await open().hasRowsWithoutId()) return true;
    return false;
  }

  async ids(ids: readonly string[]): Promise<string[]> {
    const found: string[] = [];
    for await (const { prefix, queries, stored } of this.#byTable(ids))
      for (const id of await queries.ids(stored)) found.push(prefix + id);
    return found;
  }

  async orderValues(ids: readonly string[]): Promise<OrderedRows[]> {
    const found: OrderedRows[] = [];
    for await (const { prefix, queries, stored } of this.#byTable(ids))
      for (const { rows, ranks, ...table } of await queries.orderValues(stored))
        found.push({
          ...table,
          rows: prefixed(prefix, rows),
          ranks: prefixed(prefix, ranks),
          isOneOfSeveral: true,
        });
    return found;
  }

  async sizes(): Promise<TableSize[]> {
    const found: TableSize[] = [];
    for (const open of (await this.#options.tables()).values()) found.push(...(await open().sizes()));
    return found;
  }

  async stamps(): Promise<TableStamp[]> {
    const found: TableStamp[] = [];
    for (const open of (await this.#options.tables()).values()) found.push(...(await open().stamps()));
    return found;
  }

  async dates(ids: readonly string[]): Promise<Map<string, number>> {
    const found = new Map<string, number>();
    for await (const { prefix, queries, stored } of this.#byTable(ids))
      for (const [id, date] of await queries.dates(stored)) found.set(prefix + id, date);
    return found;
  }

  snapshot(): AsyncIterable<readonly string[]> {
    return this.#options.inSnapshot(this.scan('insertion'));
  }

  async *scan(rows: ScannedRows): AsyncGenerator<string[]> {
    for (const [prefix, open] of await this.#options.tables())
      for await (const ids of open().scan(rows)) yield ids.map((id) => prefix + id);
  }

  /** The first one that is read, which is the oldest. */
  async horizon(): ReturnType<HorizonOutbox['horizon']> {
    let first = null;
    for (const open of (await this.#options.tables()).values()) {
      const found = (await open().horizon?.()) ?? null;
      if (found === null) return null;
      first ??= found;
    }
    return first;
  }

  async *scanSince(horizon: bigint | null): AsyncGenerator<RecentPage> {
    for (const [prefix, open] of await this.#options.tables())
      for await (const page of withHorizon(open()).scanSince(horizon))
        yield { ...page, ids: page.ids.map((id) => prefix + id) };
  }

  async tally(ids: readonly string[], horizon: bigint | null): Promise<RowTally> {
    let tally = NO_ROWS;
    for await (const { queries, stored } of this.#byTable(ids))
      tally = addTallies(tally, await withHorizon(queries).tally(stored, horizon));
    return tally;
  }

  async boundaries(recorded: Boundaries): Promise<Boundaries> {
    const found = [];
    for (const open of (await this.#options.tables()).values())
      found.push(...(await open().boundaries(recorded)));
    return new Map(found);
  }

  logEnd(): Promise<Position> {
    return this.#options.logEnd();
  }

  async *#byTable(
    ids: readonly string[],
  ): AsyncGenerator<{ prefix: string; queries: TableQueries; stored: readonly string[] }> {
    const tables = await this.#options.tables();
    const groups = new Map<string, string[]>();
    for (const id of ids) {
      const prefix = prefixOf(id, tables);
      const group = groups.get(prefix) ?? [];
      groups.set(prefix, group);
      group.push(id.slice(prefix.length));
    }
    for (const [prefix, stored] of groups) {
      const open = tables.get(prefix);
      if (open !== undefined) yield { prefix, queries: open(), stored };
    }
  }
}

function prefixed<Value>(prefix: string, byId: ReadonlyMap<string, Value>): Map<string, Value> {
  return new Map([...byId].map(([id, value]) => [prefix + id, value]));
}

/** Both the name of the table and the stored id may contain colons. */
function prefixOf(id: string, tables: TablesByPrefix): string {
  const prefixes = [...id.matchAll(/:/g)].map(({ index }) => id.slice(0, index + 1));
  return prefixes.findLast((prefix) => tables.has(prefix)) ?? '';
}
