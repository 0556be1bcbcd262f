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
const FINISHED = ['delivered', 'ignored', 'skipped', 'discarded'];
/** The most recorded events that the API lists by default. */
const LISTED_EVENTS = 100;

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
  const add = (event: Omit<KeyEvent, 'isRecorded'>): number => {
    // A failover gives a dead letter another position, and may give its id to a new event.
    const at = known.findIndex(
      ({ id, position, committedAt }) =>
        id === event.id &&
        (position === event.position || Date.parse(committedAt) === Date.parse(event.committedAt)),
    );
    const same = known[at];
    if (same === undefined) return known.push({ ...event, isRecorded: false }) - 1;
    // A handled dead letter does not say whether a function has seen it.
    const state = event.state === 'delivered' && same.state === 'ignored' ? same.state : event.state;
    known[at] = { ...same, ...event, state, position: same.position };
    return at;
  };
  const stored = [...(letters ?? [])]
    .sort((a, b) => (a.place ?? 0) - (b.place ?? 0))
    .map(({ id, event, state, group, parkedAt, committedAt = parkedAt }) => ({
      state,
      at: add({ ...event, group, committedAt, state: LETTER_STATES[state] ?? state, letter: id }),
    }));
  const live = waiting.map(({ inFlight, ...event }, index) =>
    add({ ...event, state: inFlight ? 'running' : index === 0 && strand?.lastError ? 'failing' : 'queued' }),
  );
  // Live events come before the waiting dead letters. So does a skipped one, which was the key's first event then.
  const firstWaiting = stored.findIndex(({ state }) => state === 'waiting');
  const before = stored.filter(
    ({ state }, index) => firstWaiting < 0 || index < firstWaiting || state === 'skipped',
  );
  const queue = new Set([...before.map(({ at }) => at), ...live, ...stored.map(({ at }) => at)]);
  return merged(
    known.slice(0, recorded.length),
    [...queue].flatMap((at) => known[at] ?? []),
  );
}

/**
 * The history lists a key's newest events, and the queue its oldest unfinished ones. So an event that only the queue has comes
 * before all recorded ones or after them. Times cannot decide that alone: a transaction has one for all its events, and MySQL's
 * have whole seconds.
 */
function merged(recorded: readonly KeyEvent[], queue: readonly KeyEvent[]): KeyEvent[] {
  const [oldest] = recorded;
  if (oldest === undefined) return [...queue];
  const shared = queue.findIndex(({ isRecorded }) => isRecorded);
  const isOlder = (event: KeyEvent, index: number): boolean => {
    if (index < shared || timeOf(event) < timeOf(oldest)) return true;
    if (shared >= 0 || recorded.length < LISTED_EVENTS) return false;
    // The oldest recorded event is stored and yet not in the queue, so it lies beyond the part that is listed.
    if (oldest.state === 'dead letter') return true;
    // An event that still waits cannot precede a delivered one.
    return (
      timeOf(event) === timeOf(oldest) &&
      (['pending', 'retrying'].includes(oldest.state) || FINISHED.includes(event.state))
    );
  };
  return [
    ...queue.filter((event, index) => !event.isRecorded && isOlder(event, index)),
    ...recorded,
    ...queue.filter((event, index) => !event.isRecorded && !isOlder(event, index)),
  ];
}

function timeOf({ committedAt }: Pick<KeyEvent, 'committedAt'>): number {
  return Date.parse(committedAt);
}
