import type {
  Boundaries,
  HistoryEntry,
  HistoryStore,
  OrderedRows,
  OrderValues,
  TableOrder,
} from '@strandline/core';
import { UNKNOWN_KEY, type CompleteOutbox } from '@strandline/delivery';

/** The keys whose last row is remembered, at about 200 bytes each: from when some are forgotten, and the most. */
const KEYS = { usual: 50_000, most: 1_000_000 };

/**
 * How many of the history's newest entries are used to check a sort column. Their rows are read even if a horizon
 * covers them, so tests of the horizon lower the number.
 */
export const ORDER_EVIDENCE = { entries: 5_000 };

/** The newest entries of the log, in commit order and without their content. */
export class RecentEntries {
  readonly #size = ORDER_EVIDENCE.entries;
  #entries: HistoryEntry[] = [];

  add(entries: readonly HistoryEntry[]): void {
    for (const entry of entries)
      this.#entries.push(entry.content === null ? entry : { ...entry, content: null });
    if (this.#entries.length > 2 * this.#size) this.#entries = this.#entries.slice(-this.#size - 1);
  }

  /** The entry just before those in `entries`. */
  get before(): HistoryEntry | undefined {
    return this.#entries.at(-this.#size - 1);
  }

  get entries(): readonly HistoryEntry[] {
    // A new generation of the log can have recorded a row again.
    const ids = new Set<string>();
    return this.#entries.slice(-this.#size).filter(({ id }) => !ids.has(id) && ids.add(id));
  }
}

export const NAME_THE_ORDER = 'If other columns give their order, name them in outbox.snapshotOrder.';

/** `upTo` is the boundary of the counter. */
type Table = TableOrder & Pick<OrderedRows, 'isOneOfSeveral'> & { readonly upTo: bigint };

interface Row {
  readonly id: string;
  /** A row without one is unordered, or is not delivered. */
  readonly key: string | null;
}

/** The history contradicts the first column of a table's order. */
export interface Refutation extends Pick<TableOrder, 'table' | 'counter'> {
  readonly column: string;
  readonly problem: string;
}

interface PlacedRow {
  readonly id: string;
  readonly table: Table;
  readonly values: OrderValues;
}

/**
 * Takes rows in the order in which the table has sorted them, and finds two of one key whose order is unknown. A key with one row
 * needs no order.
 *
 * The history can only refute an order. Suppose that an application takes blocks of ids from a counter, so that a key's events get
 * 1, 51, 2 and 52. If the history has the first three, or has two and row 2 is missing, the counter gives no order for any key.
 */
export class RowOrder {
  readonly #boundaries: Boundaries;
  /** By key, the last row. */
  readonly #last = new Map<string, PlacedRow>();
  #forgetsAt = KEYS.usual;
  /** By key, the last row that was recorded from the log. */
  readonly #recorded = new Map<
    string,
    { readonly id: string; readonly table: string; readonly rank: bigint }
  >();
  /** Whether a key may have two rows. */
  #hasPair = false;
  #ofPair: string | null = null;
  #ofAll: string | null = null;
  /** The tables whose counter follows `snapshotOrder`, and breaks no ties because the history contradicts it. */
  readonly #uncounted = new Set<string>();
  /** How many rows have no known order with the previous one of their key, or could not be checked. */
  unknown = 0;
  refutation: Refutation | null;

  /** @param refutation one that was found earlier, in place of `learn` */
  constructor(boundaries: Boundaries, refutation: Refutation | null = null) {
    this.refutation = refutation;
    this.#ofAll = refutation?.problem ?? null;
    this.#boundaries = boundaries;
  }

  /** A sentence with two ids and no other values. Null if the order of all rows is known. */
  get problem(): string | null {
    return this.#ofPair ?? (this.#hasPair ? this.#ofAll : null);
  }

  /** A problem that concerns every key with several rows. */
  get commonProblem(): string | null {
    return this.#ofAll;
  }

