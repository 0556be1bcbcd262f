/*
 * The ids of a history that 0.7.0 has begun or interrupted. That release kept no list of forgotten ids, could deliver events without
 * recording them, and on MySQL did not save the highest id.
 */
import { CLOCK_TOLERANCE, type OutboxEvent } from '@strandline/core';
import type { Compare } from '@strandline/delivery';
import type { HistoryNotes } from '../history/notes.js';
import { tableOfId, type SeenIds } from '../history/seen-ids.js';
import { logSpans } from '../history/spans.js';
import type { Insert } from '../ledger/records.js';
import { baselineLists, idsOf } from '../repair/baseline.js';
import { integerOf, type IntegerId } from '../support/id-runs.js';
import type { Records } from './earlier-inserts.js';
import { insertBefore, isFromTable, nameOf, timeOf } from './inserts.js';

/** A counter that starts over gives an id up to this one first, even if its first inserts are rolled back. */
const SMALL = 1_000;

/** The ids of one table in the history and the baseline. */
interface KnownIds {
  lowest: IntegerId;
  highest: IntegerId;
  /** The small ones that the baseline has. */
  readonly listed: Set<IntegerId>;
}

/** Whether the pipeline has delivered events without a history. */
export function hasUnrecordedPast({ origin, gaps }: HistoryNotes): boolean {
  return origin === undefined || gaps.values().some(({ state }) => state === 'unrecorded');
}

/**
 * Finds each table's highest id if that is unknown, and adds to `earlier` the inserts of which no record is left.
 *
 * An id without a record counts as used in two cases. Its row was in the table after a time without a history, so the baseline has it.
 * Or it is small, and at most half of every known id: after the events 5000 to 9000, the id 1 is no late commit, but comes from a
 * counter that has started over. The operator's answer then covers the ids between the two.
 */
export async function addUnrecorded(
  records: Records,
  seen: SeenIds,
  events: readonly OutboxEvent[],
  earlier: ReadonlyMap<string, Insert[]>,
): Promise<void> {
  const mayHaveForgotten = hasUnrecordedPast(records.notes) || records.notes.hasDeletedRows;
  // An event that is older than a span may be an unrecorded one that comes again.
  const since = Math.max(0, ...records.spans().map((span) => Date.parse(span.since ?? '') || 0));
  const compare: Compare = (a, b) => records.stream.compare(a, b);
  const start = logSpans(records.spans(), compare).at(-1)?.after;
  const isRecent = (event: OutboxEvent): boolean =>
    timeOf(event) > since - CLOCK_TOLERANCE && start !== undefined && compare(event.position, start) > 0;
  const unknown = events.flatMap((event) => {
    const [id, inserts] = [integerOf(event.id, event.table), earlier.get(nameOf(event))];
    return id === null || inserts?.length !== 0 || isFromTable(event) ? [] : { event, id, inserts };
  });
  for (const [table, ofTable] of Map.groupBy(unknown, ({ event }) => event.table)) {
    const small = ofTable.filter(({ event, id }) => mayHaveForgotten && id <= SMALL && isRecent(event));
    const [first] = ofTable;
    if (first === undefined || (small.length === 0 && seen.floor(table) !== Infinity)) continue;
    const { lowest, highest, listed } = await knownIds(
      records,
      first.event,
      small.length > 0 ? -Infinity : first.id,
    );
    seen.bound(table, highest > first.id ? highest : first.id);
    const limit = Number(lowest === Infinity ? seen.floor(table) : lowest) / 2;
    for (const { event, id, inserts } of small)
      if (listed.has(id) || (id <= limit && timeOf(event) > since))
        inserts.push({ ...insertBefore(timeOf(event) - 2 * CLOCK_TOLERANCE), isGone: true });
  }
}

/** @param above ends the search of a list whose first ids are all below it, so that an ordinary upgrade reads only one page */
async function knownIds(records: Records, event: OutboxEvent, above: IntegerId): Promise<KnownIds> {
  const { pipeline, history, lists, notes, stream } = records;
  const table = tableOfId(event.id, stream.identity);
  const known: KnownIds = { lowest: Infinity, highest: -Infinity, listed: new Set() };
  const search = async (pages: AsyncIterable<readonly string[]>, isBaseline: boolean): Promise<void> => {
    for await (const page of pages) {
      for (const text of page) {
        const id = tableOfId(text, stream.identity) === table ? integerOf(text, table) : null;
        if (id === null) continue;
        if (id < known.lowest) known.lowest = id;
        if (id > known.highest) known.highest = id;
        if (isBaseline && id <= SMALL) known.listed.add(id);
      }
      if (known.highest < above) return;
    }
  };
  await search(history.store.settledIds(pipeline), false);
  const baselines = hasUnrecordedPast(notes) ? await baselineLists(lists, pipeline) : [];
  for (const { list, scope, takenAt, mayHaveUnread } of baselines)
    if (scope === 'all' && takenAt !== null)
      await search(idsOf(lists, pipeline, list), mayHaveUnread !== true);
  return known;
}
