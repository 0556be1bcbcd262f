import type { ShortError } from '../../errors/short-error.js';
import type { DeadLetterReason } from './letter-reason.js';

/*
 * The history's entry of an event says in which second it was handled, and whether a route ignored it. That is all there is to say
 * about most events. One that has failed, has waited in the dead-letter table or has ended long after its entry was written also
 * gets a _story_.
 *
 * A story grows by notes, which have the same form as the story. Suppose that event 7 fails twice, is parked, and is delivered after
 * an operator's retry. The owner notes the two failures, the command notes the retry, and the owner notes the delivery. Each note
 * may be stored twice, when the reply to a write is lost, and then changes nothing.
 *
 * All times are Unix milliseconds.
 */

export interface StoryFailure {
  readonly firstAt: number;
  readonly lastAt: number;
  /** The handler calls that have failed. A note has those since the previous note. */
  readonly attempts: number;
  readonly error: ShortError;
  /** The key has stopped at the last of them, under `onFailure: 'halt'`. */
  readonly isHalted?: true;
}

export interface StoryAction {
  readonly at: number;
  readonly action: 'retry' | 'park' | 'skip' | 'discard' | 'hold' | 'release';
}

export interface StoryOutcome {
  readonly how: 'delivered' | 'ignored' | 'filtered';
  readonly at: number;
}

export interface EventStory {
  readonly id: string;
  /** Tells apart the events of a reused id. Null if it is unknown, as for a row that was read from the table. */
  readonly committedAt: number | null;
  readonly failure?: StoryFailure | undefined;
  /** Its dead letter. The `failure` in here is kept only if it has attempts that no note has counted, as those of 0.7.0. */
  readonly letter?:
    | { readonly at: number; readonly reason: DeadLetterReason; readonly failure?: StoryFailure | undefined }
    | undefined;
  readonly actions?: readonly StoryAction[] | undefined;
  /** Overrides the entry. Null says only that the entry's time is wrong. */
  readonly outcome?: StoryOutcome | null | undefined;
}

/** What the history knows about the handling of the events with one id. */
export interface RecordedOutcomes {
  /** One for each entry, also if nothing is known about it. */
  readonly entries: readonly {
    readonly position: string;
    readonly handledAt: number;
    readonly ignored: boolean;
  }[];
  /** Oldest first. */
  readonly stories: readonly EventStory[];
}

/** The newest actions that a story keeps, and the newest stories that an id keeps. */
const MAX_ACTIONS = 10;
const MAX_STORIES = 3;

/** An entry has the time from a binlog's statement to its commit in whole seconds. */
const SAME_COMMIT = 1_000;

export function isSameCommitTime(a: number | null, b: number | null): boolean {
  return a === null || b === null || Math.abs(a - b) <= SAME_COMMIT;
}

/** Of the stories of one id, that of the event with this commit time. */
export function storyAt(stories: readonly EventStory[], committedAt: number | null): EventStory | undefined {
  return stories.findLast((story) => isSameCommitTime(story.committedAt, committedAt));
}

/** The outcome of a settled event, by its story or else its entry. `at` is 0 if the time is unknown. */
export function recordedOutcome(
  story: EventStory | undefined,
  entry: RecordedOutcomes['entries'][number] | undefined,
): StoryOutcome {
  const at = story?.outcome === null ? 0 : 1_000 * (entry?.handledAt ?? 0);
  return story?.outcome ?? { how: entry?.ignored === true ? 'ignored' : 'delivered', at };
}

/** The stories of the note's id, after the note. */
export function withNote(stories: readonly EventStory[], note: EventStory): EventStory[] {
  const story = storyAt(stories, note.committedAt);
  if (story === undefined) return [...stories.slice(1 - MAX_STORIES), continued(note, note)];
  return stories.map((one) => (one === story ? continued(story, note) : one));
}

export function continued(story: EventStory, note: EventStory): EventStory {
  const failure = joined(story.failure, note.failure);
  const letter = note.letter ?? story.letter;
  const isCounted = (letter?.failure?.attempts ?? 0) <= (failure?.attempts ?? 0);
  const isNew = (one: StoryAction): boolean =>
    story.actions?.some(({ at, action }) => at === one.at && action === one.action) !== true;
  return {
    id: story.id,
    committedAt: story.committedAt ?? note.committedAt,
    failure,
    letter: letter && isCounted ? { at: letter.at, reason: letter.reason } : letter,
    actions: note.actions
      ? [...(story.actions ?? []), ...note.actions.filter(isNew)].slice(-MAX_ACTIONS)
      : story.actions,
    outcome: weightOf(note.outcome) > weightOf(story.outcome) ? note.outcome : story.outcome,
  };
}

/**
 * An event has several outcomes if it is read again, as after the offset was moved back. Its first delivery counts, because the
 * handler has had the event whatever happened before or since. Without a delivery, the first known outcome stays.
 */
function weightOf(outcome: EventStory['outcome']): number {
  if (outcome === undefined) return 0;
  if (outcome === null) return 1;
  return outcome.how === 'delivered' ? 3 : 2;
}

function joined(before: StoryFailure | undefined, next: StoryFailure | undefined): StoryFailure | undefined {
  if (before === undefined || next === undefined) return before ?? next;
  // The note is stored already.
  if (next.lastAt <= before.lastAt) return before;
  return { ...next, firstAt: before.firstAt, attempts: before.attempts + next.attempts };
}
