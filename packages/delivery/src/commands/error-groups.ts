import {
  readThrown,
  shortError,
  timedBy,
  withCauses,
  type DeadLetterOverview,
  type FailureHistory,
  type ShortError,
} from '@strandline/core';
import type { SessionView } from '../session/view.js';
import { yieldToEventLoop } from '../support/promises.js';
import { shortKey } from '../support/short-key.js';
import { errorPattern } from '../telemetry/error-pattern.js';
import type { OperationsContext } from './context.js';
import type { DeadLetterOperations } from './dead-letters.js';

const MAX_GROUPS = 50;
const SAMPLE_KEYS = 3;
/** The most parked keys that are examined. */
const MAX_PARKED = 20_000;
/** Keys that are examined between yields to the event loop. */
const CHUNK = 256;

/** Keys that fail with the same error. */
export interface ErrorGroup {
  /** Its message has `*` in place of keys, ids and numbers. */
  readonly error: ShortError;
  /** The number of keys that are retrying. */
  readonly retrying: number;
  readonly halted: number;
  readonly parked: number;
  /** Sample keys. Long ones are abbreviated. */
  readonly keys: readonly string[];
  /** When the events that fail with it now first and last did so, ISO 8601 UTC. */
  readonly firstSeenAt?: string;
  readonly lastSeenAt?: string;
}

export interface ErrorGroups {
  /** The largest first, 50 at most. */
  readonly groups: readonly ErrorGroup[];
  /** There are more errors or parked keys than were counted, or the dead-letter table did not answer. */
  readonly partial: boolean;
}

type KeyState = 'retrying' | 'halted' | 'parked';
type Group = Record<KeyState, number> & {
  readonly error: ShortError;
  readonly keys: string[];
  firstSeenAt?: string;
  lastSeenAt?: string;
};

/** The errors of this process's failing keys, and of the parked keys of all processes. */
export async function errorGroups(
  { runner }: OperationsContext,
  deadLetters: DeadLetterOperations | null,
): Promise<ErrorGroups> {
  const tally = new Tally();
  const sessions = runner.sessions();
  const addLive = (
    state: KeyState,
    key: string,
    id: string,
    error: unknown,
    history: FailureHistory<number>,
  ): void => {
    const { name, code } = shortError(error);
    const message = withCauses(readThrown(error).message, error);
    tally.add(
      state,
      key,
      id,
      { name, code, message },
      timedBy(history, (at) => new Date(Date.now() - performance.now() + at).toISOString()),
    );
  };
  for (const { executor, deadLetters: stored } of sessions) {
    const failing = [...executor.strands.values()].filter(
      ({ firstFailedAt }) => !Number.isNaN(firstFailedAt),
    );
    for (const [index, strand] of failing.entries()) {
      if (index % CHUNK === CHUNK - 1) await yieldToEventLoop();
      if (strand.length === 0 || strand.state === 'held' || Number.isNaN(strand.firstFailedAt)) continue;
      const { key, id } = strand.head.event;
      addLive(
        strand.state === 'halted' ? 'halted' : 'retrying',
        key,
        id,
        strand.lastError,
        strand.failureHistory,
      );
    }
    // The table has only the failures from before their overflow.
    for (const [index, { key, id, state, lastError, failures }] of [
      ...(stored?.failingKeys() ?? []),
    ].entries()) {
      if (index % CHUNK === CHUNK - 1) await yieldToEventLoop();
      if (state !== 'held') addLive('retrying', key, id, lastError, failures.history);
    }
  }
  try {
    await deadLetters?.query((overview, name) => addParked(tally, overview, name, sessions));
  } catch {
    // The status reports the table's failure. It must not hide the errors of live keys.
    tally.partial = true;
  }
  return { groups: tally.groups(), partial: tally.partial };
}

async function addParked(
  tally: Tally,
  overview: DeadLetterOverview,
  pipeline: string,
  sessions: readonly SessionView[],
): Promise<void> {
  // A key can have several dead letters that failed, after a skipped one was put back.
  const seen = new Set<string>();
  for (let after: string | null = null; seen.size < MAX_PARKED;) {
    const page = await overview.failures(pipeline, after);
    if (page.length === 0) return;
    for (const { id, key, eventId, error, history = [] } of page) {
      const state = seen.has(shortKey(key)) ? null : storedState(key, sessions);
      if (state !== null) tally.add(state, key, eventId, error, history);
      seen.add(shortKey(key));
      after = id;
    }
  }
  tally.partial = true;
}

/** A released or overflowing key is being retried. Null if it was already counted by its strand. */
function storedState(key: string, sessions: readonly SessionView[]): KeyState | null {
  for (const { executor, deadLetters } of sessions) {
    if (!Number.isNaN(executor.strands.get(key)?.firstFailedAt ?? NaN)) return null;
    if ((deadLetters?.stateOf(key) ?? 'parked') !== 'parked') return 'retrying';
  }
  return 'parked';
}

/** An event may have failed with other errors before. */
function timesOfLastError(history: FailureHistory): string[] {
  const patterns = history.map(
    ({ error }) => `${error.name} ${history.length > 1 ? errorPattern(error.message, []) : ''}`,
  );
  return history
    .filter((_, index) => patterns[index] === patterns.at(-1))
    .flatMap(({ firstFailedAt, lastFailedAt }) => [firstFailedAt, lastFailedAt]);
}

class Tally {
  partial = false;
  readonly #groups = new Map<string, Group>();
  readonly #counted = new Set<string>();

  add(
    state: KeyState,
    key: string,
    eventId: string,
    { name, code, message }: ShortError,
    history: FailureHistory,
  ): void {
    if (this.#counted.has(shortKey(key))) return;
    this.#counted.add(shortKey(key));
    const error = { name, code, message: errorPattern(message, [key, eventId]) };
    const signature = JSON.stringify(error);
    const group: Group = this.#groups.get(signature) ?? {
      error,
      retrying: 0,
      halted: 0,
      parked: 0,
      keys: [],
    };
    if (!this.#groups.has(signature) && this.#groups.size === MAX_GROUPS) {
      this.partial = true;
      return;
    }
    this.#groups.set(signature, group);
    group[state] += 1;
    for (const time of timesOfLastError(history)) {
      if (time <= (group.firstSeenAt ?? time)) group.firstSeenAt = time;
      if (time >= (group.lastSeenAt ?? time)) group.lastSeenAt = time;
    }
    if (group.keys.length < SAMPLE_KEYS) group.keys.push(shortKey(key));
  }

  groups(): ErrorGroup[] {
    const size = ({ retrying, halted, parked }: Group): number => retrying + halted + parked;
    return [...this.#groups.values()].sort((a, b) => size(b) - size(a));
  }
}
