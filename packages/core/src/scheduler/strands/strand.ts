import { invariant } from '../../errors/errors.js';
import type { OutboxEvent } from '../../events/event.js';
import type { FailureHistory } from '../../errors/failure-history.js';
import type { GroupOf, Member } from './group.js';
import { HeadFailures } from './head-failures.js';
import type { Position } from '../../position.js';
import type { ReadyQueue } from './ready-queue.js';
import { isUndeliverable } from '../../events/undeliverable.js';
import { Mark, type Positioned } from '../watermark/watermark.js';

export type Group = GroupOf<Strand>;

/** The ready strands of one lane: a `ReadyQueue`, or with groups their `GroupTurns`. */
export type StrandQueue = Pick<ReadyQueue<Strand>, keyof ReadyQueue<Strand>>;

/** A settled event of up to so many bytes is kept itself, for its position is made only when it is told. */
const SMALL = 1_024;

/** An admitted event: its place on its strand, and (as a mark) its place in the watermark. */
export class Entry extends Mark {
  next: Entry | null = null;
  /** The number of its entry in the session's queue for the history; -1 if it has none. */
  recordedAs = -1;
  /** Set if there are groups, once it is admitted. It is only declared, so that other pipelines have no room for it. */
  declare member?: Member<Strand>;

  constructor(readonly event: OutboxEvent) {
    super();
  }

  get position(): Position {
    return this.event.position;
  }

  override get kept(): Positioned {
    return this.event.bytes <= SMALL ? this.event : { position: this.event.position };
  }
}

/**
 * The state of a strand:
 *
 * - `ready`: queued for a handler call.
 * - `running`: its handler is running, or it waits while its failed batch is split. On success it becomes `ready`, or is
 *   removed if it is empty.
 * - `stuck`: its handler has timed out and is still running. When a batch across keys ends, it is `running` again.
 * - `backoff`: its first event failed or was deferred. It becomes `ready` after the delay.
 * - `exhausted`: it is out of retries, or an operator parked or skipped it, and the failure policy is being
 * applied.
 * - `halted`: stopped by the failure policy until it is retried.
 * - `held`: an operator holds its key; otherwise it would be `ready` or in `backoff`.
 */
export type StrandState = 'ready' | 'running' | 'stuck' | 'backoff' | 'exhausted' | 'halted' | 'held';

/**
 * Where the events of a strand come from:
 *
 * - `log`: they were admitted, and hold back the watermark until they are settled.
 * - `table`: they are a page of the key's dead letters.
 * - `ahead`: one event from beyond the window, for a probe of the circuit breaker.
 *
 * The last two are copies. Such a strand can be unloaded whenever it is not running, and loaded again later.
 */
export type StrandOrigin = 'log' | 'table' | 'ahead';

/** Strands from the table queue separately, so that a large release does not stand in front of live events. */
export type Lane = 'live' | 'stored';

/** What a strand knows about the calls for its head. It outlasts the strand when that is unloaded. */
export interface HeadAttempts {
  readonly attempt: number;
  readonly inFlight: number;
  readonly alone: number;
  readonly aloneFrom: number;
  readonly failures: HeadFailures | null;
}

/** Which states may follow which. */
const SUCCESSORS: Readonly<Record<StrandState, readonly StrandState[]>> = {
  ready: ['running', 'held', 'exhausted'],
  running: ['ready', 'stuck', 'backoff', 'exhausted', 'held'],
  stuck: ['running', 'ready', 'backoff', 'exhausted', 'held'],
  backoff: ['ready', 'held', 'exhausted'],
  exhausted: ['ready', 'backoff', 'halted', 'held'],
  halted: ['ready', 'held', 'exhausted'],
  held: ['ready', 'exhausted'],
};

/**
 * The FIFO of one key. Its head is the oldest event of the key that is not settled; the head and the
 * events that went out in the same batch are in flight while the strand is `running`, and nothing else of the
 * key can be. It is deleted when empty, so there are as many strands as keys with work.
 */
export class Strand {
  #state: StrandState = 'ready';
  #head: Entry | null = null;
  #tail: Entry | null = null;
  #length = 0;
  /** Its neighbours in `LiveStrands`, in order of creation. */
  older: Strand | null = null;
  newer: Strand | null = null;
  /** The next strand in the ready queue. */
  nextReady: Strand | null = null;
  /** With groups: the one in which it is ready or running, or was last. */
  declare group?: Group;
  /** With groups: the number of its latest call among those of all groups. */
  declare call?: number;
  /** How many events from the head on are in flight. */
  inFlight = 0;
  /** Handler calls for the present head so far. */
  attempt = 0;
  /** Events settled since the strand was created. */
  settled = 0;
  /** The events from index `#aloneFrom` up to `#alone` are handled one by one, because they may have failed a batch. */
  #alone = 0;
  #aloneFrom = 0;
  /** It has had an undeliverable event. Such an event shares no batch, because it fails without a handler call. */
  #hasUndeliverable = false;
  /** What is known of the present head's failures. Few heads fail: the others carry no room for it. */
  #failures: HeadFailures | null = null;
  /** The end of a backoff for a head that was deferred and has not failed: NaN once that is over, and null without one. */
  #deferredUntil: number | null = null;

  /** `StrandTable.stopped` lists it when it ends or must wait. */
  isWatched = false;

  constructor(
    readonly key: string,
    public origin: StrandOrigin = 'log',
  ) {}

  get lane(): Lane {
    return this.origin === 'table' ? 'stored' : 'live';
  }

