import type { HistoryEntry, HistoryStore, OrderedRows, RowSuccession } from '@strandline/core';
import { UNKNOWN_KEY, type CompleteOutbox } from '@strandline/delivery';

/** Keys whose last row is remembered, at about 200 bytes each. */
const MAX_KEYS = 1_000_000;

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

interface OrderContext {
  readonly outbox: CompleteOutbox;
  readonly history: HistoryStore;
  readonly pipeline: string;
  readonly isStrict?: boolean;
}

const REMEDY = 'Set outbox.snapshotOrder if another column gives the order.';

interface Row {
  readonly id: string;
  readonly values: Readonly<Record<string, bigint>>;
}

/** What the rows of one table show about its columns. */
interface Evidence {
  readonly columns: OrderedRows['columns'];
  /** By key, the last row that was recorded from the log. */
  readonly recorded: Map<string, Row>;
  /** Whether the commit order of any two rows of one key is known. */
  hasKnownPair: boolean;
  /** Whether any key has two missing rows. */
  hasMissingPair: boolean;
  /** By column, the ids of two rows of one key that the column sorts against their commit order. */
  readonly contradicted: Map<string, string>;
  /** By column, the ids of two missing rows of one key that the column sorts differently than the scan does. */
  readonly disagrees: Map<string, string>;
}

/**
 * Finds out whether a repair may deliver two missing rows of one key out of order. Only the log had their commit order, so it
 * asks whether the column that sorts them has followed commit order so far.
 *
 * An application that takes ids in blocks shows the need. With two instances, a key's events get the ids 1, 51, 2 and 52. The
 * history may hold only the first two, which are in order, but the missing row 2 committed after them.
 */
export class RowOrder {
  /** Whether some key has two of the checked rows. Otherwise no order can be wrong. */
  hasPair = false;
  readonly #context: OrderContext;
  readonly #followsHistory: boolean;
  readonly #tables = new Map<string, Evidence>();
  readonly #lastIds = new Map<string, string>();
  /** A tie between two rows, or another problem with their order that the source has found. */
  #problem: string | null = null;

  /** @param followsHistory whether every row that was never recorded is known to have committed after all recorded rows */
  constructor(context: OrderContext, followsHistory: boolean) {
    this.#context = context;
    this.#followsHistory = followsHistory;
  }

  /** Takes the newest entries of the log in commit order, with the values of their rows. */
  learn(entries: readonly HistoryEntry[], tables: readonly OrderedRows[]): void {
    for (const table of tables) {
      const evidence = this.#evidenceOf(table);
      for (const { id, key } of entries) {
        const values = table.rows.get(id);
        if (values === undefined || key === UNKNOWN_KEY) continue;
        follow(evidence, key, { id, values });
        evidence.recorded.set(key, { id, values });
      }
    }
  }

