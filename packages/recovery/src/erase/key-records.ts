import { withoutRecords } from '@strandline/delivery';
import { ErasedKeys } from '../history/erased-keys.js';
import type { ErasedKey } from '../ledger/records.js';
import type { EraseContext } from './context.js';
import type { Listing } from './listing.js';
import type { GivenKeys } from './rebuilds.js';

const NONE: Omit<ErasedKey, 'rebuilds'> = {
  through: null,
  at: 0,
  isRebuilt: false,
  ids: [],
  copies: [],
  lacksRows: false,
  toRebuild: [],
  sameIn: [],
  unknownIn: [],
};

/** The `RowErasure.copies` of the listed keys, now and in their earlier erasures, and whether some are unknown. */
export function copiesOf(
  { keys, rows, earlier, pruned, erasure }: Listing,
  among: Iterable<string> = keys.keys(),
): Pick<ErasedKey, 'copies' | 'lacksRows'> {
  const copies = new Set<string>();
  let lacksRows = false;
  for (const key of among) {
    const [record = NONE, ids] = [earlier.get(key), [...(keys.get(key) ?? [])]];
    const known = new Set(record.ids);
    for (const copy of [...record.copies, ...ids.flatMap((id) => erasure.copies.get(id) ?? [])])
      copies.add(copy);
    lacksRows ||= record.lacksRows || pruned.has(key) || ids.some((id) => !rows.has(id) && !known.has(id));
  }
  return { copies: [...copies], lacksRows };
}

/**
 * Notes in each pipeline which of its keys lose events, and which of those are still to be rebuilt.
 *
 * @param all the erasing pipeline comes last, because a second attempt begins with its records
 */
export async function saveKeys(
  { lists }: EraseContext,
  listing: Listing,
  all: readonly GivenKeys[],
): Promise<void> {
  const owed = new Map<string, { pipeline: string; key: string }[]>();
  const owe = (listed: string, pipeline: string, key: string): void => {
    owed.set(listed, [...(owed.get(listed) ?? []), { pipeline, key }]);
  };
  for (const { reader, keys, stale, projection } of all)
    for (const key of stale)
      for (const listed of keys.get(key) ?? []) {
        // An attempt that cannot rebuild a pipeline must not drop what an earlier one has noted for it.
        const isNoted = listing.earlier
          .get(listed)
          ?.toRebuild.some((one) => one.pipeline === reader.pipeline);
        if ((projection !== null || isNoted === true) && key !== listed) owe(listed, reader.pipeline, key);
      }
  const namesOf = (test: (given: GivenKeys) => boolean): string[] =>
    all.filter((given) => !given.reader.hasSameKeys && test(given)).map(({ reader }) => reader.pipeline);
  for (const { reader, keys, stale, unknown } of all) {
    // The reader has the notes from before this erasure. A rebuild of all keys may have ended since.
    const erasedKeys = await ErasedKeys.open(lists, reader.pipeline);
    await erasedKeys.setMayBeStale(reader.erasedKeys.mayBeStale || stale.length + unknown.size > 0);
    const [stored, isStale] = [await erasedKeys.read(keys.keys()), new Set(stale)];
    const { offset } = listing.readers.find(({ pipeline }) => pipeline === reader.pipeline) ?? {};
    for (const key of keys.keys()) {
      const ids = reader.hasSameKeys ? listing.keys.get(key) : undefined;
      await erasedKeys.write(key, {
        ...(stored.get(key) ?? NONE),
        isRebuilt: !isStale.has(key),
        ...(ids && {
          through: offset ? { watermark: offset.watermark, identity: withoutRecords(offset.identity) } : null,
          at: listing.erasure.committedBy,
          ids: [...ids].map(reader.idOf),
          ...copiesOf(listing, [key]),
          toRebuild: owed.get(key) ?? [],
          sameIn: namesOf((given) => given.keys.get(key)?.has(key) === true),
          unknownIn: namesOf((given) => given.unknown.has(key)),
        }),
      });
    }
  }
}
