import { crc32 } from 'node:zlib';
import {
  keyChecksumOf,
  pagesOf,
  type OutboxEvent,
  type RemainingCopy,
  type RowErasure,
  type RowKey,
} from '@strandline/core';

/*
 * A statement that deletes by id alone is unsafe once time has passed. Suppose that it names the row 7, the table is truncated, and an
 * administrator runs it the next day. It would delete somebody else's event. So it also names each row's version.
 */

/** Rows in each statement. */
const STATEMENT_ROWS = 500;
/** Hashes in each block of `SeenIds`. */
const BLOCK = 4_096;

export interface VersionedRow {
  readonly key: RowKey;
  /** Digits that differ for another row with this key. They reveal none of its values. */
  readonly version: string;
  /** The numbers of the objects that it refers to, which its deletion leaves behind. */
  readonly objects: readonly string[];
}

/** A dialect's statements on single rows of one table. */
export interface RowVersions {
  /** Reads the table once. The event is null for a row without an id. */
  scan(visit: (event: OutboxEvent | null, row: () => VersionedRow) => void): Promise<void>;
  /** It must not depend on the settings of the session. */
  deletion(rows: readonly VersionedRow[]): string;
  /** Does nothing if the user lacks the privilege. */
  run(deletion: string): Promise<void>;
  /** The names of the triggers and rules that insert rows when one is deleted, as far as the user can see them. */
  copyingTriggers(): Promise<readonly string[]>;
  /** See `RowErasure.removeCopies`. */
  removeObjects?(objects: readonly string[], lacksRows: boolean): Promise<readonly RemainingCopy[]>;
}

export interface ErasableTable {
  readonly label: string;
  readonly versions: RowVersions;
  readonly partitions: {
    /** The tables to which pruning has moved partitions, and which it has not dropped yet. */
    detached(): Promise<readonly string[]>;
  };
}

type FoundRow = VersionedRow & { readonly id: string; readonly table: ErasableTable };

/**
 * See `OutboxPruner.erasure`.
 *
 * @param now gives `committedBy`
 */
export async function findErasure(
  tables: readonly ErasableTable[],
  isWanted: (row: OutboxEvent) => boolean,
  now: () => Promise<number>,
): Promise<RowErasure> {
  const [found, seen] = [[] as FoundRow[], new SeenIds()];
  let hasRowsWithoutId = false;
  for (const table of tables)
    await table.versions.scan((event, row) => {
      if (event === null) {
        hasRowsWithoutId = true;
        return;
      }
      seen.add(event.id);
      if (isWanted(event)) found.push({ ...row(), id: event.id, table });
    });
  const deletions = (chosen: readonly string[]): (readonly [RowVersions, string])[] => {
    const wanted = new Set(chosen);
    const rows = found.filter(({ id }) => wanted.has(id));
    return [...grouped(rows, ({ table }) => table.versions)].flatMap(([versions, own]) =>
      pagesOf(own, () => 0, Infinity, STATEMENT_ROWS).map(
        (page) => [versions, versions.deletion(page)] as const,
      ),
    );
  };
  return {
    committedBy: await now(),
    hasRowsWithoutId,
    sharedId: seen.repeatedAmong(found.map(({ id }) => id)),
    copies: new Map(
      found.map(({ id, table, objects }) => [id, objects.map((object) => `${object} ${table.label}`)]),
    ),
    async remove(chosen) {
      for (const [versions, deletion] of deletions(chosen)) await versions.run(deletion);
    },
    statements: (chosen) => deletions(chosen).map(([, deletion]) => `${deletion};`),
    async removeCopies(copies, lacksRows) {
      const byTable = grouped(copies, (copy) => copy.slice(copy.indexOf(' ') + 1));
      const remaining: RemainingCopy[] = [];
      for (const table of tables) {
        const objects = (byTable.get(table.label) ?? []).map((copy) => copy.slice(0, copy.indexOf(' ')));
        remaining.push(...((await table.versions.removeObjects?.(objects, lacksRows)) ?? []));
        remaining.push(...(await unseenCopies(table)));
      }
      return remaining;
    },
  };
}

/** The places that may have rows of the table, and that no scan of it reaches. */
async function unseenCopies({ label, versions, partitions }: ErasableTable): Promise<RemainingCopy[]> {
  return [
    ...(await partitions.detached()).map((name) => ({
      problem: `The table ${name} has a partition of ${label} that pruning has detached, and may have rows of the keys.`,
      remedy: 'Let pruning drop it.',
      statements: [],
    })),
    ...(await versions.copyingTriggers()).map((name) => ({
      problem: `When a row of ${label} is deleted, ${name} inserts rows, which may be copies.`,
      remedy:
        'Delete any such copies yourself. While it is enabled, no erasure can confirm that none remains.',
      statements: [],
    })),
  ];
}

function grouped<Item, Group>(items: readonly Item[], groupOf: (item: Item) => Group): Map<Group, Item[]> {
  const groups = new Map<Group, Item[]>();
  for (const item of items)
    if (groups.get(groupOf(item))?.push(item) === undefined) groups.set(groupOf(item), [item]);
  return groups;
}

/** Which ids are wanted is known only at the end of the scan, so this keeps a hash of 53 bits of every id. */
class SeenIds {
  readonly #blocks: number[][] = [];

  add(id: string): void {
    const last = this.#blocks.at(-1);
    if (last !== undefined && last.length < BLOCK) last.push(hashOf(id));
    else this.#blocks.push([hashOf(id)]);
  }

  /** One of these ids that was added twice; null if there is none. */
  repeatedAmong(ids: readonly string[]): string | null {
    const [wanted, met] = [new Map(ids.map((id) => [hashOf(id), id])), new Set<number>()];
    for (const block of this.#blocks)
      for (const hash of block) {
        if (met.has(hash)) return wanted.get(hash) ?? null;
        if (wanted.has(hash)) met.add(hash);
      }
    return null;
  }
}

function hashOf(id: string): number {
  return crc32(id) * 2 ** 21 + (keyChecksumOf(id) >>> 11);
}
