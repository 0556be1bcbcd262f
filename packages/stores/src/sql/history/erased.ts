import type { EntryPlace, ErasureMark, HistoryEntry } from '@strandline/core';
import type { SqlSession } from '../database/dialect.js';
import { tableName, type Namespace } from '../database/table-group.js';
import type { StoredEntry } from './chunk.js';
import { IdMarks, idsOf, type MarkScope } from './id-marks.js';
import { locate, rowsAt } from './read.js';
import { oldHashOf } from './old-rows.js';
import { IDS, ORDINALS } from './schema.js';
import type { Scope } from './scope.js';

/*
 * An erased id has one row, like a discarded one, in which each of its marks takes seven numbers. The marks that belong to no pipeline
 * are stored under the pipeline 0, which no owner has, with their name before the id.
 */

const FLAG = { hasRow: 1, hasKey: 2, hasChecksum: 4, wasDelivered: 8 } as const;
const NUMBERS = 7;
const WORD = 2 ** 32;

export function isShared(name: string): boolean {
  return name.startsWith('/');
}

export function sharedScope(session: SqlSession, namespace: Namespace): MarkScope {
  return { session, namespace, ids: tableName(namespace, IDS), pipeline: 0 };
}

export async function markErased(
  scope: MarkScope,
  name: string,
  marks: readonly ErasureMark[],
): Promise<void> {
  const numbers = new Map<string, number[]>();
  for (const mark of marks) {
    const id = prefixOf(name) + mark.id;
    numbers.set(id, [...(numbers.get(id) ?? []), ...numbersOf(mark)]);
  }
  const set = new IdMarks(scope, 'erased');
  await set.remove([...numbers.keys()]);
  await set.add([...numbers.keys()], numbers);
}

export async function erasedAmong(
  scope: MarkScope,
  name: string,
  ids: readonly string[],
): Promise<ErasureMark[]> {
  const prefix = prefixOf(name);
  const found = await new IdMarks(scope, 'erased').checksums(ids.map((id) => prefix + id));
  return [...found].flatMap(([id, numbers]) =>
    Array.from({ length: numbers.length / NUMBERS }, (_, index) =>
      decodeErasureMark(id.slice(prefix.length), numbers.slice(index * NUMBERS)),
    ),
  );
}

/** Only `content` is rewritten, so the indexes and the other entries stay as they are. */
export async function removeContent(scope: Scope, entries: readonly EntryPlace[]): Promise<void> {
  const wanted = new Set(entries.map(nameOf));
  for await (const rows of rowsAt(scope, await locate(scope, 'id', idsOf(entries)), true))
    for (const row of rows) {
      const { id: segment, span } = row.segment;
      const isErased = (stored: StoredEntry): boolean => wanted.has(nameOf({ ...stored.entry(null), span }));
      if (!row.entries().some((entry) => entry.content !== null && wanted.has(nameOf({ ...entry, span }))))
        continue;
      await scope.session.run(`update ${scope.entries} set content = ? where segment = ? and ordinal = ?`, [
        row.contentWithout(isErased),
        segment,
        row.ordinal,
      ]);
    }
}

/** The index needs no change: a posting's hash follows from `keyChecksumOf`, which the new key shares with the old one. */
export async function replaceKeys(
  scope: Scope,
  entries: readonly (EntryPlace & { readonly key: string })[],
): Promise<void> {
  const keys = new Map(entries.map((entry) => [nameOf(entry), entry.key]));
  for await (const rows of rowsAt(scope, await locate(scope, 'id', idsOf(entries)), false))
    for (const row of rows) {
      const { id: segment, span } = row.segment;
      const keyOf = (entry: HistoryEntry): string => keys.get(nameOf({ ...entry, span })) ?? entry.key;
      const changed = row.entries().find((entry) => keyOf(entry) !== entry.key);
      if (changed === undefined) continue;
      const oldHash = row.ordinal < ORDINALS.chunks ? [oldHashOf(scope, keyOf(changed))] : [];
      await scope.session.run(
        `update ${scope.entries} set data = ?${oldHash.length > 0 ? ', key_hash = ?' : ''} where segment = ? and ordinal = ?`,
        [row.dataWith(keyOf), ...oldHash, segment, row.ordinal],
      );
    }
}

function nameOf({ span, position, id }: EntryPlace): string {
  return JSON.stringify([span, position, id]);
}

function prefixOf(name: string): string {
  return isShared(name) ? `${name}\n` : '';
}

function numbersOf({ keyChecksum, checksum, from, to, hasRow, wasDelivered }: ErasureMark): number[] {
  const flags =
    (hasRow ? FLAG.hasRow : 0) +
    (wasDelivered === true ? FLAG.wasDelivered : 0) +
    (keyChecksum === null ? 0 : FLAG.hasKey) +
    (checksum === null ? 0 : FLAG.hasChecksum);
  const times = [from, to].flatMap((time) => [Math.floor(time / WORD), time % WORD]);
  return [flags, keyChecksum ?? 0, checksum ?? 0, ...times];
}

function decodeErasureMark(
  id: string,
  [flags = 0, keyChecksum = 0, checksum = 0, ...times]: readonly number[],
): ErasureMark {
  const timeAt = (index: number): number => (times[index] ?? 0) * WORD + (times[index + 1] ?? 0);
  return {
    id,
    keyChecksum: (flags & FLAG.hasKey) === 0 ? null : keyChecksum,
    checksum: (flags & FLAG.hasChecksum) === 0 ? null : checksum,
    from: timeAt(0),
    to: timeAt(2),
    hasRow: (flags & FLAG.hasRow) !== 0,
    ...((flags & FLAG.wasDelivered) !== 0 && { wasDelivered: true }),
  };
}
