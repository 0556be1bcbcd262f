import { pagesOf, type RowErasure, type RowKey } from '@strandline/core';
import type { PrunableRows } from './sql-pruner.js';

/*
 * A statement that deletes by id alone is unsafe once time has passed. Suppose that it names the row 7, the table is truncated, and an
 * administrator runs it the next day. It would delete somebody else's event. So it also names each row's version.
 */

/** Rows in each page of the scan, and in each statement. */
const SCAN_PAGE = 10_000;
const STATEMENT_ROWS = 500;

export interface VersionedRow {
  readonly key: RowKey;
  /** Digits that differ for another row with this key. They reveal none of its values. */
  readonly version: string;
}

/** A dialect's statements on single rows of one table. */
export interface RowVersions {
  /** Leaves out the rows that are gone. */
  read(keys: readonly RowKey[]): Promise<readonly VersionedRow[]>;
  /** It must not depend on the settings of the session. */
  deletion(rows: readonly VersionedRow[]): string;
  /** Does nothing if the user lacks the privilege. */
  run(deletion: string): Promise<void>;
}

export interface ErasableTable {
  readonly idPrefix: string | undefined;
  readonly rows: Pick<PrunableRows, 'byKey'>;
  readonly versions: RowVersions;
}

type FoundRow = VersionedRow & { readonly id: string };

/**
 * See `OutboxPruner.erasure`. It scans the tables, because an id can be a path into the payload.
 *
 * @param now gives `committedBy`
 */
export async function findErasure(
  tables: readonly ErasableTable[],
  ids: readonly string[],
  now: () => Promise<number>,
): Promise<RowErasure> {
  const found = new Map<RowVersions, readonly FoundRow[]>();
  for (const table of tables)
    if (ids.some((id) => id.startsWith(table.idPrefix ?? '')))
      found.set(table.versions, await findRows(table, new Set(ids)));
  const sorted = [...found.values()].flatMap((rows) => rows.map(({ id }) => id)).sort();
  const deletions = (chosen: readonly string[]): (readonly [RowVersions, string])[] => {
    const wanted = new Set(chosen);
    return [...found].flatMap(([versions, rows]) =>
      inPages(rows.filter(({ id }) => wanted.has(id))).map(
        (page) => [versions, versions.deletion(page)] as const,
      ),
    );
  };
  return {
    committedBy: await now(),
    sharedId: sorted.find((id, index) => id === sorted[index + 1]) ?? null,
    async remove(chosen) {
      for (const [versions, deletion] of deletions(chosen)) await versions.run(deletion);
    },
    statements: (chosen) => deletions(chosen).map(([, deletion]) => `${deletion};`),
  };
}

async function findRows(
  { idPrefix = '', rows, versions }: ErasableTable,
  ids: ReadonlySet<string>,
): Promise<FoundRow[]> {
  const [keys, idOf] = [[] as RowKey[], new Map<string, string>()];
  for (let after: RowKey | null = null; ;) {
    const page = await rows.byKey(0, after, SCAN_PAGE);
    for (const { key, id } of page.filter((row) => ids.has(idPrefix + row.id))) {
      keys.push(key);
      idOf.set(JSON.stringify(key), idPrefix + id);
    }
    after = page[SCAN_PAGE - 1]?.key ?? null;
    if (after === null) break;
  }
  const found: FoundRow[] = [];
  for (const page of inPages(keys))
    for (const row of await versions.read(page)) {
      const id = idOf.get(JSON.stringify(row.key));
      if (id !== undefined) found.push({ ...row, id });
    }
  return found;
}

function inPages<T>(items: readonly T[]): readonly (readonly T[])[] {
  return pagesOf(items, () => 0, Infinity, STATEMENT_ROWS);
}
