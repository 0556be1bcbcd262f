import { halfRebuiltOf } from '../state/half-rebuilt.js';
import { cut, shortError, type HeldBack } from '@strandline/core';
import type { FailingKey } from '../dead-letters/dead-letter-queue.js';
import type { RunningCall } from '../engine/in-flight.js';
import type { SessionView } from '../session/view.js';
import { problemOf } from '../support/errors.js';
import { canonicalKey } from '../support/short-key.js';
import { NO_OUTCOMES } from '../telemetry/counters.js';
import { groupsOf, isThrottled } from './group-status.js';
import {
  MAX_ID_LENGTH,
  MAX_KEY_LENGTH,
  MAX_POSITION_LENGTH,
  MAX_REASON_LENGTH,
  type InstanceDetails,
} from './instance-details.js';
import { lagOf } from './lag.js';
import { LISTED_KEYS, MAX_SCANNED, notableKeys, seconds, type FailureNotes } from './notable-keys.js';
import type { PruneStatus } from './prune-status.js';
import { RateMeter } from './rates.js';
import { MAX_REMEDY, wholeRemedy } from './reported-error.js';
import { RetainedLog } from './retained-log.js';
import { NO_COUNTS, NO_DEAD_LETTERS, NO_REPAIRS } from './status.js';

export const NO_DETAILS: InstanceDetails = {
  ...NO_COUNTS,
  ...NO_OUTCOMES,
  ...NO_REPAIRS,
  hung: 0,
  hungFor: 0,
  breaker: null,
  paused: null,
  watermark: null,
  settledBefore: null,
  watermarkAge: null,
  source: null,
  offsetsAvailable: true,
  lettersAvailable: true,
  suspecting: false,
  unsaved: 0,
  full: 0,
  releasing: 0,
  overflowing: 0,
  heldReleased: 0,
  rates: null,
  oldest: null,
  partial: false,
  turns: [],
  failing: [],
  hot: [],
  parkedKeys: [],
  fullKeys: [],
  prune: null,
  partitions: null,
  error: null,
};

/** Builds the instance report from a session's state. Rates and ages come from comparing snapshots, so events pay nothing. */
export class Observer {
  readonly #rates = new RateMeter();
  readonly #ages = new CallAges();
  readonly #retainedLog = new RetainedLog();

  /**
   * @param failure the error that stopped the pipeline
   * @param status the status of this session's pruner
   */
  snapshot(
    session: SessionView | null,
    failure: unknown = null,
    status: PruneStatus | null = null,
  ): InstanceDetails {
    const error = failure === null ? null : shortError(failure);
    if (session === null) return { ...NO_DETAILS, error };
    return {
      ...this.#detailsOf(session),
      prune: status === null ? null : pruneDetailsOf(status),
      partitions: null,
      error,
    };
  }

  #detailsOf(session: SessionView): Omit<InstanceDetails, 'error' | 'prune' | 'partitions'> {
    const { executor, committer, deadLetters } = session;
    const { settledBefore } = session.admission;
    const now = performance.now();
    const {
      state,
      lagBytes,
      lagEvents = null,
      reconnects,
      readOnly,
      withheld,
      failure,
      failureRemedy,
      hazard,
    } = session.stream.status();
    const { fullKeys, releasing, overflowing, heldReleased, lettersAvailable, suspecting } =
      deadLetters?.status() ?? NO_DEAD_LETTERS;
    const { gate } = session.dispatcher;
    const { outageError, givesUp } = gate;
    const hung = session.counters.hung.list();
    return {
      ...executor.counts(),
      ...NO_REPAIRS,
      ...session.counters.sessionOutcomes(executor.progress.settled),
      types: session.counters.types.list(),
      hung: hung.length,
      hungFor: seconds(hung[0]?.age ?? 0),
      breaker: breakerOf(session),
      ...groupsOf(session),
      ...notableKeys(keysOf(session), now, notesOf(session)),
      retryingStored: [...(deadLetters?.failingKeys() ?? [])].filter((one) => one.state !== 'held').length,
      paused: session.backpressure.reason,
      watermark: cut(executor.progress.watermark, MAX_POSITION_LENGTH),
      settledBefore,
      watermarkAge: settledBefore === null ? null : ageOf(settledBefore),
      source: {
        state,
        lagBytes,
        lagEvents,
        reconnects,
        ...(readOnly && { readOnly }),
        ...(withheld !== undefined && { withheld }),
        ...(failure !== undefined && { failure }),
        ...(failureRemedy && 'remedy' in wholeRemedy(failureRemedy, MAX_REMEDY) && { failureRemedy }),
        ...(hazard && { hazard }),
      },
      ...(session.controls?.current.held.some(halfRebuiltOf) === true && { halfRebuilt: true }),
      ...(gate.awaitsInbox && { inboxUnavailable: true }),
      ...(gate.wasThrottled && { throttled: true }),
      ...(outageError && { outageError }),
      ...(givesUp && { givesUp }),
      offsetsAvailable: committer.available,
      ...(!committer.available && committer.awaitsSqlStore && { sqlStoreUnwritable: true }),
      lettersAvailable,
      suspecting,
      unsaved: committer.unsaved,
      full: fullKeys.length,
      releasing: releasing.length,
      overflowing,
      heldReleased,
      rates: this.#rates.snapshot(executor, now),
      ...lagDetailsOf(session),
      ...this.#retainedLog.snapshot(session, now),
      turns: this.#callsOf(session, now),
      parkedKeys: firstKeys(
        executor.parked.keys(),
        (key) => (deadLetters?.stateOf(key) ?? 'parked') === 'parked',
      ),
      fullKeys: firstKeys(fullKeys),
    };
  }

  #callsOf(session: SessionView, now: number): InstanceDetails['turns'] {
    const age = this.#ages.snapshot(session.dispatcher.inFlight.calls(), now);
    const turns: InstanceDetails['turns'] = [];
    for (const call of session.dispatcher.inFlight.calls()) {
      const { strand, stuck } = call;
      const { head, attempt } = strand;
      turns.push({
        key: canonicalKey(strand.key),
        id: cut(head.event.id, MAX_ID_LENGTH),
        attempt,
        age: seconds(age(call)),
        stuck,
      });
      if (turns.length === LISTED_KEYS) break;
    }
    return turns;
  }
}

