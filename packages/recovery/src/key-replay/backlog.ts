import { hash } from 'node:crypto';
import type { Bookmark, DeadLetter, IdListStore, OffsetSeed } from '@strandline/core';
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
 * The events that had committed before a point in time, and had not been handled by then.
 *
 * Suppose that an operator creates a bookmark and then deploys a faulty release. Event 5 committed before the bookmark,
 * but was parked, so the faulty release handles it. A replay of the keys that have changed since the bookmark must
 * include the key of event 5.
 *
 * Such an event either follows the saved offset, because it is unread, held or being retried, or is a dead letter.
 * The offset and the keys with dead letters are noted when a
 * bookmark is created. The note is in the SQL store, because the offset store must not hold keys.
 */
export interface Backlog {
  /** The saved offset at that point; null if it is unknown. */
  readonly offset: OffsetSeed | null;
  /** The keys that had dead letters. */
  readonly keys: readonly string[];
  /**
   * Set if no backlog was noted for the point: its time, in ISO 8601. Its events have been handled late since, as
   * `history/late-keys.ts` explains, or are in the present backlog.
   */
  readonly since: string | null;
  /** When the backlog was noted. An offset that was moved back since brings further events. */
  readonly notedAt?: string;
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

/** `backlogAt`, with the present backlog if none was noted. A crash may have kept an event in that although it was handled. */
export async function backlogFor(
  target: LogTarget,
  config: ProgressConfig,
  lists: IdListStore,
  signal: AbortSignal,
): Promise<Backlog> {
  const past = await backlogAt(target, config, lists);
  const { since } = past;
  if (since === null) return past;
  const mayBeHandled = ({ state, failure }: DeadLetter): boolean =>
    state === 'waiting' || Date.parse(failure?.lastFailedAt ?? '') >= Date.parse(since);
  const now = await presentBacklog(config, new Date().toISOString(), mayBeHandled, signal);
  return { offset: past.offset ?? now?.offset ?? null, keys: [...past.keys, ...(now?.keys ?? [])], since };
}

/** Null if the pipeline has never run, so that the tables may not exist. */
async function presentBacklog(
  config: ProgressConfig,
  at: string,
  counts: (letter: DeadLetter) => boolean,
  signal: AbortSignal,
): Promise<Omit<Backlog, 'since'> | null> {
  // Read the offset before the dead letters. The offset passes an event only once it is handled or stored as a dead
  // letter, so an event that is parked between the two reads is not missed.
  const { offset: saved, owner } = await loadProgress(config);
  if (config.deadLetters === undefined || (saved === null && owner === null)) return null;
  const keys = new Set<string>();
  for await (const page of deadLetterPages(config.deadLetters, config.name, signal, { content: false }))
    for (const letter of page) if (counts(letter)) keys.add(letter.event.key);
  const offset = saved && {
    watermark: saved.watermark,
    identity: withTakenAt(withoutRecords(saved.identity), at),
  };
  return { offset, keys: [...keys] };
}

/**
 * Notes the backlog of a new bookmark. The present backlog also serves for a bookmark in the past: an event that is
 * unsettled now was unsettled then too, or is newer.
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
  const isOpen = ({ state }: DeadLetter): boolean => state === 'waiting' || state === 'skipped';
  const now = await presentBacklog(config, createdAt, isOpen, signal);
  if (now === null) return;
  const past = await backlogAt(at, config, lists);
  const list = listOf(lists, config.name, name);
  const pages = await list.write([[...new Set([...past.keys, ...now.keys])]]);
  const since = past.since ?? (now.offset === null ? createdAt : null);
  await list.writeNote({ createdAt, offset: past.offset ?? now.offset, since, pages });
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
  return pages.length < note.pages
    ? null
    : { offset: note.offset, since: note.since, keys: pages.flat(), notedAt: note.createdAt };
}

/** A bookmark's name can be longer than a list's, and MySQL compares those without regard to case. */
function listOf(lists: IdListStore, pipeline: string, bookmark: string): ListOf<typeof BACKLOG> {
  return new PagedList(lists, pipeline, BACKLOG, hash('sha256', bookmark).slice(0, 40));
}
