import {
  shortError,
  timedBy,
  type FailureHistory,
  type ShortError,
  type Strand,
  type StrandState,
  type WaitingKey,
} from '@strandline/core';
import type { RunningCall } from '../engine/in-flight.js';
import type { SessionView } from '../session/view.js';
import { canonicalKey } from '../support/short-key.js';

/** A snapshot of one key with pending events, without payloads. Times are ISO 8601 UTC, and durations are milliseconds. */
export interface StrandView {
  readonly key: string;
  /** With `groups`, that of its first pending event, as the status names it. */
  readonly group?: string;
  readonly state: StrandState;
  /** An operator holds the key, so it starts no new handler call. */
  readonly held: boolean;
  /** Its pending events, including those being handled. */
  readonly depth: number;
  /** Those of them that are in the dead-letter table, as after an overflow. Absent if there are none. */
  readonly stored?: number;
  readonly head: {
    readonly id: string;
    readonly type: string | null;
    readonly position: string;
    /** By the database's clock. */
    readonly committedAt: string;
  };
  /**
   * The time since its first pending event committed. This compares the database's clock with this process's.
   */
  readonly age: number;
  /** Handler calls so far for its first event. */
  readonly attempts: number;
  readonly firstFailedAt: string | null;
  readonly lastFailedAt: string | null;
  readonly lastError: ShortError | null;
  /** A short form of each failed attempt's error. */
  readonly history: FailureHistory;
  readonly nextTryAt: string | null;
  /** The running handler call: its number of events, its duration, and whether it has timed out. */
  readonly turn: { readonly events: number; readonly runningFor: number; readonly stuck: boolean } | null;
  readonly holdsUp: {
    /** Events of the key that wait behind the first event, or behind the running batch. */
    readonly behind: number;
    /** Set if this key has the oldest unsettled event, and so holds back the watermark. */
    readonly watermark: {
      /** The time between the commits of that event and of the newest event read. */
      readonly spans: number;
      /** Unsettled events of all keys in this process. */
      readonly unsettled: number;
    } | null;
  };
}

/** The state that all views of one instant share. */
export interface ViewSnapshot {
  readonly session: SessionView;
  readonly calls: ReadonlyMap<Strand, RunningCall>;
  /** The monotonic time and the wall-clock time. */
  readonly now: number;
  readonly wall: number;
}

/** @param strands the strands that will be viewed */
export function snapshotOf(session: SessionView, strands: readonly Strand[]): ViewSnapshot {
  const calls = new Map<Strand, RunningCall>();
  const wanted = new Set(strands);
  if (wanted.size > 0)
    for (const call of session.dispatcher.inFlight.calls())
      if (wanted.has(call.strand)) calls.set(call.strand, call);
  return { session, calls, now: performance.now(), wall: Date.now() };
}

export function viewOf(strand: Strand, snapshot: ViewSnapshot, table?: WaitingKey): StrandView {
  const { session, calls, now, wall } = snapshot;
  const { key, state, length, attempt, head, firstFailedAt, lastFailedAt, dueAt } = strand;
  const { id, type, position, transaction } = head.event;
  const { groups } = session.executor;
  const call = calls.get(strand);
  const stored = storedEventsOf(session, key, table);
  const when = (time: number): string => new Date(wall - now + time).toISOString();
  const at = (time: number): string | null => (Number.isNaN(time) ? null : when(time));
  return {
    key,
    ...(groups && { group: canonicalKey(groups.nameOf(head.event)) }),
    state,
    held: session.executor.holds.has(key),
    depth: length + stored,
    ...(stored > 0 && { stored }),
    head: { id, type, position, committedAt: transaction.commitTime },
    age: Math.max(0, wall - Date.parse(transaction.commitTime)),
    attempts: attempt,
    firstFailedAt: at(firstFailedAt),
    lastFailedAt: at(lastFailedAt),
    lastError: Number.isNaN(firstFailedAt) ? null : shortError(strand.lastError),
    history: timedBy(strand.failureHistory, when),
    nextTryAt: at(state === 'halted' ? session.halted.retryAt(strand) : dueAt),
    turn: call === undefined ? null : callOf(call, wall),
    holdsUp: {
      behind: length + stored - Math.max(1, call === undefined ? 1 : strand.inFlight),
      watermark:
        session.executor.progress.oldest === head.event ? watermarkOf(session, transaction.commitTime) : null,
    },
  };
}

/** The key's pending events that are not in its strand. */
export function storedEventsOf(
  { deadLetters, executor }: SessionView,
  key: string,
  table?: WaitingKey,
): number {
  const stored = deadLetters?.stored(key);
  if (stored === undefined) return 0;
  const strand = executor.strands.get(key);
  const loaded = strand?.origin === 'table' ? strand.length : 0;
  return Math.max(0, (table?.letters ?? stored.letters) - loaded) + (executor.parked.get(key)?.length ?? 0);
}

function callOf({ strand, stuck, startedAt }: RunningCall, wall: number): StrandView['turn'] {
  return { events: strand.inFlight, runningFor: Math.max(0, wall - startedAt), stuck };
}

function watermarkOf(
  { executor, admission }: SessionView,
  committedAt: string,
): StrandView['holdsUp']['watermark'] {
  const { newest } = admission;
  const newestAt = newest === null ? NaN : Date.parse(newest.transaction.commitTime);
  const spans = newestAt - Date.parse(committedAt);
  return { spans: Number.isNaN(spans) ? 0 : Math.max(0, spans), unsettled: executor.progress.unsettled };
}
