import { invariant, type OldPartition, type Removal, type RowKey } from '@strandline/core';
import { removalOf } from './row-deletion.js';
import type { PrunableRows, PrunableTable, ScannedRow } from './sql-pruner.js';

/** One table of a pruner. */
export interface PrunedTable extends PrunableTable {
  /** `schema.table`. */
  readonly label: string;
  readonly idPrefix: string | undefined;
}

/** Presents several tables as one, whose row keys and partition names begin with the name of the table. */
export function combinePruning(tables: readonly PrunedTable[]): PrunableTable {
  const [only] = tables;
  if (only !== undefined && tables.length === 1 && only.idPrefix === undefined) return only;
  const combined = new CombinedTables(tables);
  return { rows: combined, partitions: combined };
}

class CombinedTables implements PrunableRows {
  readonly hasAgeIndex: boolean;
  readonly #tables: readonly PrunedTable[];
  readonly #partitions = new Map<string, { readonly table: PrunedTable; readonly name: string }>();

  constructor(tables: readonly PrunedTable[]) {
    this.#tables = tables.toSorted((a, b) => (a.label < b.label ? -1 : 1));
    this.hasAgeIndex = tables.every(({ rows }) => rows.hasAgeIndex);
  }

  async now(): Promise<number> {
    return (await this.#tables[0]?.rows.now()) ?? 0;
  }

  byAge(cutoff: number, limit: number): Promise<ScannedRow[]> {
    return collect(this.#tables, limit, ({ rows }, left) => rows.byAge(cutoff, left));
  }

  byKey(
    cutoff: number,
    after: RowKey | null,
    limit: number,
    partition?: OldPartition,
  ): Promise<ScannedRow[]> {
    const [label = '', ...key] = after ?? [];
    const owner = partition && this.#ownerOf(partition);
    const tables = owner === undefined ? this.#tables.filter((table) => table.label >= label) : [owner.table];
    return collect(tables, limit, (table, left) =>
      table.rows.byKey(cutoff, table.label === label ? key : null, left, owner?.partition),
    );
  }

  /** Each table has its own transaction. Rows that were deleted before a `locked` are not found again. */
  async remove(cutoff: number, keys: readonly RowKey[]): Promise<Removal> {
    const labels = new Set(keys.map(([label]) => label));
    const remaining: RowKey[] = [];
    let [removed, reason] = [0, ''];
    for (const table of this.#tables.filter(({ label }) => labels.has(label))) {
      const own = keys.filter(([label]) => label === table.label).map((key) => key.slice(1));
      const result = await table.rows.remove(cutoff, own);
      if (result === 'locked') return result;
      removed += typeof result === 'number' ? result : result.removed;
      if (typeof result === 'number') continue;
      remaining.push(...result.remaining.map((key) => [table.label, ...key]));
      reason ||= result.reason;
    }
    return removalOf(removed, remaining, reason);
  }

  async survey(cutoff: number): Promise<{ old: number; oldest: string | null }> {
    const surveys = await this.#each(({ rows }) => rows.survey(cutoff));
    const old = surveys.reduce((sum, survey) => sum + survey.old, 0);
    return { old, oldest: earliest(surveys.map(({ oldest }) => oldest)) };
  }

  async oldest(): Promise<string | null> {
    return earliest(await this.#each(({ rows }) => rows.oldest()));
  }

  async list(cutoff: number): Promise<OldPartition[]> {
    const lists = await this.#each(async (table) =>
      (await table.partitions.list(cutoff)).map((partition) => {
        const name = `${partition.name} of ${table.label}`;
        this.#partitions.set(name, { table, name: partition.name });
        return { ...partition, name };
      }),
    );
    return lists.flat();
  }

  setAside(combined: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    const { table, partition } = this.#ownerOf(combined);
    return table.partitions.setAside(partition);
  }

  drop(combined: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    const { table, partition } = this.#ownerOf(combined);
    return table.partitions.drop(partition);
  }

  #ownerOf(combined: OldPartition): { table: PrunedTable; partition: OldPartition } {
    const owner = this.#partitions.get(combined.name);
    invariant(owner !== undefined, 'a partition is listed before it is used');
    return { table: owner.table, partition: { ...combined, name: owner.name } };
  }

  /** One at a time, because the tables share a connection. */
  async #each<T>(query: (table: PrunedTable) => Promise<T>): Promise<T[]> {
    const results: T[] = [];
    for (const table of this.#tables) results.push(await query(table));
    return results;
  }
}

async function collect(
  tables: readonly PrunedTable[],
  limit: number,
  read: (table: PrunedTable, limit: number) => Promise<readonly ScannedRow[]>,
): Promise<ScannedRow[]> {
  const found: ScannedRow[] = [];
  for (const table of tables) {
    if (found.length >= limit) break;
    for (const { key, id, old } of await read(table, limit - found.length))
      found.push({ key: [table.label, ...key], id: (table.idPrefix ?? '') + id, old });
  }
  return found;
}

function earliest(times: readonly (string | null)[]): string | null {
  return times.filter((time) => time !== null).sort()[0] ?? null;
}
