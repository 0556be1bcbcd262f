import {
  isSameCommitTime,
  withNote,
  type ErasureMark,
  type EventStory,
  type RecordedOutcomes,
  type StoryFailure,
} from '@strandline/core';
import type { Row } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { insertRows, runForList } from '../database/multi-row.js';
import { erasedAmong } from './erased.js';
import { cutoffOf } from './holds.js';
import { ID_CHUNK, ID_COLUMNS, IdMarks, KINDS, wideHash, type MarkScope } from './id-marks.js';
import { locate, rowsAt } from './read.js';
import type { Scope } from './scope.js';
import { nextSegment } from './segments.js';

/*
 * The stories of one id share a row of the table of ids, as JSON. However often an event fails, it therefore takes one row of
 * bounded size. The row is deleted when the event's entry expires, or when the event is marked as erased.
 */

interface StoryRow {
  readonly id: string;
  /** Unix milliseconds. */
  readonly writtenAt: number;
  readonly stories: readonly EventStory[];
}

/** Needs the lock on the owner's row, as every function here that writes. */
export async function addStories(scope: Scope, notes: readonly EventStory[]): Promise<void> {
  if (notes.length === 0) return;
  const ids = [...new Set(notes.map(({ id }) => id))];
  // An owner can still have a note in memory when its event is erased.
  const isErased = erasedBy(await erasedAmong(scope, '', ids));
  const stored = await rowsOfIds(scope, ids);
  const stories = new Map(stored.map((row) => [row.id, row.stories]));
  for (const note of notes)
    if (!isErased(note)) stories.set(note.id, withNote(stories.get(note.id) ?? [], note));
  const writtenAt = Date.now();
  await replace(
    scope,
    stored,
    [...stories].map(([id, ofId]) => ({ id, writtenAt, stories: ofId })),
  );
}

export function eraseStories(scope: MarkScope, erased: readonly ErasureMark[]): Promise<void> {
  return removeStories(scope, [...new Set(erased.map(({ id }) => id))], erasedBy(erased));
}

/** For the entries of an expired segment. A later event that has reused one of their ids keeps its story. */
export async function expireStories(scope: Scope, ids: readonly string[], lastCommit: string): Promise<void> {
  if ((await pageAfter(scope, null, 1)).length === 0) return;
  const last = Date.parse(lastCommit);
  await removeStories(
    scope,
    ids,
    ({ committedAt }) => isSameCommitTime(committedAt, last) || (committedAt ?? 0) < last,
  );
}

/**
 * Deletes the expired stories that no entry has taken with it, from one page of rows. A dead letter can be delivered after its entry
 * has expired, and a process of 0.7.0 expires entries without their stories. Returns where to continue.
 */
export async function sweepStories(scope: Scope, after: string | null): Promise<string | null> {
  const rows = await pageAfter(scope, after, ID_CHUNK);
  if (rows.length === 0) return null;
  const oldest = (await nextSegment(scope, undefined, 0))?.openedAt ?? Infinity;
  const cutoff = Math.min(oldest, await cutoffOf(scope));
  await replace(
    scope,
    rows.filter(({ writtenAt }) => writtenAt < cutoff),
    [],
  );
  return rows[ID_CHUNK - 1]?.id ?? null;
}

/** The ids whose stories have such an error. It reads all rows, and takes no lock. */
export async function idsQuoting(scope: Scope, isQuoted: (message: string) => boolean): Promise<string[]> {
  const found: string[] = [];
  const quotes = ({ failure, letter }: EventStory): boolean =>
    [failure, letter?.failure].some((one) => one !== undefined && isQuoted(one.error.message));
  for (let after: string | undefined; ;) {
    const rows = await pageAfter(scope, after ?? null, ID_CHUNK);
    found.push(...rows.flatMap(({ id, stories }) => (stories.some(quotes) ? id : [])));
    after = rows[ID_CHUNK - 1]?.id;
    if (after === undefined) return found;
  }
}

