import {
  continued,
  ignoreCheckOf,
  letterInStory,
  recordedOutcome,
  shortError,
  storyAt,
  type DeadLetter,
  type EventStory,
  type OutboxEvent,
  type Position,
  type StoryAction,
  type StoryFailure,
  type StoryOutcome,
} from '@strandline/core';
import { isLogPosition, type Rebuilt, type SessionContext, type Storyteller } from '@strandline/delivery';
import type { EntryQueue } from './entry-queue.js';
import type { OwnedHistory } from './owned-history.js';
import { furthestSpan } from './spans.js';

/** Milliseconds. An event that is handled this soon after its entry was written needs no note: the entry's time is close enough. */
const SOON = 3_000;
/** How many commit intervals a note waits for a write that happens anyway. That is a second by default. */
const WAITED_COMMITS = 10;
/**
 * The unsaved notes beyond which an event that has only waited gets none, and beyond which no event does. A backlog of dead letters or
 * an unreachable SQL store then costs the times of some deliveries, instead of memory or throughput.
 */
const MAX_WAITED = 5_000;
const MAX_NOTES = 20_000;

type Note = Omit<EventStory, 'id' | 'committedAt'>;

/**
 * Collects what becomes of a session's events, for the history's next write. Nothing waits for it.
 *
 * Usually an event is handled before its entry is written, and the outcome goes into the entry. The entry of a pending event gets the
 * outcome that is expected: handled at once, and ignored if the routes say so. If that turns out to be wrong, the write that clears the
 * pending mark has a note that corrects it. So a crash can lose a note, but cannot leave a wrong time.
 *
 * An event that is read again, as after the offset was moved back, keeps its entry. Only a first delivery then changes its outcome,
 * and no later reading may hide a delivery: see `noteRepeats`.
 */
export class StoryNotes implements Storyteller {
  /** The number after the newest entry whose event has failed. It must be written, or nothing would show that it is retried. */
  failedEnd = 0;
  readonly #context: SessionContext;
  readonly #queue: EntryQueue;
  readonly #owned: OwnedHistory;
  readonly #rebuilt: Rebuilt | undefined;
  /** By id, the notes since the last `take`. */
  readonly #notes = new Map<string, EventStory>();
  #firstNoteAt = 0;
  #takenAt = 0;
  /** The number after the last entry that a write has taken. */
  #takenEnd = 0;
  /** The settled events whose pending marks need no further note: their entries are right, or they have one. */
  #accounted = new Set<string>();
  readonly #ignored = new WeakSet<OutboxEvent>();
  /** The events that have a note, and so need another with their outcome. */
  readonly #noted = new WeakSet<OutboxEvent>();
  /** The failures of whole batches that are in no note yet. Null until there is one. */
  #together: WeakMap<OutboxEvent, StoryFailure> | null = null;
  /** How far earlier sessions have recorded the log. */
  readonly #recordedThrough: Position | undefined;
  /** The number of an entry from which on no event is read again. It saves comparing their positions. */
  #newFrom = Infinity;
  /** The outcomes of events that an earlier session has settled, until `noteRepeats`. */
  readonly #repeats: { readonly position: Position; readonly note: EventStory }[] = [];

  constructor(context: SessionContext, queue: EntryQueue, owned: OwnedHistory, rebuilt: Rebuilt | undefined) {
    this.#context = context;
    this.#queue = queue;
    this.#owned = owned;
    this.#rebuilt = rebuilt;
    this.#recordedThrough = furthestSpan(owned.spans, (a, b) => context.stream.compare(a, b))?.through;
    context.executor.strands.onOutcome = this.#handled;
  }

  get isDue(): boolean {
    const wait = WAITED_COMMITS * this.#context.config.commitInterval;
    const hasWaited = this.#notes.size > 0 && performance.now() - this.#firstNoteAt >= wait;
    return hasWaited || this.#owned.stories.length + this.#repeats.length > 0;
  }

  get hasFailures(): boolean {
    return this.#notes.values().some(({ failure }) => failure !== undefined);
  }

