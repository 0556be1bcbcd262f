import { erasedKeyOf } from '@strandline/delivery';
import type { ItemOf, Kind } from '../ledger/kind.js';
import { Ledger } from '../ledger/ledger.js';
import { BACKLOG, REBUILT } from '../ledger/records.js';
import type { EraseContext } from './context.js';
import type { Reader } from './readers.js';
import { isRealKey, type Traces } from './traces.js';

/**
 * Replaces the keys of the entries with digests, whichever key the pipeline gave them: it may have been taken from the
 * payload. An entry keeps its key while its row exists, because a process of 0.7.0 would take the row for another event.
 *
 * @param left the ids whose rows remain, in the form that the erasing pipeline uses
 */
export async function removeFromHistory(
  { store }: EraseContext,
  { reader, entries }: Traces,
  left: ReadonlySet<string>,
): Promise<void> {
  const digests = new Map<string, string>();
  const chosen = entries.filter(({ id, key }) => !left.has(reader.ownIdOf(id)) && isRealKey(key));
  for (const { key } of chosen) if (!digests.has(key)) digests.set(key, erasedKeyOf(key));
  await store.replaceKeys?.(
    reader.pipeline,
    chosen.map(({ span, position, id, key }) => ({ span, position, id, key: digests.get(key) ?? key })),
  );
}

/**
 * Takes the keys out of the backlogs of bookmarks, and out of the lists of rebuilt events. Only a list from before the
 * listing is changed, because a newer one can name a key for a later event, which still needs it.
 */
export async function removeFromLists(
  { lists }: EraseContext,
  { pipeline, ledger: before }: Reader,
  keys: Pick<ReadonlySet<string>, 'has'>,
): Promise<void> {
  const removeFrom = async <K extends Kind<unknown, unknown>>(
    kind: K,
    keyOf: (item: ItemOf<K>) => string,
  ): Promise<void> => {
    const isUnchanged = async (id: string): Promise<boolean> =>
      JSON.stringify((await Ledger.read(lists, pipeline)).get(kind, id)) ===
      JSON.stringify(before.get(kind, id));
    for (const id of before.ids(kind)) {
      const list = before.list(kind, id);
      let number = 0;
      for await (const page of list.pages()) {
        const kept = page.filter((item) => !keys.has(keyOf(item as ItemOf<K>)));
        if (kept.length < page.length && (await isUnchanged(id))) {
          await list.replacePage(number, kept);
          // If the list was removed just now, nothing else would find this page.
          if ((await list.readNote()) === null) await list.remove();
        }
        number += 1;
      }
    }
  };
  await removeFrom(BACKLOG, (key) => key);
  await removeFrom(REBUILT, ([key]) => key);
}
