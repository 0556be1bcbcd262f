import type { Controls, WaitingKey } from '@strandline/core';
import { splitHolds, type ReplayHoldView } from '../state/replay-holds.js';
import { canonicalKey } from '../support/short-key.js';
import { errorPattern } from '../telemetry/error-pattern.js';
import { HUNG_AFTER } from '../telemetry/hung-calls.js';
import type { InstanceDetails } from './instance-details.js';
import { waitOf, type KeyActions, type KeyFacts, type KeyWait, type LiveFacts } from './key-wait.js';
import { LISTED_KEYS } from './notable-keys.js';
import { isLimited, outageOf } from './problems.js';
import type { StrandView } from './strand-view.js';

/** What a console or a command has read about a pipeline's keys. Null where it could not. */
export interface KeySources {
  /** The owner's report. */
  readonly details: InstanceDetails | null;
  /** It is known that no process owns the pipeline. */
  readonly isStopped: boolean;
  readonly controls: Controls | null;
  readonly stored: readonly WaitingKey[] | null;
  /** Milliseconds since 1970. */
  readonly now: number;
}

/** @param hold the entry of the replay that holds the key, or an empty text */
export type ActionsFor = (key: string, hold: string) => KeyActions;

export interface StuckKey extends KeyWait {
  readonly key: string;
}

/** Equal for keys that wait for the same reason. Keys, ids and numbers of attempts do not make another cause. */
export function causeOf({ key, state, why, resumesByItself }: StuckKey): string {
  const reason = errorPattern(why.replace('failed once', 'failed 1 times'), [key]);
  return [state, reason, resumesByItself].join('\n');
}

/** Gathers each key's facts from the owner's report, the holds and the dead-letter table, and has `waitOf` word them. */
export class KeyExplainer {
  readonly #sources: KeySources;
  readonly #actions: ActionsFor;
  /** By canonical key, because a report abbreviates long ones. */
  readonly #stored: ReadonlyMap<string, WaitingKey>;
  readonly #held: ReadonlyMap<string, Controls['held'][number]>;
  /** The hold of all keys is under null. */
  readonly #replays: ReadonlyMap<string | null, ReplayHoldView>;
  readonly #reported: readonly (readonly [string, LiveFacts])[];

  constructor(sources: KeySources, actions: ActionsFor) {
    const { operators, replays } = splitHolds(sources.controls?.held ?? []);
    this.#sources = sources;
    this.#actions = actions;
    this.#stored = new Map(sources.stored?.map((one) => [canonicalKey(one.key), one]));
    this.#held = new Map(operators.map((one) => [canonicalKey(one.key), one]));
    this.#replays = new Map(replays.map((one) => [one.key === null ? null : canonicalKey(one.key), one]));
    this.#reported = sources.details === null ? [] : reportedKeys(sources.details);
  }

  /** @param live the key's strand, or `pending` if it is only known to have events. By default, what the report says. */
  of(key: string, live?: StrandView | 'pending'): KeyWait | null {
    const { details, now } = this.#sources;
    if (typeof live === 'object') return this.#explain(key, liveFactsOf(live, details, now), live.group);
    const name = canonicalKey(key);
    const reported = this.#reported.find(([one]) => one === name)?.[1];
    return this.#explain(
      key,
      reported ?? (live === undefined || this.#stored.has(name) ? undefined : QUEUED),
    );
  }

