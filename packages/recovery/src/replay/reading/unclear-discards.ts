import {
  isSameTime,
  type DiscardedEvent,
  type HistoryEntry,
  type HistoryStore,
  type RecordedEntry,
  type RecordedId,
} from '@strandline/core';
import { discardedAmong, matchByContent, matchByKey, isLogPosition, UNKNOWN_KEY } from '@strandline/delivery';
import { expiredRecordOf } from '../../history/row-matcher.js';

/*
 * A discard mark of 0.4.0 has only an id and a key. If an operator discarded event 2, and then replaced its row with a corrected one,
 * the history has two events that fit the mark. So it has if the ids started over, and the second event 2 was discarded. Nothing
 * tells these stories apart, so a rebuild refuses the key. If it may be incomplete, it takes the first event for the discarded one.
 *
 * An event that the pipeline has yet to read needs no refusal, because nobody can have discarded it.
 */

/** The events in one query for marks. */
const PAGE = 4_000;

/** A short cut of the SQL store, and no part of the port. Most pipelines have no mark, and need not read their entries twice. */
interface DiscardCount {
  hasDiscards?(pipeline: string): Promise<boolean>;
}

type Event = Pick<HistoryEntry, 'id' | 'key' | 'position'>;

/**
 * Whether an earlier event fits the mark too. Unknown counts as an earlier event, which leads to a refusal.
 *
 * @param event one of the recorded entries, or an event that has none
 * @param mayHaveExpired whether the expired record of the id can be that of the event itself
 */
export function hasPredecessor(
  { id, key }: DiscardedEvent,
  event: Omit<RecordedEntry, 'span'>,
  recorded: RecordedId | undefined,
  mayHaveExpired = false,
): boolean {
  const [expired, isInsert] = [expiredRecordOf(id, recorded), isLogPosition(event.position)];
  if (expired.checksum !== null && matchByKey(expired, key) !== 'other')
    return !mayHaveExpired && (isInsert || matchByContent(expired, event) !== 'same');
  const [first] = entriesFitting(key, recorded);
  if (first?.transaction === undefined || first === event) return false;
  // A snapshot or a repair can read a row again, in no transaction of its own.
  const byContent = matchByContent(first, event);
  if (!isInsert || !isLogPosition(first.position)) return byContent !== 'same';
  // A binlog gives commit times in whole seconds.
  return (
    byContent === 'other' ||
    first.transaction.id !== event.transaction?.id ||
    !isSameTime(first.transaction, event.transaction)
  );
}

/** One of the events for each mark that fits several recorded events. */
export async function unclearDiscards(
  store: HistoryStore & DiscardCount,
  pipeline: string,
  pages: AsyncIterable<readonly Event[]>,
): Promise<readonly Event[]> {
  if ((await store.hasDiscards?.(pipeline)) === false) return [];
  const found = new Map<string, Event>();
  const waiting: Event[] = [];
  async function judge(): Promise<void> {
    const asked = waiting
      .splice(0)
      .flatMap((event) => [event.key, UNKNOWN_KEY].map((key) => ({ id: event.id, key, event })));
    const marks = asked.length === 0 ? [] : await store.discarded(pipeline, asked);
    if (marks.length === 0) return;
    const known = await store.lookUp(
      pipeline,
      marks.map(({ id }) => id),
      { entries: true },
    );
    const later = marks.flatMap((mark) =>
      entriesFitting(mark.key, known.get(mark.id))
        .filter((entry) => hasPredecessor(mark, entry, known.get(mark.id)))
        .map((entry) => ({ ...entry, ...mark })),
    );
    for (const [{ event }, verdict] of await discardedAmong(store, pipeline, later))
      if (verdict === 'unknown') found.set(JSON.stringify([event.key, event.id]), event);
  }
  for await (const page of pages) if (waiting.push(...page) >= PAGE) await judge();
  await judge();
  return [...found.values()];
}

/** Oldest first. Unknown fits, because an event without a key may have been given this one before it was discarded. */
function entriesFitting(key: string, recorded: RecordedId | undefined): RecordedEntry[] {
  const entries = recorded?.entries?.filter((entry) => matchByKey(entry, key) !== 'other') ?? [];
  return entries.sort((a, b) => a.span - b.span);
}
