import { isDeepStrictEqual } from 'node:util';
import {
  type Bookmark,
  type BookmarkStore,
  type CommitResult,
  type Offset,
  type OffsetStore,
  type ReplacedOffset,
} from 'strandline/adapter';
import { Documents } from './documents.js';

interface OffsetDocument {
  readonly pipeline: string;
  /** Null after a reset. */
  readonly offset: Offset | null;
  /** The highest epoch so far, which outlasts a reset. */
  readonly epoch: number;
  /** An operator has replaced the offset, and no process has claimed it since. */
  readonly isFenced: boolean;
  readonly replaced: ReplacedOffset | null;
}

interface Kinds {
  offset: OffsetDocument;
  bookmarks: readonly Bookmark[];
}

/** A failover of the database can lose claims, so a replacement skips the epochs that their owners may hold. */
const EPOCH_JUMP = 1_000;

/** Offsets in a Postgres table. Create it with `SCHEMA`. */
export function postgresOffsets(url: string): OffsetStore {
  const documents = new Documents<Kinds>(url);
  const update = <Result>(
    pipeline: string,
    change: (stored: OffsetDocument) => readonly [OffsetDocument | undefined, Result],
  ): Promise<Result> =>
    documents.update('offset', pipeline, (stored) =>
      change(stored ?? { pipeline, offset: null, epoch: 0, isFenced: false, replaced: null }),
    );

  return {
    name: 'postgres-offsets',
    load: async (pipeline) => (await documents.read('offset', pipeline))?.offset ?? null,
    claim: (pipeline, { identity, watermark }) =>
      update(pipeline, (stored) => {
        const epoch = stored.epoch + 1;
        const first = { watermark, completed: [], revision: 0, savedAt: new Date().toISOString() };
        const offset = { ...(stored.offset ?? first), identity, epoch };
        return [{ ...stored, offset, epoch, isFenced: false }, offset];
      }),
    commit: (pipeline, offset) =>
      update<CommitResult>(pipeline, (stored) => {
        if (stored.isFenced || offset.epoch < stored.epoch) return [undefined, 'fenced'];
        const isSameOwner = offset.epoch === stored.epoch;
        if (isSameOwner && offset.revision <= (stored.offset?.revision ?? -1)) return [undefined, 'stale'];
        return [{ ...stored, offset, epoch: offset.epoch }, isSameOwner ? 'saved' : 'restored'];
      }),
    replace: (pipeline, read, by) =>
      update<'replaced' | 'changed'>(pipeline, ({ offset: old, epoch: oldEpoch }) => {
        if (!isDeepStrictEqual(old, read)) return [undefined, 'changed'];
        const epoch = oldEpoch + EPOCH_JUMP;
        const now = new Date().toISOString();
        const offset = by && { ...by, epoch, revision: 0, savedAt: now };
        const previous = old && {
          identity: old.identity,
          watermark: old.watermark,
          completed: old.completed,
        };
        return [
          { pipeline, offset, epoch, isFenced: true, replaced: { offset: previous, replacedAt: now } },
          'replaced',
        ];
      }),
    replaced: async (pipeline) => (await documents.read('offset', pipeline))?.replaced ?? null,
    list: async () =>
      (await documents.readAll('offset')).flatMap(({ pipeline, offset }) =>
        offset ? [{ pipeline, offset }] : [],
      ),
    remove: (pipeline) => documents.remove(pipeline),
    bookmarks: bookmarksIn(documents),
    close: () => documents.close(),
  };
}

function bookmarksIn(documents: Documents<Kinds>): BookmarkStore {
  const list = async (pipeline: string): Promise<Bookmark[]> =>
    ((await documents.read('bookmarks', pipeline)) ?? []).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return {
    list,
    get: async (pipeline, name) => (await list(pipeline)).find((one) => one.name === name) ?? null,
    create: (pipeline, bookmark) =>
      documents.update('bookmarks', pipeline, (all = []) =>
        all.some(({ name }) => name === bookmark.name)
          ? [undefined, 'exists']
          : [[...all, bookmark], 'created'],
      ),
    delete: (pipeline, name) =>
      documents.update('bookmarks', pipeline, (all = []) => {
        const rest = all.filter((one) => one.name !== name);
        return [rest, rest.length < all.length];
      }),
  };
}
