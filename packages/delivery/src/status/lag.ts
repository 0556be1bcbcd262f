import type { StoredHead } from '../dead-letters/stored-keys.js';
import type { SessionView } from '../session/view.js';

/** The events that a session has read, and that are on their way to the handler. */
interface Lag {
  /** Those in the dead-letter table. The others are the unsettled ones. */
  readonly storedEvents: number;
  readonly oldest: Omit<StoredHead, 'group' | 'type'> | null;
}

/** An event in the table has settled, but the handler has not seen it. Those of parked and held keys are not on their way. */
export function lagOf({ executor, deadLetters }: SessionView): Lag {
  const event = executor.progress.oldest;
  let oldest: Lag['oldest'] = event && {
    key: event.key,
    id: event.id,
    position: event.position,
    commitTime: event.transaction.commitTime,
  };
  let storedEvents = 0;
  for (const [key, head, letters] of deadLetters?.releasedHeads() ?? []) {
    if (letters === 0 || executor.holds.has(key)) continue;
    storedEvents += letters;
    if (head !== null && (oldest === null || head.commitTime < oldest.commitTime)) oldest = head;
  }
  return { storedEvents, oldest };
}