function* keysOf({ executor, deadLetters }: SessionView): Generator<FailingKey> {
  yield* executor.strands.values(MAX_SCANNED + 1);
  yield* deadLetters?.failingKeys() ?? [];
  yield* deadLetters?.deferredKeys() ?? [];
}

function notesOf(session: SessionView): FailureNotes {
  const [{ strands }, { dispatcher, halted }] = [session.executor, session];
  return {
    isThrottled: (group) => isThrottled(group, session),
    retryAt: (key) => halted.retryAt(strands.get(key)),
    failsAlone(key) {
      const strand = strands.get(key);
      return strand !== undefined && dispatcher.gate.failsAlone(strand.head.event);
    },
  };
}

function breakerOf({ dispatcher }: SessionView): InstanceDetails['breaker'] {
  const { state, since, nextProbeAt, throttledUntil } = dispatcher.gate.status();
  return { state, since, nextProbeAt, throttledUntil };
}

function lagDetailsOf(session: SessionView): Pick<InstanceDetails, 'oldest' | 'storedEvents'> {
  const { oldest, storedEvents } = lagOf(session);
  return {
    storedEvents,
    oldest: oldest && {
      key: canonicalKey(oldest.key),
      id: cut(oldest.id, MAX_ID_LENGTH),
      position: cut(oldest.position, MAX_POSITION_LENGTH),
      age: ageOf(oldest.commitTime),
    },
  };
}

/** Two clocks are compared here: the server's, and that of this process. */
function ageOf(time: string): number {
  return seconds(Math.max(0, Date.now() - Date.parse(time)));
}

function firstKeys(keys: Iterable<string>, matches: (key: string) => boolean = () => true): string[] {
  const some: string[] = [];
  for (const key of keys) {
    if (matches(key)) some.push(canonicalKey(key));
    if (some.length === LISTED_KEYS) break;
  }
  return some;
}

/** The pruner's part of a report, with truncated strings and at most ten blockers. */
export function pruneDetailsOf(status: PruneStatus): InstanceDetails['prune'] {
  const { outbox, state, rowsDeleted, partitionsDropped, candidates, oldest, heldBack, paused } = status;
  return {
    state,
    rowsDeleted,
    partitionsDropped,
    candidates,
    oldest,
    finishedAt: status.finishedAt,
    outbox: outbox === null ? null : cut(outbox, MAX_ID_LENGTH),
    heldBack: heldBack.slice(0, LISTED_KEYS).map(blockerOf),
    ...(status.remaining !== null && { remaining: cut(status.remaining, 2 * MAX_REASON_LENGTH) }),
    paused: paused === null ? null : cut(paused.why, MAX_REASON_LENGTH),
    error: status.error && pruneErrorOf(status.error),
  };
}

type PruneDetails = NonNullable<InstanceDetails['prune']>;

/** A reason can end with a remedy, so only one that no real names produce is cut. It then names no command. */
function blockerOf({ who, why, commands }: HeldBack): PruneDetails['heldBack'][number] {
  const { remedy, ...rest } = wholeRemedy({ remedy: why, ...(commands && { commands }) }, MAX_REMEDY / 4);
  return {
    who: cut(who, MAX_KEY_LENGTH),
    why: remedy ?? cut(why.split('`', 1).join(), MAX_REASON_LENGTH),
    ...rest,
  };
}

function pruneErrorOf(error: NonNullable<PruneStatus['error']>): PruneDetails['error'] {
  const { code, causeCode, message, remedy } = error;
  if (remedy === undefined) return { code, message: cut(message, MAX_REASON_LENGTH) };
  return {
    code,
    message: cut(problemOf({ message, remedy }), 2 * MAX_REASON_LENGTH),
    ...(causeCode !== undefined && { causeCode }),
    ...wholeRemedy({ ...error, remedy }, MAX_REMEDY),
  };
}

/** Only the longest-running calls are tracked. */
const MAX_TRACKED = 1_000;

/**
 * Measures the age of calls without reading a clock for each: every snapshot remembers the calls that it saw. An age is
 * accurate to one snapshot interval, and is never too high.
 */
export class CallAges {
  /** Weak, because a call's context holds its events, and most calls end long before the next snapshot. */
  #seen = new WeakMap<object, number>();

  /** @param calls longest-running first */
  snapshot(calls: Iterable<RunningCall>, now: number): (call: RunningCall) => number {
    const seen = new WeakMap<object, number>();
    let previous: object | null = null;
    let count = 0;
    for (const { context } of calls) {
      // The keys of one batch are consecutive.
      if (context === previous) continue;
      previous = context;
      seen.set(context, this.#seen.get(context) ?? now);
      count += 1;
      if (count === MAX_TRACKED) break;
    }
    this.#seen = seen;
    return ({ context }) => now - (seen.get(context) ?? now);
  }
}
