import type { CommitResult, Executor, DeadLetterReason } from '@strandline/core';
import { HungCalls } from './hung-calls.js';
import type { PauseReason } from './states.js';
import { TypeCounts } from './type-counts.js';

/** Why an event was stored in the dead-letter table. */
export type StoredReason = DeadLetterReason | 'skipped';

/**
 * A pipeline's counters in this process, over all its ownership sessions, excluding replays. They never
 * decrease.
 */
export interface Totals {
  /** Events read from the log that were not already settled. */
  readonly admitted: number;
  /** Events that were settled: handled, or stored in the dead-letter table. */
  readonly settled: number;
  /** Events whose handler succeeded, live or from the dead-letter table. */
  readonly succeeded: number;
  /** Redelivered events that were already settled. */
  readonly duplicates: number;
  /** Events that `filter` rejected as they were read. They count neither as admitted nor as settled. */
  readonly filtered: number;
  /** Events that were settled without work: a router ignored them, or `filter` rejected them just before the call. */
  readonly ignored: number;
  /** Handler calls that failed and were scheduled for a retry. */
  readonly retries: number;
  /** Handler calls that failed permanently. */
  readonly exhausted: number;
  /** Handler calls that exceeded `handlerTimeout`. */
  readonly timeouts: number;
  readonly lettersStored: Readonly<Record<StoredReason, number>>;
  /** Dead letters that were handled after their key was released. */
  readonly lettersHandled: number;
  readonly commits: Readonly<Record<CommitResult | 'failed', number>>;
  /** Seconds for which reading was paused, by reason. */
  readonly paused: Readonly<Record<PauseReason, number>>;
  /** Ownership sessions that have begun. */
  readonly ownershipsGained: number;
  readonly ownershipsLost: number;
  /** Automatic repairs that this process has planned, and their rows. */
  readonly repairs: number;
  readonly repairedRows: number;
  /** Settled events whose offset `stop()` could not save, so that the next start delivers them again. */
  readonly unsavedAtStop: number;
  /** Reconnections of the source. */
  readonly reconnects: number;
}

/** The outcomes of one session's events. */
export interface Outcomes {
  /** Events whose handler succeeded, live or from the dead-letter table. */
  readonly succeeded: number;
  /** Events stored because they, or an earlier event of their key, failed or were parked by an operator. */
  readonly parkedEvents: number;
  readonly skippedEvents: number;
  /** Events that `filter` rejected as they were read. */
  readonly filtered: number;
  /** Events that were settled without work. They do not count as succeeded. */
  readonly ignored: number;
}

export const NO_OUTCOMES: Outcomes = {
  succeeded: 0,
  parkedEvents: 0,
  skippedEvents: 0,
  filtered: 0,
  ignored: 0,
};

/** The counts that a session keeps anyway. */
interface SessionCounts {
  readonly executor: Pick<Executor, 'progress'>;
  readonly stream: { status(): { readonly reconnects: number } };
}

/** Keeps the totals. Per-event counts are read from the session's executor, so an event costs nothing here. */
export class Counters {
  duplicates = 0;
  filtered = 0;
  ignored = 0;
  retries = 0;
  exhausted = 0;
  timeouts = 0;
  lettersHandled = 0;
  ownershipsLost = 0;
  repairs = 0;
  repairedRows = 0;
  unsavedAtStop = 0;
  readonly lettersStored = {
    failed: 0,
    behind: 0,
    overflow: 0,
    crash: 0,
    operator: 0,
    undeliverable: 0,
    skipped: 0,
  };
  readonly commits = { saved: 0, stale: 0, fenced: 0, restored: 0, failed: 0 };
  readonly hung = new HungCalls();
  /** Of the latest session. */
  types = new TypeCounts();
  readonly #paused = { window: 0, handlers: 0, key: 0, offsets: 0, operator: 0, replay: 0 };
  #pause: { readonly reason: PauseReason; readonly since: number } | null = null;
  #ownershipsGained = 0;
  #before = { admitted: 0, settled: 0, reconnects: 0 };
  #session: SessionCounts | null = null;
  #atSessionStart = NO_OUTCOMES;

  begin(session: SessionCounts): void {
    this.#session = session;
    this.#atSessionStart = this.#outcomes(0);
    this.#ownershipsGained += 1;
    this.types = new TypeCounts();
  }

  end(): void {
    this.pause(null);
    this.#before = this.#counts();
    this.#session = null;
  }

  /** Records that reading is paused from now on or, with null, that it has resumed. */
  pause(reason: PauseReason | null): void {
    const now = performance.now();
    if (this.#pause !== null) this.#paused[this.#pause.reason] += (now - this.#pause.since) / 1_000;
    this.#pause = reason === null ? null : { reason, since: now };
  }

  /** The outcomes of the latest session, given its number of settled events. */
  sessionOutcomes(settled: number): Outcomes {
    const now = this.#outcomes(settled);
    const start = this.#atSessionStart;
    return {
      succeeded: now.succeeded - start.succeeded,
      parkedEvents: now.parkedEvents - start.parkedEvents,
      skippedEvents: now.skippedEvents - start.skippedEvents,
      filtered: now.filtered - start.filtered,
      ignored: now.ignored - start.ignored,
    };
  }

  totals(): Totals {
    const { duplicates, filtered, retries, exhausted, timeouts, lettersHandled, ownershipsLost } = this;
    // Adds the time of the current pause so far.
    this.pause(this.#pause?.reason ?? null);
    const counts = this.#counts();
    return {
      ...counts,
      succeeded: this.#outcomes(counts.settled).succeeded,
      duplicates,
      filtered,
      ignored: this.ignored,
      retries,
      exhausted,
      timeouts,
      lettersHandled,
      ownershipsLost,
      repairs: this.repairs,
      repairedRows: this.repairedRows,
      unsavedAtStop: this.unsavedAtStop,
      lettersStored: { ...this.lettersStored },
      commits: { ...this.commits },
      paused: { ...this.#paused },
      ownershipsGained: this.#ownershipsGained,
    };
  }

  /** A settled event has succeeded, or was ignored or stored, so successes need no counter on the path of every event. */
  #outcomes(settled: number): Outcomes {
    const { failed, behind, crash, operator, undeliverable, overflow, skipped } = this.lettersStored;
    const parkedEvents = failed + behind + crash + operator + undeliverable;
    const { filtered, ignored } = this;
    const succeeded = settled - parkedEvents - overflow - skipped - ignored + this.lettersHandled;
    return { succeeded, parkedEvents, skippedEvents: skipped, filtered, ignored };
  }

  #counts(): { admitted: number; settled: number; reconnects: number } {
    const { admitted, settled, reconnects } = this.#before;
    if (this.#session === null) return this.#before;
    const { executor, stream } = this.#session;
    return {
      admitted: admitted + executor.progress.settled + executor.progress.unsettled,
      settled: settled + executor.progress.settled,
      reconnects: reconnects + stream.status().reconnects,
    };
  }
}

interface Counts {
  readonly [name: string]: number | Counts;
}

export function addTotals(first: Totals, ...others: readonly Totals[]): Totals {
  const all: readonly Counts[] = others.map((one) => ({ ...one }));
  return all.reduce(addCounts, { ...first }) as unknown as Totals;
}

function addCounts(a: Counts, b: Counts): Counts {
  const sums = Object.entries(a).map(([name, value]): [string, number | Counts] => {
    const other = b[name];
    if (typeof value === 'number') return [name, value + (typeof other === 'number' ? other : 0)];
    return [name, typeof other === 'object' ? addCounts(value, other) : value];
  });
  return Object.fromEntries(sums);
}
