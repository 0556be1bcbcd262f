import type { Bookmark, BookmarkStore, Offset, OffsetStore, ReplacedOffset } from '@strandline/core';
import { definePipeline } from '../../src/api/define-pipeline.js';
import type { Pipeline } from '../../src/api/pipeline.js';
import { event, FakeStore, recordingLog } from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';

/** An offset store that supports `replace`, and remembers the replaced offset. */
class ReplaceableStore extends FakeStore {
  wasReplaced: ReplacedOffset | null = null;
  /** Runs before an offset is replaced, to simulate a concurrent change. */
  before: () => void = () => undefined;
  readonly savedBookmarks = new Map<string, Bookmark>();

  override replace: OffsetStore['replace'] = (_, read, by) => {
    this.before();
    if (this.saved !== read) return Promise.resolve('changed');
    this.wasReplaced = { offset: read, replacedAt: '2026-01-01T00:00:00.000Z' };
    this.saved = by && {
      ...by,
      epoch: (read?.epoch ?? 0) + 1,
      revision: 0,
      savedAt: '2026-01-01T00:00:01.000Z',
    };
    return Promise.resolve('replaced');
  };

  override replaced(): Promise<ReplacedOffset | null> {
    return Promise.resolve(this.wasReplaced);
  }
}

function bookmarkStore(savedBookmarks: Map<string, Bookmark>): BookmarkStore {
  return {
    list: () => Promise.resolve([...savedBookmarks.values()]),
    get: (pipeline, name) => Promise.resolve(pipeline === 'shop' ? (savedBookmarks.get(name) ?? null) : null),
    create: (pipeline, bookmark) => {
      if (pipeline !== 'shop' || savedBookmarks.has(bookmark.name)) return Promise.resolve('exists');
      savedBookmarks.set(bookmark.name, bookmark);
      return Promise.resolve('created');
    },
    delete: (pipeline, name) => Promise.resolve(pipeline === 'shop' && savedBookmarks.delete(name)),
  };
}

interface OffsetHarness {
  readonly pipeline: Pipeline;
  readonly source: ScriptedLog;
  readonly store: ReplaceableStore;
}

/** A stopped pipeline whose log runs from p10 to p100, at ten bytes a position. Every time in 2026 resolves to p40. */
export function offsetHarness(saved: Offset | null): OffsetHarness {
  const transaction = { id: '41', ordinal: 1, commitTime: '2027-01-01T00:00:00.000000Z' };
  const source = new ScriptedLog([{ ...event('a', 41), transaction }]);
  source.earliest = 10;
  source.idleUntil = 100;
  const store = Object.assign(new ReplaceableStore(), { saved });
  Object.assign(store, { bookmarks: bookmarkStore(store.savedBookmarks) });
  const pipeline = definePipeline({
    name: 'shop',
    source,
    offsets: store,
    log: recordingLog().log,
    handle: () => undefined,
  });
  return { pipeline, source, store };
}
