import type { OutboxReader } from '@strandline/core';
import { listsOf } from '../history/notes.js';
import type { Timeline } from '../history/timeline.js';
import { baselineLists, idsOf, type BaselineList } from '../repair/baseline.js';

/*
 * Reads the baseline, the stored list of the rows that the table had when the history began. A replay from the
 * pipeline's first event needs it: if the table already had the rows 1 to 100, the history alone does not have every
 * event.
 */

/** False if the table was empty when the history began, or a start snapshot has recorded its rows. */
export async function mayHaveHadRows(timeline: Timeline): Promise<boolean> {
  const baseline = await baselineOf(timeline);
  if (baseline.length === 0) return true;
  for (const list of baseline) {
    if (list.scope === 'filtered-out') continue;
    if (list.takenAt === null) return true;
    for await (const ids of unrecordedIds(timeline, list)) if (ids.length > 0) return true;
  }
  return false;
}

/** The rows that `outbox.snapshotWhere` has kept from the handler. */
export async function* excludedIds(
  timeline: Timeline,
  outbox: OutboxReader,
): AsyncGenerator<readonly string[]> {
  for (const list of await baselineOf(timeline)) {
    if (list.scope !== 'filtered-out') continue;
    if (list.takenAt !== null) yield* unrecordedIds(timeline, list);
    else for await (const ids of outbox.scan('filtered-out')) yield await unrecordedAmong(timeline, ids);
  }
}

async function baselineOf({ request }: Timeline): Promise<readonly BaselineList[]> {
  const lists = listsOf(request);
  return lists === undefined ? [] : baselineLists(lists, request.name);
}

/**
 * The ids of a baseline list that the history lacks. The list was taken after the pipeline had started, so it can also
 * have rows that the log or the snapshot has delivered.
 */
async function* unrecordedIds(timeline: Timeline, { list }: BaselineList): AsyncGenerator<readonly string[]> {
  const { request } = timeline;
  const lists = listsOf(request);
  for await (const ids of lists === undefined ? [] : idsOf(lists, request.name, list))
    yield await unrecordedAmong(timeline, ids);
}

async function unrecordedAmong({ request }: Timeline, ids: readonly string[]): Promise<readonly string[]> {
  const recorded = await request.history.store.lookUp(request.name, ids);
  return ids.filter((id) => !recorded.has(id));
}
