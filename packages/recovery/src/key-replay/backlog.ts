import { hash } from 'node:crypto';
import type { Bookmark, IdListStore, OffsetSeed } from '@strandline/core';
import {
  deadLetterPages,
  loadProgress,
  withoutRecords,
  type PipelineConfig,
  type ProgressConfig,
} from '@strandline/delivery';
import { PagedList, type ListOf } from '../ledger/ledger.js';
import { BACKLOG } from '../ledger/records.js';
import type { LogTarget } from '../replay/request/options.js';
import { withTakenAt } from '../replay/request/targets.js';

/**
 * The events that had committed at some point, and were handled only later or not yet. A bookmark's position divides the commits,
 * but a release that is deployed there also handles these.
 *
 * Such an event either follows the saved offset, because it is unread, held or being retried, or is a dead letter. Neither leaves
 * a trace once it is handled, so both are noted when a bookmark is created. The note is in the SQL store: the offset store must not
 * hold keys, and the bookmark stays as earlier releases read it.
 */
export interface Backlog {
  /** The saved offset at that point; null if it is unknown. */
  readonly offset: OffsetSeed | null;
  /** The keys that had dead letters. */
  readonly keys: readonly string[];
  /**
   * The time of a point at which nothing was noted, ISO 8601. The entries that the history has written since then stand for its
   * backlog. They lack an event that a later one had overtaken by then, because its entry is written with the later one's.
   */
  readonly since: string | null;
}

const NONE: Backlog = { offset: null, keys: [], since: null };

/** What is known about the backlog at a point. A time must be an instant. A bare position has no time, and so no backlog. */
export async function backlogAt(
  target: LogTarget | 'earliest' | 'now',
  { name, offsets }: Pick<PipelineConfig, 'name' | 'offsets'>,
  lists: IdListStore,
): Promise<Backlog> {
  if (typeof target === 'string' || 'position' in target) return NONE;
  if ('time' in target) return { ...NONE, since: target.time };
  const bookmark = await offsets.bookmarks.get(name, target.bookmark);
  if (bookmark === null) return NONE;
  return (await load(lists, name, bookmark)) ?? { ...NONE, since: bookmark.createdAt };
}

/**
 * Notes the backlog of a new bookmark. If that lies in the past, whatever is unsettled now was unsettled then too, or is newer.
 *
 * @param at where the bookmark was placed, as for `backlogAt`
 */
export async function saveBacklog(
  config: ProgressConfig,
  lists: IdListStore,
  { name, createdAt }: Bookmark,
  at: LogTarget | 'earliest' | 'now',
  signal: AbortSignal,
): Promise<void> {
  // The offset comes first: it passes an event only once that is handled, or is among the dead letters that are read next.
  const { offset: saved, owner } = await loadProgress(config);
  // The pipeline has never run, so the tables may not exist.
  if (config.deadLetters === undefined || (saved === null && owner === null)) return;
  const past = await backlogAt(at, config, lists);
  const keys = new Set(past.keys);
  for await (const page of deadLetterPages(config.deadLetters, config.name, signal))
    for (const { state, event } of page) if (state === 'waiting' || state === 'skipped') keys.add(event.key);
  const list = listOf(lists, config.name, name);
  const pages = await list.write([[...keys]]);
  const offset = saved && {
    watermark: saved.watermark,
    identity: withTakenAt(withoutRecords(saved.identity), createdAt),
  };
  const since = past.since ?? (saved === null ? createdAt : null);
  await list.writeNote({ createdAt, offset: past.offset ?? offset, since, pages });
}

export function removeBacklog(lists: IdListStore, pipeline: string, bookmark: string): Promise<void> {
  return listOf(lists, pipeline, bookmark).remove();
}

async function load(lists: IdListStore, pipeline: string, bookmark: Bookmark): Promise<Backlog | null> {
  const list = listOf(lists, pipeline, bookmark.name);
  const note = await list.readNote();
  if (note?.createdAt !== bookmark.createdAt) return null;
  const pages: (readonly string[])[] = [];
  for await (const page of list.pages(note.pages)) pages.push(page);
  return pages.length < note.pages ? null : { offset: note.offset, since: note.since, keys: pages.flat() };
}

/** A bookmark's name can be longer than a list's, and MySQL compares those without regard to case. */
function listOf(lists: IdListStore, pipeline: string, bookmark: string): ListOf<typeof BACKLOG> {
  return new PagedList(lists, pipeline, BACKLOG, hash('sha256', bookmark).slice(0, 40));
}