  /** Takes the newest entries of the log, in commit order. */
  async learn(outbox: CompleteOutbox, entries: readonly HistoryEntry[]): Promise<void> {
    const keyed = entries.filter(({ key }) => key !== UNKNOWN_KEY);
    for (const found of await outbox.orderValues(keyed.map(({ id }) => id))) {
      const { table, counter, rankedBy } = found;
      for (const { id, key } of keyed) {
        const rank = this.#rankOf(found, id);
        if (rank === undefined) continue;
        const problem = this.#contradiction(found, { id, key });
        if (problem !== null) this.refutation ??= { table, counter, column: rankedBy ?? '', problem };
        this.#recorded.set(key, { id, table, rank });
      }
      if (this.#refutesTieBreaker(found, keyed)) this.#uncounted.add(table);
    }
    this.#ofAll ??= this.refutation?.problem ?? null;
  }

  #refutesTieBreaker(table: OrderedRows, entries: readonly HistoryEntry[]): boolean {
    if (table.columns.length < 2 || table.columns.at(-1) !== table.counter) return false;
    const highest = new Map<string, bigint>();
    return entries.some(({ id, key }) => {
      const value = BigInt(table.rows.get(id)?.at(-1) ?? 0);
      if (value <= this.#upTo(table)) return false;
      const isLower = value < (highest.get(key) ?? value);
      highest.set(key, value);
      return isLower;
    });
  }

  /**
   * Takes the next page of a scan. Returns the problems that it has found, by key.
   *
   * @param after given if each row that this history lacks has committed after all that it has
   */
  async check(
    outbox: CompleteOutbox,
    rows: readonly Row[],
    after?: { readonly history: HistoryStore; readonly pipeline: string },
  ): Promise<ReadonlyMap<string, string>> {
    const problems = new Map<string, string>();
    for (const found of await outbox.orderValues(rows.map(({ id }) => id))) {
      const table = this.#tableOf(found);
      for (const { id, key } of rows) {
        const values = found.rows.get(id);
        const problem = values === undefined ? null : this.add(table, { id, key, values });
        if (problem !== null && key !== null) problems.set(key, problem);
      }
      const early =
        this.#ofAll === null ? rows.filter((row) => this.#contradiction(found, row) !== null) : [];
      if (after === undefined || early.length === 0) continue;
      const recorded = await after.history.lookUp(
        after.pipeline,
        early.map(({ id }) => id),
      );
      const row = early.find(({ id }) => !recorded.has(id));
      if (row !== undefined) this.#ofAll = this.#contradiction(found, row);
    }
    return problems;
  }

  /** Takes two rows of one key, of which either may sort first. */
  async checkPair(outbox: CompleteOutbox, ids: readonly [string, string]): Promise<void> {
    const [one, other] = (await outbox.orderValues(ids)).flatMap((found) =>
      [...found.rows].map(([id, values]) => ({ id, values, table: this.#tableOf(found) })),
    );
    if (one === undefined || other === undefined) return;
    this.#hasPair = true;
    this.#ofPair ??= problemOf(one, other) && problemOf(other, one);
  }

  /** Whether the first row is known to be older than the second. Null if their order is unknown. */
  precedes(tables: readonly OrderedRows[], first: string, second: string): boolean | null {
    for (const table of tables) {
      const [one, other] = [this.#rankOf(table, first), this.#rankOf(table, second)];
      if (one !== undefined && other !== undefined && one !== other) return one < other;
    }
    return null;
  }

  /** Takes the next row. Returns why its order is unknown, or null. */
  add(table: Table, { id, key, values }: Row & { readonly values: OrderValues }): string | null {
    if (key === null || key.startsWith('unordered:')) return null;
    const [previous, row] = [this.#last.get(key), { id, table, values }];
    if (this.#last.size >= this.#forgetsAt) this.#forget(row);
    if (this.#last.size < KEYS.most) this.#last.set(key, row);
    else this.#ofAll ??= `The rows have more than ${String(KEYS.most)} keys, too many to check their order.`;
    const problem = previous === undefined ? null : problemOf(previous, row);
    const isRefuted = previous !== undefined && this.refutation !== null;
    if (problem !== null || isRefuted || !this.#last.has(key)) this.unknown += 1;
    this.#hasPair ||= previous !== undefined;
    this.#ofPair ??= problem;
    return problem;
  }

  /** A row that precedes this one by a value that is not NULL also precedes all that follow, unless another table is to come. */
  #forget(row: PlacedRow): void {
    this.#hasPair = true;
    if (row.table.isOneOfSeveral !== true && this.refutation === null)
      for (const [key, last] of this.#last)
        if (!last.values.includes(null) && whyUnknown(last, row) === null) this.#last.delete(key);
    this.#forgetsAt = Math.max(KEYS.usual, 2 * this.#last.size);
  }

  #tableOf(found: OrderedRows): Table {
    const { table, counter, isOneOfSeveral = false } = found;
    const columns = this.#uncounted.has(table) ? found.columns.slice(0, -1) : found.columns;
    return { table, columns, counter, isOneOfSeveral, upTo: this.#upTo(found) };
  }

  #upTo({ table }: TableOrder): bigint {
    return this.#boundaries.get(table)?.upTo ?? 0n;
  }

  /** Undefined unless the first column of the order has a number or a time. */
  #rankOf(table: OrderedRows, id: string): bigint | undefined {
    if (table.rankedBy !== table.columns[0] || !table.rows.has(id)) return undefined;
    const rank = table.ranks.get(id);
    if (table.rankedBy !== table.counter) return rank;
    return rank !== undefined && rank > this.#upTo(table) ? rank : 0n;
  }

  /** Compares a row with the last recorded one of its key, which has committed before it. */
  #contradiction(table: OrderedRows, { id, key }: Row): string | null {
    const [earlier, rank] = [this.#recorded.get(key ?? UNKNOWN_KEY), this.#rankOf(table, id)];
    if (earlier?.table !== table.table || rank === undefined || rank >= earlier.rank) return null;
    return `Rows ${earlier.id} and ${id} of ${table.table} have the same key and committed in this order, but ${table.rankedBy ?? ''} sorts them the other way.`;
  }
}

function problemOf(first: PlacedRow, second: PlacedRow): string | null {
  const reason = whyUnknown(first, second);
  return (
    reason && `Rows ${first.id} and ${second.id} of ${second.table.table} have the same key, and ${reason}.`
  );
}

/** Why it is unknown whether the first row was inserted first, although it sorts first; null if it is known. */
function whyUnknown(first: PlacedRow, second: PlacedRow): string | null {
  const { table, columns, counter, upTo } = second.table;
  if (first.table.table !== table) return `the first is in another table, ${first.table.table}`;
  for (const [index, column] of columns.entries()) {
    const [one = null, other = null] = [first.values[index], second.values[index]];
    if (one === other && one !== null) continue;
    if (column !== counter) return one === null || other === null ? `one has NULL in ${column}` : null;
    const isCounted = other !== null && (upTo === 0n || BigInt(other) > upTo);
    return isCounted ? null : `may both be older than the counter ${column}`;
  }
  if (columns.length === 0) return 'no column gives their order';
  return columns.at(-1) === counter && second.values.at(-1) === '0'
    ? `are both older than the counter ${counter}`
    : `the same ${columns.join(', ')}`;
}