export async function removeMessages(scope: Scope, ids: readonly string[]): Promise<void> {
  const without = (failure: StoryFailure | undefined): StoryFailure | undefined =>
    failure && { ...failure, error: { ...failure.error, message: '(removed by erase)' } };
  const stored = await rowsOfIds(scope, ids);
  const cleaned = stored.map((row) => ({
    ...row,
    stories: row.stories.map(({ failure, letter, ...story }) => ({
      ...story,
      failure: without(failure),
      letter: letter && { ...letter, failure: without(letter.failure) },
    })),
  }));
  await replace(scope, stored, cleaned);
}

export async function outcomesOf(
  scope: Scope,
  ids: readonly string[],
): Promise<Map<string, RecordedOutcomes>> {
  const found = new Map(
    ids.map((id) => [
      id,
      { entries: [] as RecordedOutcomes['entries'][number][], stories: [] as EventStory[] },
    ]),
  );
  // The stories come first, so that none has expired unless its entry has.
  for (const { id, stories } of await rowsOfIds(scope, ids)) found.get(id)?.stories.push(...stories);
  for await (const rows of rowsAt(scope, await locate(scope, 'id', ids), 'trailer'))
    for (const row of rows) {
      const outcomes = row.outcomes();
      let index = 0;
      row.forEach((stored) => {
        const outcome = outcomes[index++] ?? { handledAt: 0, ignored: false };
        found.get(stored.id)?.entries.push({ position: stored.entry(null).position, ...outcome });
      });
    }
  return found;
}

function erasedBy(erased: readonly ErasureMark[]): (story: EventStory) => boolean {
  const byId = Map.groupBy(erased, ({ id }) => id);
  const isWithin = (time: number | null, { from, to }: ErasureMark): boolean =>
    isSameCommitTime(time, Math.min(Math.max(time ?? 0, from), to));
  return ({ id, committedAt }) => byId.get(id)?.some((mark) => isWithin(committedAt, mark)) === true;
}

async function removeStories(
  scope: MarkScope,
  ids: readonly string[],
  isRemoved: (story: EventStory) => boolean,
): Promise<void> {
  const stored = (await rowsOfIds(scope, ids)).filter(({ stories }) => stories.some(isRemoved));
  const kept = stored.map((row) => ({ ...row, stories: row.stories.filter((story) => !isRemoved(story)) }));
  await replace(scope, stored, kept);
}

async function replace(
  scope: MarkScope,
  stored: readonly StoryRow[],
  next: readonly StoryRow[],
): Promise<void> {
  await new IdMarks(scope, 'story').remove(stored.map(({ id }) => id));
  const rows = next.filter(({ stories }) => stories.length > 0);
  await insertRows(
    scope.session,
    scope.ids,
    ID_COLUMNS,
    rows.map((row) => [scope.pipeline, KINDS.story, wideHash(row.id), Buffer.from(JSON.stringify(row))]),
  );
}

async function rowsOfIds(scope: MarkScope, ids: readonly string[]): Promise<StoryRow[]> {
  const sql = (count: number): string => `${select(scope)} and id_hash in (${marks(count)})`;
  return (await runForList(scope.session, sql, ids.map(wideHash))).map(storyRowOf);
}

async function pageAfter(scope: MarkScope, after: string | null, limit: number): Promise<StoryRow[]> {
  const sql = `${select(scope)} and id_hash > ? order by id_hash limit ?`;
  const { rows } = await scope.session.run(sql, [after === null ? '-1' : wideHash(after), limit]);
  return rows.map(storyRowOf);
}

function select({ ids, pipeline }: MarkScope): string {
  return `select event_id from ${ids} where pipeline = ${String(pipeline)} and pending = ${String(KINDS.story)}`;
}

function storyRowOf(row: Row): StoryRow {
  return JSON.parse((row['event_id'] as Buffer).toString()) as StoryRow;
}