  /** Whether the routes would ignore the event. It stands in for an outcome that is unknown, as after a crash. */
  wouldIgnore(event: OutboxEvent): boolean {
    return ignoreCheckOf(this.#context.config.code.current?.handle)?.(event) === true;
  }

  ignored(event: OutboxEvent): void {
    this.#ignored.add(event);
  }

  failed(events: readonly OutboxEvent[], entry: number, thrown: unknown): void {
    const error = shortError(thrown);
    this.failedEnd = Math.max(this.failedEnd, entry + 1);
    for (const event of events) this.#fail(event, { attempts: 1, error });
  }

  /** One bad event fails the batch of a thousand others, which then succeed. They get no story unless that has taken a while. */
  failedTogether(events: readonly OutboxEvent[], thrown: unknown): void {
    const [together, error, lastAt] = [(this.#together ??= new WeakMap()), shortError(thrown), Date.now()];
    for (const event of events) {
      const { firstAt = lastAt, attempts = 0 } = together.get(event) ?? {};
      together.set(event, { firstAt, lastAt, attempts: attempts + 1, error });
      this.#noteIfLate(event, lastAt);
    }
  }

  halted(event: OutboxEvent, thrown: unknown): void {
    this.#fail(event, { attempts: 0, error: shortError(thrown), isHalted: true });
  }

  acted(event: OutboxEvent, action: StoryAction['action'], at = Date.now()): void {
    this.#add(event, { actions: [{ at, action }] }, MAX_NOTES);
  }

  delivered(letters: readonly DeadLetter[]): void {
    for (const letter of letters)
      this.#add(letter.event, { letter: letterInStory(letter) }, letter.failure ? MAX_NOTES : MAX_WAITED);
  }

  /**
   * Hands the notes to the next write of the history. Call it with no wait since the executor's changes were taken.
   *
   * @param from the first of the entries to write
   * @param end the number after the last one
   * @param settled the ids whose pending marks that write may clear
   */
  take(from: number, end: number, settled: readonly string[]): void {
    const now = Date.now();
    for (const { recordedAs } of this.#context.executor.progress.unsettledEntries()) {
      if (recordedAs >= end) break;
      if (recordedAs >= from) this.#queue.setHandledAt(recordedAs, now);
    }
    for (const id of settled)
      if (!this.#accounted.has(id) && this.#notes.get(id)?.outcome === undefined)
        this.#owned.stories.push({ id, committedAt: null, outcome: null });
    // The next write has these ids again if this one fails.
    this.#accounted = new Set(settled);
    this.#takenEnd = end;
    this.flush();
  }

  /**
   * Notes the deliveries of events that were read again, unless the history has an earlier one. So a million events that are delivered
   * twice need no stories, but one that a route ignored at first gets one. Call it before the offset passes these events.
   *
   * A dead letter that is ignored or filtered does not say which reading has stored it, but the history does. If an earlier reading has
   * delivered the event, it has that time, and the story repeats it. If the first reading has parked the event, it has none: the entry
   * was written without a time, or the write that cleared its pending mark has withdrawn the expected one.
   */
  async noteRepeats(): Promise<void> {
    const repeats = [...this.#repeats];
    if (repeats.length === 0) return;
    const { store, fence } = this.#owned;
    const recorded = await store.outcomes?.(fence.pipeline, [...new Set(repeats.map(({ note }) => note.id))]);
    this.#repeats.splice(0, repeats.length);
    for (const { position, note } of repeats) {
      const { entries = [], stories = [] } = recorded?.get(note.id) ?? {};
      const entry = entries.findLast((one) => one.position === position);
      const earlier = recordedOutcome(storyAt(stories, note.committedAt), entry);
      // The entry of a filtered event has no time.
      const wasDelivered = earlier.how === 'delivered' && earlier.at > 0;
      if (note.outcome?.how !== 'delivered')
        this.#owned.stories.push(wasDelivered ? { ...note, outcome: earlier } : note);
      else if (entry !== undefined && !wasDelivered) this.#owned.stories.push(note);
    }
  }

  flush(): void {
    for (const note of this.#notes.values()) this.#owned.stories.push(note);
    this.#notes.clear();
    this.#takenAt = Date.now();
  }

  /** @param entry -1 for a dead letter, or an event that was read ahead of the window */
  readonly #handled = (event: OutboxEvent, entry: number): void => {
    const at = Date.now();
    const how = this.#ignored.delete(event) ? this.#whyNotCalled(event) : 'delivered';
    this.#noteIfLate(event, at);
    const hasNote = this.#noted.has(event);
    // When the rebuild delivered it is unknown.
    if (entry >= this.#queue.first) this.#queue.setOutcome(entry, how === null ? 0 : at, how === 'ignored');
    const limit = hasNote ? MAX_NOTES : MAX_WAITED;
    if (this.#isRepeat(event, entry)) {
      if (how === 'delivered') this.#addRepeat(event, { how, at });
      return;
    }
    if (entry < 0 && (how === 'ignored' || how === 'filtered') && this.#wasSettled(event)) {
      if (this.#repeats.length + this.#owned.stories.length < limit) this.#addRepeat(event, { how, at });
      return;
    }
    const isPlain = !hasNote && entry >= 0 && how !== 'filtered';
    if (isPlain && entry >= this.#takenEnd && !this.#owned.isInherited(event.id)) return;
    const isSoon = at - (this.#owned.markedAt(event.id) ?? at) <= SOON;
    if (isPlain && isSoon && how === (this.wouldIgnore(event) ? 'ignored' : 'delivered'))
      this.#accounted.add(event.id);
    else if (how !== null) this.#add(event, { outcome: { how, at } }, limit);
  };

  /** `#wasSettled` for an event of the window. */
  #isRepeat(event: OutboxEvent, entry: number): boolean {
    if (entry < 0 || entry >= this.#newFrom || !isLogPosition(event.position)) return false;
    if (this.#wasRecorded(event.position)) return this.#owned.markedAt(event.id) === undefined;
    this.#newFrom = entry;
    return false;
  }

  /** Whether an earlier session may have settled the event. One that it has left pending has no outcome yet. */
  #wasSettled({ id, position }: OutboxEvent): boolean {
    return isLogPosition(position) && this.#wasRecorded(position) && this.#owned.markedAt(id) === undefined;
  }

  #wasRecorded(position: Position): boolean {
    const through = this.#recordedThrough;
    return through !== undefined && this.#context.stream.compare(position, through) <= 0;
  }

  #addRepeat(event: OutboxEvent, outcome: StoryOutcome): void {
    this.#repeats.push({ position: event.position, note: noteOf(event, { outcome }) });
  }

  /** Null if a rebuild has delivered the event in place of the live pipeline. */
  #whyNotCalled(event: OutboxEvent): StoryOutcome['how'] | null {
    if (this.#rebuilt?.has(event) === true) return null;
    return this.#context.config.filter?.hasAccepted(event) === false ? 'filtered' : 'ignored';
  }

  #noteIfLate(event: OutboxEvent, now: number): void {
    const failure = this.#together?.get(event);
    if (failure !== undefined && (now - failure.firstAt > SOON || this.#noted.has(event)))
      this.#fail(event, { error: failure.error, attempts: 0 }, failure.lastAt);
  }

  /** A note whose last failure is no later than the stored one counts as a repetition, so by default `lastAt` follows the last `flush`. */
  #fail(
    event: OutboxEvent,
    what: Omit<StoryFailure, 'firstAt' | 'lastAt'>,
    lastAt = Math.max(Date.now(), this.#takenAt + 1),
  ): void {
    const [before, together] = [this.#notes.get(event.id)?.failure, this.#together?.get(event)];
    const attempts = (before?.attempts ?? 0) + (together?.attempts ?? 0) + what.attempts;
    const failure = { ...what, firstAt: (before ?? together)?.firstAt ?? Date.now(), lastAt, attempts };
    const note = this.#add(event, {}, MAX_NOTES);
    if (note !== undefined) this.#notes.set(event.id, { ...note, failure });
    this.#together?.delete(event);
  }

  /** Undefined if there is no room. */
  #add(event: OutboxEvent, added: Note, limit: number): EventStory | undefined {
    const { id } = event;
    const before = this.#notes.get(id);
    if (before === undefined && this.#notes.size + this.#owned.stories.length >= limit) return undefined;
    if (this.#notes.size === 0) this.#firstNoteAt = performance.now();
    const note = noteOf(event, added);
    const all = before === undefined ? note : continued(before, note);
    this.#notes.set(id, all);
    this.#noted.add(event);
    return all;
  }
}

function noteOf({ id, position, transaction }: OutboxEvent, added: Note): EventStory {
  return { id, committedAt: isLogPosition(position) ? Date.parse(transaction.commitTime) : null, ...added };
}
