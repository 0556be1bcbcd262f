import type { OffsetStore, PipelineResource } from '@strandline/core';
import { loadFormer, removeFormer, type PipelineConfig } from '@strandline/delivery';
import { listsOf, stopAwaiting } from '@strandline/recovery';

/** The pipeline's rows in the SQL store, table by table. */
export async function sqlResources(
  config: PipelineConfig,
  names: readonly string[],
): Promise<PipelineResource[]> {
  const [{ deadLetters: store }, lists] = [config, listsOf(config)];
  if (store === undefined) return [];
  const tables = await store.pipelineRows?.(names, { remove: false });
  if (tables?.length === 0) return [];
  return [
    {
      name: `dead letters, history and state in ${store.name}`,
      detail: tables?.map(({ table, rows }) => `${table}: ${counted(rows, 'row')}`).join(', '),
      shared: tables === undefined ? 'this store cannot remove the rows of one pipeline' : undefined,
      async remove() {
        if (lists !== undefined) await stopAwaiting(lists, config.name);
        await store.pipelineRows?.(names, { remove: true });
        return 'removed';
      },
    },
  ];
}

/** The offset store's records under these names; null if there are none. */
export async function offsetResource(
  offsets: OffsetStore,
  label: string,
  names: readonly string[],
): Promise<PipelineResource | null> {
  const parts = new Set<string>();
  for (const name of names) {
    const bookmarks = await offsets.bookmarks.list(name);
    const { revision, paused, held } = await loadFormer(offsets, name);
    // A store without `remove` always keeps an emptied record of the offset and of the controls.
    const erases = offsets.remove !== undefined;
    if ((await offsets.load(name)) !== null || (erases && (await offsets.replaced(name)) !== null))
      parts.add('offset');
    if (bookmarks.length > 0) parts.add(counted(bookmarks.length, 'bookmark'));
    if (paused !== null || held.length > 0 || (erases && revision > 0)) parts.add('pause and holds');
  }
  if (parts.size === 0) return null;
  return {
    name: `${label} in ${offsets.name}`,
    detail: [...parts].join(', '),
    async remove() {
      for (const name of names) await (offsets.remove?.(name) ?? empty(offsets, name));
      return 'removed';
    },
  };
}

/** For a store without `remove`. */
async function empty(offsets: OffsetStore, name: string): Promise<void> {
  for (const bookmark of await offsets.bookmarks.list(name))
    await offsets.bookmarks.delete(name, bookmark.name);
  await removeFormer(offsets, name, await loadFormer(offsets, name));
  for (let offset = await offsets.load(name); offset !== null; offset = await offsets.load(name))
    await offsets.replace(name, offset, null);
}

function counted(count: number, noun: string): string {
  return `${String(count)} ${noun}${count === 1 ? '' : 's'}`;
}
