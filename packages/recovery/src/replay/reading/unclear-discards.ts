import {
  isSameTime,
  keyChecksumOf,
  type DiscardedEvent,
  type HistoryEntry,
  type HistoryStore,
  type RecordedEntry,
  type RecordedId,
  type RememberedId,
} from '@strandline/core';
import { discardedAmong, fingerprintOf, isLogPosition, UNKNOWN_KEY } from '@strandline/delivery';
import { expiredRecordOf } from '../../history/entries.js';

/*
 * A rebuild leaves out the events that an operator has discarded, and finds them by their marks in the history. A mark
 * that version 0.4.0 wrote has only the event's id and key, so it can fit two events.
 *
 * Suppose that the history has two events with the id 2 and the key a, and one such mark. Either of two things has
 * happened:
 *
 * - The operator discarded the first event, and replaced its row with a corrected one. A rebuild must deliver the
 *   second event.
 * - The first event was handled, the ids started over, and the operator discarded the second event. A rebuild must
 *   deliver the first.
 *
 * Nothing that is stored tells these cases apart, so a rebuild refuses the key. With `allowIncomplete` it assumes the
 * first case.
 *
 * Only recorded events can cause a refusal. If the pipeline has yet to read the second event, nobody can have discarded
 * it.
 */

/** The events in one query for marks. */
const PAGE = 4_000;

/**
 * An optimization that the SQL store offers outside the `HistoryStore` port. Most pipelines have no discard mark, and
 * then need not read their entries a second time.
 */
interface DiscardCount {
  hasDiscards?(pipeline: string): Promise<boolean>;
}

type Event = Pick<HistoryEntry, 'id' | 'key' | 'position'>;

/**
 * Whether an earlier event fits the mark too. If it is unclear whether two records are of the same event, they count as
 * two events, which leads to a refusal.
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
  const { content } = fingerprintOf(event);
  const isEqual = ({ checksum }: Pick<RememberedId, 'checksum'>): boolean =>
    content !== null && checksum === content;
  if (expired.checksum !== null && mayHaveKey(expired, key))
    return !mayHaveExpired && (isInsert || !isEqual(expired));
  const [first] = entriesFitting(key, recorded);
  if (first === undefined || first === event) return false;
  // A snapshot or a repair can read the same row again, without its original transaction, so only the content can be
  // compared.
  if (!isInsert || !isLogPosition(first.position)) return !isEqual(first);
  // The commit time alone is not enough, because a binlog gives it in whole seconds.
  return first.transaction.id !== event.transaction.id || !isSameTime(first.transaction, event.transaction);
}

/** Finds the marks that fit several recorded events, and returns one of the events for each such mark. */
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
    for (const [{ event }, isCertain] of await discardedAmong(store, pipeline, later))
      if (!isCertain) found.set(JSON.stringify([event.key, event.id]), event);
  }
  for await (const page of pages) if (waiting.push(...page) >= PAGE) await judge();
  await judge();
  return [...found.values()];
}

/**
 * The entries of an id that may have this key, oldest first. An entry without a key is included, because its row may
 * have been given this key before the event was discarded.
 */
function entriesFitting(key: string, recorded: RecordedId | undefined): RecordedEntry[] {
  const entries = recorded?.entries?.filter((entry) => mayHaveKey(entry, key)) ?? [];
  return entries.sort((a, b) => a.span - b.span);
}

function mayHaveKey(record: RecordedEntry | RememberedId, key: string): boolean {
  return [null, keyChecksumOf(key)].includes(fingerprintOf(record).key);
}