  get attempts(): HeadAttempts {
    const { attempt, inFlight } = this;
    return { attempt, inFlight, alone: this.#alone, aloneFrom: this.#aloneFrom, failures: this.#failures };
  }

  /** Continues the attempts that another strand has made for the same head. */
  set attempts({ attempt, inFlight, alone, aloneFrom, failures }: HeadAttempts) {
    this.attempt = attempt;
    this.inFlight = Math.min(inFlight, this.#length);
    this.#alone = alone;
    this.#aloneFrom = aloneFrom;
    this.#failures = failures;
    this.tryAgainAt(NaN);
  }

  get state(): StrandState {
    return this.#state;
  }

  /** The one setter of the state. */
  become(next: StrandState): void {
    invariant(
      SUCCESSORS[this.#state].includes(next),
      () => `the strand of key ${JSON.stringify(this.key)} can't go from ${this.#state} to ${next}`,
    );
    this.#state = next;
  }

  get length(): number {
    return this.#length;
  }

  /** When the present head first failed; NaN before that. */
  get firstFailedAt(): number {
    return this.#failures?.firstAt ?? NaN;
  }

  /** When the present head last failed; NaN before that. */
  get lastFailedAt(): number {
    return this.#failures?.lastAt ?? NaN;
  }

  /** When the present head is tried again, while in backoff; NaN otherwise. */
  get dueAt(): number {
    return this.#failures?.dueAt ?? this.#deferredUntil ?? NaN;
  }

  /** What the present head last failed with. */
  get lastError(): unknown {
    return this.#failures?.lastError;
  }

  /** What the present head's attempts failed with: nothing before the first failure. */
  get failureHistory(): FailureHistory<number> {
    return this.#failures?.history ?? [];
  }

  /** The present head has failed. */
  failed(error: unknown, now: number): void {
    if (this.#failures === null) this.#failures = new HeadFailures(error, now);
    else this.#failures.add(error, now);
  }

  /** The present head is tried again then, or (NaN) waits for no moment any more. */
  tryAgainAt(dueAt: number): void {
    if (this.#failures !== null) this.#failures.dueAt = dueAt;
    else if (this.#deferredUntil !== null || !Number.isNaN(dueAt)) this.#deferredUntil = dueAt;
  }

  /** Whether the present head has failed or was deferred. */
  get hasBackedOff(): boolean {
    return this.#failures !== null || this.#deferredUntil !== null;
  }

  /** The head is handled by itself. */
  get alone(): boolean {
    return this.#isIsolated || (this.#hasUndeliverable && isUndeliverable(this.head.event));
  }

  get #isIsolated(): boolean {
    return this.#alone > 0 && this.#aloneFrom === 0;
  }

  /** How many events, from the head on, come before the first that must be handled by itself. */
  get batchable(): number {
    const count = this.#alone > 0 ? Math.min(this.#aloneFrom, this.#length) : this.#length;
    const undeliverable = this.#hasUndeliverable ? this.events(count).findIndex(isUndeliverable) : -1;
    return undeliverable < 0 ? count : undeliverable;
  }

  /** The events from index `from` up to, but not including, `to` will be handled one by one. */
  isolate(from: number, to: number): void {
    this.#alone = this.#isIsolated ? Math.max(this.#alone, to) : to;
    this.#aloneFrom = from;
  }

  /** What is in flight is handled one by one, from the head on, as if nothing of it had been tried. */
  narrow(): void {
    this.isolate(0, this.inFlight);
    this.inFlight = 0;
    this.#startAfresh();
  }

  /** The oldest unsettled event. A strand in the executor's map always has one. */
  get head(): Entry {
    invariant(this.#head !== null, () => `the strand of key ${JSON.stringify(this.key)} is empty`);
    return this.#head;
  }

  push(entry: Entry): void {
    if (this.#tail === null) this.#head = entry;
    else this.#tail.next = entry;
    this.#tail = entry;
    this.#length += 1;
    this.#hasUndeliverable ||= isUndeliverable(entry.event);
  }

  /** Takes the head off, for good. The next event starts afresh: no attempts, no failures. */
  shift(): Entry {
    const entry = this.head;
    this.#head = entry.next;
    if (this.#head === null) this.#tail = null;
    entry.next = null;
    this.#length -= 1;
    this.settled += 1;
    if (this.#alone > 0) this.#alone -= 1;
    if (this.#aloneFrom > 0) this.#aloneFrom -= 1;
    this.#startAfresh();
    return entry;
  }

  /** The head counts as one that was never tried. */
  forgetFailures(): void {
    this.#startAfresh();
  }

  #startAfresh(): void {
    this.attempt = 0;
    this.#failures = null;
    this.#deferredUntil = null;
  }

  /** Takes off what comes after the first `keep` events, oldest first. */
  cut(keep: number): Entry[] {
    const rest: Entry[] = [];
    let last: Entry | null = null;
    let entry = this.#head;
    for (let i = 0; i < keep && entry !== null; i += 1) {
      last = entry;
      entry = entry.next;
    }
    while (entry !== null) {
      const { next } = entry;
      entry.next = null;
      rest.push(entry);
      entry = next;
    }
    if (last === null) this.#head = null;
    else last.next = null;
    this.#tail = last;
    this.#length -= rest.length;
    return rest;
  }

  /** The event at a position, as long as it waits here. */
  eventAt(position: Position): OutboxEvent | null {
    for (let entry = this.#head; entry !== null; entry = entry.next)
      if (entry.event.position === position) return entry.event;
    return null;
  }

  /** The events that are in flight, oldest first. */
  inFlightEvents(): OutboxEvent[] {
    return this.events(this.inFlight);
  }

  /** Appends the oldest `count` events to `events`, and returns that. */
  events(count = this.#length, events: OutboxEvent[] = []): OutboxEvent[] {
    let entry = this.#head;
    for (let i = 0; i < count; i += 1) {
      invariant(entry !== null, 'more events in flight than the strand has');
      events.push(entry.event);
      entry = entry.next;
    }
    return events;
  }
}
