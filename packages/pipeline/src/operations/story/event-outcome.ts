import {
  letterInStory,
  recordedOutcome,
  storyAt,
  type DeadLetter,
  type DeadLetterReason,
  type EventStory,
  type HistoryEntry,
  type RecordedOutcomes,
  type ShortError,
  type StoryAction,
} from '@strandline/core';
import { isLogPosition } from '@strandline/delivery';

export const EVENT_STATES = [
  'pending',
  'retrying',
  'parked',
  'delivered',
  'ignored',
  'filtered',
  'skipped',
  'discarded',
  'erased',
] as const;

/** Milliseconds by which the times of two deliveries can be wrong together. */
const IMPRECISION = 4_000;

/** What has held an event up. Times are ISO 8601 UTC. */
export interface EventTrouble {
  /** The handler calls for it, including one that has succeeded. */
  readonly attempts: number;
  readonly firstFailedAt?: string;
  readonly lastFailedAt?: string;
  /** The error of the last failed call. A webhook's has the receiver's status. */
  readonly error?: ShortError;
  /** When and why it was moved to the dead-letter table. */
  readonly storedAt?: string;
  readonly reason?: DeadLetterReason;
  /** What operators have done about it, oldest first. */
  readonly actions: readonly { readonly at: string; readonly action: StoryAction['action'] }[];
}

/** What one pipeline has done with an event. */
export interface EventOutcome {
  /**
   * - `pending`: it waits for its turn, or its key is held or halted.
   * - `retrying`: it has failed, and will be tried again.
   * - `parked`: it is in the dead-letter table, and its key waits for an operator or a scheduled retry.
   * - `delivered`: the handler has succeeded, at least once if the event was read several times.
   * - `ignored`: a route has passed it over, and no delivery is recorded.
   * - `filtered`: the pipeline's `filter` has dropped it.
   * - `skipped`: it was given up, and can still be retried from the dead-letter table.
   * - `discarded`: it was given up for good.
   * - `erased`: by `erase`, whatever its state was before.
   */
  readonly state: (typeof EVENT_STATES)[number];
  /**
   * ISO 8601 UTC, right to a few seconds. It is absent if the delivery was not recorded when it happened, as just before a crash.
   * A route may then have ignored the event.
   */
  readonly deliveredAt?: string;
  readonly trouble?: EventTrouble;
  /** The state is `discarded`. */
  readonly discarded?: true;
  /** An erased event is known to have been delivered before, so the destination has had a copy. */
  readonly wasDelivered?: true;
}

export type Letter = Parameters<typeof letterInStory>[0] & Pick<DeadLetter, 'state'>;

/** All that the SQL store has about one entry. */
export interface EventFacts {
  readonly entry: HistoryEntry;
  readonly isPending: boolean;
  readonly letter: Letter | undefined;
  /** Its key's dead letters are on their way to the handler. */
  readonly isReleased: boolean;
  readonly isDiscarded: boolean;
  /** Whether it was delivered before its erasure. Undefined unless it is erased. */
  readonly erased: boolean | undefined;
  readonly recorded: RecordedOutcomes | undefined;
}

/** Unix milliseconds. A row that was read from the table has none. */
export function commitTimeOf({ position, transaction }: HistoryEntry): number | null {
  return isLogPosition(position) ? Date.parse(transaction.commitTime) : null;
}

export function outcomeOf(facts: EventFacts): EventOutcome {
  const { entry, letter, erased, recorded } = facts;
  // An interrupted erasure can leave a dead letter, which a retry would deliver.
  if (erased !== undefined && letter?.state !== 'waiting')
    return { state: 'erased', ...(erased && { wasDelivered: true }) };
  const story = storyAt(recorded?.stories ?? [], commitTimeOf(entry));
  const own = recorded?.entries.findLast(({ position }) => position === entry.position);
  const stored = (letter && letterInStory(letter)) ?? story?.letter;
  const failure = [story?.failure, stored?.failure].reduce((most, one) =>
    (one?.attempts ?? 0) > (most?.attempts ?? 0) ? one : most,
  );
  const isRetried = failure !== undefined && failure.isHalted !== true;
  const { how, at } = recordedOutcome(story, own);
  const state = unhandledState(facts, story, isRetried ? 'retrying' : 'pending') ?? how;
  // A dead letter was delivered later than its entry says.
  const hasTime = at > 0 && (letter === undefined || story?.outcome !== undefined);
  const trouble = troubleOf({ failure, letter: stored, actions: story?.actions }, state === 'delivered');
  return {
    state,
    ...(state === 'delivered' && hasTime && { deliveredAt: timeText(at) }),
    ...(state === 'discarded' && { discarded: true }),
    ...(erased === true && { wasDelivered: true }),
    ...(trouble && { trouble }),
  };
}

/**
 * Takes the events of one key, oldest first. Their times are only right to a few seconds, so an event could seem to have overtaken
 * its predecessor. It then gets that one's time. A larger step back is real: a skipped event was retried.
 */
export function inOrder<Item extends { readonly outcome: EventOutcome }>(items: readonly Item[]): Item[] {
  let before = 0;
  return items.map((item) => {
    const { outcome } = item;
    if (outcome.deliveredAt === undefined) return item;
    const time = Date.parse(outcome.deliveredAt);
    if (time >= before || before - time > IMPRECISION) before = time;
    return { ...item, outcome: { ...outcome, deliveredAt: timeText(before) } };
  });
}

/** Undefined if the handler has had the event, and has returned. */
function unhandledState(
  { entry, letter, isPending, isReleased, isDiscarded }: EventFacts,
  story: EventStory | undefined,
  waiting: 'retrying' | 'pending',
): EventOutcome['state'] | undefined {
  const isFiltered = entry.filtered === true && story?.outcome?.how !== 'delivered';
  if (isFiltered && letter?.state !== 'waiting') return 'filtered';
  if (isDiscarded || letter?.state === 'discarded') return 'discarded';
  if (letter?.state === 'skipped') return 'skipped';
  if (letter?.state === 'waiting') return isReleased ? waiting : 'parked';
  return isPending && letter === undefined ? waiting : undefined;
}

function troubleOf(
  { failure, letter, actions = [] }: Pick<EventStory, 'failure' | 'letter' | 'actions'>,
  isDelivered: boolean,
): EventTrouble | undefined {
  if (failure === undefined && letter === undefined && actions.length === 0) return undefined;
  return {
    attempts: (failure?.attempts ?? 0) + Number(isDelivered),
    ...(failure && {
      firstFailedAt: timeText(failure.firstAt),
      lastFailedAt: timeText(failure.lastAt),
      error: failure.error,
    }),
    ...(letter && { storedAt: timeText(letter.at), reason: letter.reason }),
    actions: actions.toSorted((a, b) => a.at - b.at).map(({ at, action }) => ({ at: timeText(at), action })),
  };
}

function timeText(time: number): string {
  return new Date(time).toISOString();
}
