import { isSameTime, keyChecksumOf, type OutboxEvent, type RecordedEntry } from '@strandline/core';
import { differs, storedAs } from '@strandline/delivery';
import type { Timeline } from '../../history/timeline.js';
import type { Leg } from './route.js';

/**
 * Leaves out the events of a new server's log that a replay also takes from the history.
 *
 * That log can have an event at another position than the former server's. For example, an operator has moved the offset from 10 to 20,
 * and a key's events were then recorded at 25 and 35. If the new log has them at 5 and 15, the replay finds the second one in the gap,
 * and the key would see 2, 1, 2.
 */
export async function withoutShifted(
  events: readonly OutboxEvent[],
  legs: readonly Leg[],
  { request, compare }: Timeline,
): Promise<readonly OutboxEvent[]> {
  const ofHistory = legs.filter(
    ({ source, step }) => source === 'history' && step?.generation === 0 && !step.isTable,
  );
  if (ofHistory.length === 0 || events.length === 0) return events;
  const ids = events.map(({ id }) => id);
  const recorded = await request.history.store.lookUp(storedAs(request), ids, { entries: true });
  const isReplayed = ({ span, position }: RecordedEntry): boolean =>
    ofHistory.some(
      ({ step, after, through }) =>
        step?.span.id === span && compare(after, position) < 0 && compare(position, through) <= 0,
    );
  // The commit time tells the event from an equal one that has reused its id.
  const isEntryOf = (event: OutboxEvent, entry: RecordedEntry): boolean =>
    keyChecksumOf(entry.key) === keyChecksumOf(event.key) &&
    !differs(entry, event) &&
    isSameTime(entry.transaction, event.transaction);
  return events.filter(
    (event) =>
      recorded.get(event.id)?.entries?.some((entry) => isEntryOf(event, entry) && isReplayed(entry)) !== true,
  );
}