  /**
   * A sample of the keys that are stuck for a reason of their own, those that need a person first. Keys that only wait for
   * an outage or a pause are left to its problem.
   *
   * @param holds the most held keys to include
   */
  stuck(holds = LISTED_KEYS): StuckKey[] {
    const { details, controls, stored } = this.#sources;
    // A report may have digests in place of keys. The holds have the real names.
    const reported = this.#reported.filter(([, { state }]) => state !== 'held' || controls === null);
    const abandoned = [...this.#replays.values()].flatMap(({ key, stopped }) => (stopped && key) ?? []);
    const names = new Set(reported.map(([key]) => key));
    const others = [
      ...(stored?.map(({ key }) => key) ?? [...(details?.parkedKeys ?? []), ...(details?.fullKeys ?? [])]),
      ...[...this.#held.values()].slice(0, holds).map(({ key }) => key),
      ...abandoned.slice(0, holds),
    ].filter((key) => !names.has(canonicalKey(key)) && names.add(canonicalKey(key)));
    const isOwn = (key: string, { state }: KeyWait): boolean => {
      // An outage keeps a parked key released once its scheduled retry has begun.
      if (state === 'waiting' || state === 'paused') return hasFailed(this.#stored.get(canonicalKey(key)));
      // The table does not say which group a key belongs to, but those of a waiting group are the ones that overflow.
      const { failing = 0, throttled = 0 } = details?.groups ?? {};
      const isInOutage = failing + throttled > 0 && !this.#reported.some(([one]) => one === key);
      if (isInOutage && (state === 'overflowing' || state === 'retrying'))
        return hasFailed(this.#stored.get(canonicalKey(key)));
      // Calls that time out are what opens the breaker.
      return state !== 'hung' || details?.breaker?.state !== 'open';
    };
    return [
      ...reported.map(([key, live]) => [key, this.#explain(key, live)] as const),
      ...others.map((key) => [key, this.of(key)] as const),
    ]
      .flatMap(([key, wait]) => (wait !== null && isOwn(key, wait) ? { key, ...wait } : []))
      .sort((a, b) => Number(a.resumesByItself) - Number(b.resumesByItself));
  }

  #explain(key: string, live: LiveFacts | undefined, group?: string): KeyWait | null {
    const { details, controls, isStopped } = this.#sources;
    const name = canonicalKey(key);
    const replay = this.#replays.get(name) ?? this.#replays.get(null);
    const failsAlone = details?.failing.some((one) => one.key === name && one.alone === true) === true;
    const outage = details === null || failsAlone ? undefined : outageOf(details, group);
    const isHeld = live?.state === 'held' && replay === undefined && details?.paused !== 'operator';
    // The report names only a few failing keys, so the others are recognized by their error.
    const awaitsBroker =
      details?.failing.some((one) => one.outage === true && one.error.code === live?.error?.code) === true;
    const facts: KeyFacts = {
      live,
      stored: this.#storedFacts(name),
      isFull: details?.fullKeys.includes(name) === true,
      held: this.#held.get(name) ?? (isHeld ? 'unknown' : undefined),
      replay: replay?.replay,
      hasReplayStopped: replay?.stopped === true,
      isPaused: controls === null ? details?.paused === 'operator' : controls.paused !== null,
      isStopped,
      outage,
      awaitsBroker,
      isLimited: isLimited(details, outage !== undefined || awaitsBroker),
    };
    return waitOf(facts, this.#actions(key, replay?.entry ?? ''));
  }

  #storedFacts(name: string): KeyFacts['stored'] {
    const { details, stored, now } = this.#sources;
    if (stored === null)
      return details?.parkedKeys.includes(name) || details?.fullKeys.includes(name) ? 'unknown' : undefined;
    const found = this.#stored.get(name);
    if (found === undefined) return undefined;
    const { reason, error, releaseAt } = found;
    return { reason, error, releaseIn: releaseAt === null ? null : secondsUntil(releaseAt, now) };
  }
}

const QUEUED: LiveFacts = { state: 'ready', attempt: 0, error: null, nextTryIn: null, hungFor: null };

function hasFailed(stored: WaitingKey | undefined): boolean {
  return stored !== undefined && stored.reason !== 'overflow';
}

function reportedKeys(details: InstanceDetails): (readonly [string, LiveFacts])[] {
  const { turns, failing, deferred = [] } = details;
  const hung = turns.filter(({ age, stuck }) => isHung(stuck, age, details));
  return [
    ...hung.map(({ key, age }) => [key, { ...QUEUED, state: 'stuck', hungFor: age }] as const),
    ...failing
      .filter(({ key }) => !hung.some((one) => one.key === key))
      .map((one) => [one.key, { ...one, attempt: failures(one.state, one.attempt), hungFor: null }] as const),
    ...deferred.map(({ key, nextTryIn }) => [key, { ...QUEUED, state: 'backoff', nextTryIn }] as const),
  ];
}

function liveFactsOf(strand: StrandView, details: InstanceDetails | null, now: number): LiveFacts {
  const { state, attempts, lastError, nextTryAt, turn } = strand;
  const age = (turn?.runningFor ?? 0) / 1_000;
  return {
    state,
    attempt: failures(state, attempts),
    error: lastError,
    nextTryIn: nextTryAt === null ? null : secondsUntil(nextTryAt, now),
    hungFor: isHung(turn?.stuck === true, age, details) ? age : null,
  };
}

/** The attempt that is running has not failed yet. */
function failures(state: string, attempts: number): number {
  return state === 'running' ? Math.max(1, attempts - 1) : attempts;
}

/** A report with hung calls and no stuck ones is from a pipeline without `handlerTimeout`. */
function isHung(isStuck: boolean, seconds: number, details: InstanceDetails | null): boolean {
  return (
    isStuck || (details !== null && details.hung > 0 && details.stuck === 0 && seconds >= HUNG_AFTER / 1_000)
  );
}

function secondsUntil(time: string, now: number): number {
  return Math.max(0, (Date.parse(time) - now) / 1_000);
}