  /** Takes each page of the missing rows, in the order of the scan. */
  async check(rows: readonly { readonly id: string; readonly key: string | null }[]): Promise<void> {
    const { outbox, history, pipeline, isStrict } = this.#context;
    const successions: (RowSuccession & { readonly key: string })[] = [];
    for (const { id, key } of rows) {
      // Keys beyond the limit are not tracked, so a pair must be assumed.
      this.hasPair ||= this.#lastIds.size > MAX_KEYS || (key !== null && this.#lastIds.has(key));
      // A row without a key is unordered, or is not delivered.
      if (key === null || this.#lastIds.size > MAX_KEYS) continue;
      successions.push({ id, key, previous: this.#lastIds.get(key) ?? null });
      this.#lastIds.set(key, id);
    }
    if (successions.length === 0) return;
    this.#problem ??= await outbox.orderProblem(successions, isStrict);
    const ids = [...new Set(successions.flatMap(({ id, previous }) => [previous ?? id, id]))];
    const tables = await outbox.orderValues(ids);
    const recorded = this.#followsHistory && tables.length > 0 ? await history.lookUp(pipeline, ids) : null;
    for (const table of tables) {
      const evidence = this.#evidenceOf(table);
      for (const { id, key, previous } of successions) {
        const [values, earlier] = [table.rows.get(id), table.rows.get(previous ?? '')];
        if (values === undefined) continue;
        if (previous === null && recorded?.has(id) === false) follow(evidence, key, { id, values });
        if (previous === null || earlier === undefined) continue;
        evidence.hasMissingPair = true;
        noteInversions(evidence.disagrees, { id: previous, values: earlier }, { id, values });
      }
    }
  }

  /** The sort columns that are known not to follow commit order, in the tables that have another column to use instead. */
  get replaceable(): readonly { readonly table: string; readonly column: string }[] {
    return [...this.#tables].flatMap(([table, { columns, contradicted, hasMissingPair }]) => {
      const usable = hasMissingPair ? columns.findIndex(({ name }) => !contradicted.has(name)) : 0;
      return columns.slice(0, Math.max(0, usable)).map(({ name }) => ({ table, column: name }));
    });
  }

  /** Sentences that say why the order is unknown, and how to establish it. Null if it is known. */
  get problem(): string | null {
    if (this.#lastIds.size > MAX_KEYS)
      return `The missing rows have more than ${String(MAX_KEYS)} keys, too many to check their order.`;
    return this.#problem ?? this.columnProblem;
  }

  /** The part of `problem` that concerns a whole column, and not the rows of one key. */
  get columnProblem(): string | null {
    return [...this.#tables].map(([table, evidence]) => problemOf(table, evidence)).find(Boolean) ?? null;
  }

  /**
   * Describes two rows that the sort column and the creation time put in different orders. If the server assigns the
   * sort column, this is only worth a warning: the creation time is usually that of the transaction's start, before it
   * has locked the key.
   */
  get dispute(): string | null {
    return [...this.#tables].map(([table, evidence]) => disputeOf(table, evidence)).find(Boolean) ?? null;
  }

  #evidenceOf({ table, columns }: OrderedRows): Evidence {
    const evidence = this.#tables.get(table) ?? {
      columns,
      recorded: new Map<string, Row>(),
      hasKnownPair: false,
      hasMissingPair: false,
      contradicted: new Map<string, string>(),
      disagrees: new Map<string, string>(),
    };
    this.#tables.set(table, evidence);
    return evidence;
  }
}

/** Compares a row with the last recorded row of its key, which is known to have committed before it. */
function follow(evidence: Evidence, key: string, row: Row): void {
  const earlier = evidence.recorded.get(key);
  if (earlier === undefined) return;
  evidence.hasKnownPair = true;
  noteInversions(evidence.contradicted, earlier, row);
}

function noteInversions(found: Map<string, string>, first: Row, second: Row): void {
  for (const [column, value] of Object.entries(second.values))
    if (value < (first.values[column] ?? value) && !found.has(column))
      found.set(column, `${first.id} and ${second.id}`);
}

function problemOf(table: string, evidence: Evidence): string | null {
  const { columns, contradicted, hasKnownPair, hasMissingPair } = evidence;
  const [column, ...others] = columns;
  if (column === undefined || !hasMissingPair) return null;
  const rows = contradicted.get(column.name);
  if (rows !== undefined)
    return `Rows ${rows} of ${table} have the same key and committed in this order, but ${column.name} sorts them the other way. ${REMEDY}`;
  if (column.isPresumed) return null;
  const dispute = disputeOf(table, evidence);
  if (dispute !== null || hasKnownPair || others.some(({ name }) => !contradicted.has(name))) return dispute;
  return `The application assigns ${column.name} in ${table}, and no delivered rows show that it follows commit order. ${REMEDY}`;
}

function disputeOf(table: string, { columns, contradicted, disagrees }: Evidence): string | null {
  const [column, ...others] = columns;
  const other = others.find(({ name }) => !contradicted.has(name))?.name ?? '';
  const rows = disagrees.get(other);
  return rows === undefined
    ? null
    : `Rows ${rows} of ${table} have the same key, and ${column?.name ?? ''} and ${other} disagree about their order. ${REMEDY}`;
}
