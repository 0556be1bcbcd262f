import { StrandlineError, type OffsetStore, type StoredCheckpoint } from '@strandline/core';
import type { FormerPlace } from '../config/config.js';
import { SCOPE_FIELD } from '../support/progress.js';
import type { OffsetNames } from './offset-names.js';

/**
 * Where a pipeline's offset was kept when its checkpoint was saved. Null unless that is under another scope than this database's, as
 * after a move or in a copy. The old database may still be in use, so the result can only read.
 *
 * @param store as it was configured
 */
export async function formerPlace(
  store: OffsetStore,
  names: OffsetNames,
  pipeline: string,
  checkpoint: StoredCheckpoint,
): Promise<FormerPlace | null> {
  const scope = checkpoint.identity[SCOPE_FIELD] ?? '';
  if (scope === (await names.scope(pipeline))) return null;
  const name = await names.stored(`${pipeline}/${scope}`);
  const suffix = name.slice(pipeline.length);
  return {
    name,
    load: () => store.load(name).catch(unlessCorrupt),
    replaced: async () => (await store.replaced(name).catch(unlessCorrupt))?.offset ?? null,
    bookmarks: () => store.bookmarks.list(name),
    list: async () =>
      ((await store.list().catch(unlessCorrupt)) ?? []).flatMap(({ pipeline: stored, offset }) => {
        const bare = stored.replace(/\/.*/, '');
        return stored === bare + suffix ? [{ pipeline: bare, offset }] : [];
      }),
  };
}

/** Without another database's offset, events are only repeated. */
function unlessCorrupt(error: unknown): null {
  if (error instanceof StrandlineError && error.code === 'OFFSETS_CORRUPT') return null;
  throw error;
}
