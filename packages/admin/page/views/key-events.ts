import type { KeyEventsResponse, KeyResponse } from '@strandline/admin';

type Recorded = KeyEventsResponse['events'][number];

/** One event of a key, wherever it is now. */
export interface KeyEvent extends Omit<Recorded, 'state' | 'transaction'> {
  readonly state: string;
  /** The number of its dead letter. */
  readonly letter?: string;
  /** It is in the history. One that is neither there nor a dead letter is only in the owner's memory. */
  readonly isRecorded: boolean;
}

const LETTER_STATES: Readonly<Record<string, string>> = { waiting: 'dead letter', handled: 'delivered' };

/**
 * Merges the history, the dead letters and the owner's queue, oldest first. An event can be in all three, and the later ones
 * know its state better: the history is written a few seconds late.
 */
export function eventsOf(
  recorded: readonly Recorded[],
  { letters, waiting, strand }: Pick<KeyResponse, 'letters' | 'waiting' | 'strand'>,
): KeyEvent[] {
  const known = recorded.map((one): KeyEvent => ({
    ...one,
    state: one.state === 'parked' ? 'dead letter' : one.state,
    isRecorded: true,
  }));
  const add = (event: Omit<KeyEvent, 'isRecorded'>): void => {
    // A failover gives a dead letter another position, and may give its id to a new event.
    const at = known.findIndex(
      ({ id, position, committedAt }) =>
        id === event.id &&
        (position === event.position || Date.parse(committedAt) === Date.parse(event.committedAt)),
    );
    const same = known[at];
    if (same === undefined) known.push({ ...event, isRecorded: false });
    else known[at] = { ...same, ...event, position: same.position };
  };
  for (const { id, event, state, group, parkedAt, committedAt = parkedAt } of [...(letters ?? [])].sort(
    (a, b) => (a.place ?? 0) - (b.place ?? 0),
  ))
    add({ ...event, group, committedAt, state: LETTER_STATES[state] ?? state, letter: id });
  const stored = known.length;
  for (const [index, { inFlight, ...event }] of waiting.entries())
    add({ ...event, state: inFlight ? 'running' : index === 0 && strand?.lastError ? 'failing' : 'queued' });
  // Within a transaction, a key's live events come before its dead letters.
  const others = [...known.slice(stored), ...known.slice(recorded.length, stored)].sort(
    (a, b) => timeOf(a) - timeOf(b),
  );
  const since = recorded[0] === undefined ? -Infinity : timeOf(recorded[0]);
  return [
    ...others.filter((one) => timeOf(one) < since),
    ...known.slice(0, recorded.length),
    ...others.filter((one) => timeOf(one) >= since),
  ];
}

function timeOf({ committedAt }: Pick<KeyEvent, 'committedAt'>): number {
  return Date.parse(committedAt);
}
