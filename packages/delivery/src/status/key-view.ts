import {
  joinCauses,
  shortError,
  type DeadLetter,
  type FailureHistory,
  type HeldKey,
  type Order,
  type OutboxEvent,
  type ShortError,
  type WaitingKey,
} from '@strandline/core';
import type { SessionView } from '../session/view.js';
import type { KeyHistoryEntry } from '../telemetry/happenings.js';
import { isParked, pendingViewOf } from './stored-view.js';
import { snapshotOf, type StrandView } from './strand-view.js';

/** The most events and dead letters that a view lists. */
const LISTED_EVENTS = 100;
export const LISTED_DEAD_LETTERS = 50;

export interface WaitingEvent {
  readonly id: string;
  readonly type: string | null;
  readonly position: string;
  readonly committedAt: string;
  /** Present with the option `groups`. */
  readonly group?: string;
  /** Whether the running handler call has this event. */
  readonly inFlight: boolean;
}

export interface DeadLetterView {
  /** Its id in the dead-letter table. */
  readonly id: string;
  readonly state: DeadLetter['state'];
  readonly reason: DeadLetter['reason'];
  readonly parkedAt: string;
  readonly event: { readonly id: string; readonly type: string | null; readonly position: string };
  /** Its sequence number within the key, its event's commit time and, with the option `groups`, its group. */
  readonly place?: number;
  readonly committedAt?: string;
  readonly group?: string;
  readonly attempts: number;
  readonly lastFailedAt: string | null;
  readonly error: ShortError | null;
  /** A short form of each failed attempt's error. */
  readonly history: FailureHistory;
}

/** The state of one key, as this process knows it. It contains no payloads. */
export interface KeyView {
  readonly key: string;
  /**
   * Whether this process owns the pipeline, and so knows its live events. With a partitioned source, a key
   * that has no events here may belong to another process.
   */
  readonly owned: boolean;
  /** Its strand, also if its events have overflowed; null if it has no pending events, or is parked. */
  readonly strand: StrandView | null;
  /** Its oldest pending events in memory, at most 100. `strand.depth` is the total. */
  readonly waiting: readonly WaitingEvent[];
  /**
   * Set if its events go to the dead-letter table. `notStored` counts those that are not stored yet. A key that is
   * `releasing` or `overflowing` is being delivered from there, and needs no operator.
   */
  readonly parked: {
    readonly notStored: number;
    readonly releasing: boolean;
    readonly overflowing: boolean;
    readonly full: boolean;
  } | null;
  /** Its hold; null if it is not held. */
  readonly held: HeldKey | null;
  /** The pipeline's pause; null if it is not paused. */
  readonly paused: Order | null;
  /**
   * Up to 50 of its dead letters, in storage order; null without `deadLetters`, or if the table cannot be
   * read. If it has more, waiting ones are preferred, and then skipped ones.
   */
  readonly letters: readonly DeadLetterView[] | null;
  /** The number of all its waiting dead letters; null as `letters` is. */
  readonly waitingLetters: number | null;
  /** Why the dead-letter table cannot be read. */
  readonly lettersError: ShortError | null;
  /** Its recent failures and operator commands, oldest first. */
  readonly happenings: readonly KeyHistoryEntry[];
}

/** The fields of a key's view that come from the owner's memory. */
export function liveViewOf(
  session: SessionView,
  key: string,
  table: ReadonlyMap<string, WaitingKey> | null,
): Pick<KeyView, 'strand' | 'waiting' | 'parked'> {
  const { executor } = session;
  const letters = session.deadLetters?.status();
  const strand = executor.strands.get(key);
  const parked = executor.parked.get(key);
  const isRunning = strand?.state === 'running' || strand?.state === 'stuck';
  const inFlight = isRunning ? strand.inFlight : 0;
  const events = strand === undefined ? [] : strand.events(Math.min(strand.length, LISTED_EVENTS));
  const stored = session.deadLetters?.stored(key);
  const isAtRest = strand === undefined && stored !== undefined && isParked(stored);
  return {
    strand: isAtRest ? null : pendingViewOf(snapshotOf(session, strand ? [strand] : []), key, table),
    waiting: events.map((event, n) => ({
      id: event.id,
      type: event.type,
      position: event.position,
      committedAt: event.transaction.commitTime,
      ...(executor.groups && { group: executor.groups.nameOf(event) }),
      inFlight: n < inFlight,
    })),
    parked:
      parked === undefined
        ? null
        : {
            notStored: parked.length,
            releasing: letters?.releasing.includes(key) === true,
            overflowing: session.deadLetters?.stateOf(key) === 'overflowing',
            full: letters?.fullKeys.includes(key) === true,
          },
  };
}

/** The key's pending event at this position, live or waiting to be stored; null if there is none. */
export function eventOf({ executor }: SessionView, key: string, position: string): OutboxEvent | null {
  const live = executor.strands.get(key)?.eventAt(position) ?? null;
  if (live !== null) return live;
  const parked = executor.parked.get(key);
  const entries = parked?.first(parked.length) ?? [];
  return entries.find(({ event }) => event.position === position)?.event ?? null;
}

export function deadLetterViewOf(letter: DeadLetter, group?: string): DeadLetterView {
  const { id, place, state, reason, parkedAt, event, failure } = letter;
  return {
    id,
    state,
    reason,
    parkedAt,
    event: { id: event.id, type: event.type, position: event.position },
    place,
    committedAt: event.transaction.commitTime,
    ...(group !== undefined && { group }),
    attempts: failure?.attempts ?? 0,
    lastFailedAt: failure?.lastFailedAt ?? null,
    error:
      failure === null
        ? null
        : shortError(Object.assign(new Error(), failure.error, { message: joinCauses(failure.error) })),
    history: failure?.history ?? [],
  };
}
