import type { ShortError } from '../errors/short-error.js';

/** Times in milliseconds. */
export interface BreakerPolicy {
  /** The breaker opens when this many keys have failed with no success in between. */
  readonly keys: number;
  readonly initialProbeDelay: number;
  readonly maxProbeDelay: number;
  /** After being open for this long it closes, and stays closed until a call has succeeded. */
  readonly maxOpen: number;
}

/** A probe is made for the named key if that is ready, or else for the one that its sequence number selects. */
export interface Probe {
  readonly sequence: number;
  readonly key: string | null;
}

/** Slow growth, so that the first seconds have enough probes to find a healthy key among poison keys. */
const PROBE_BACKOFF = 1.25;
/** Each successful probe multiplies the threshold, so that n failing keys are worked through with log(n) pauses. */
const ESCALATION = 10;
/** The breaker stays closed while less than this share of the calls has failed: the others are running, and may succeed yet. */
const FAILED_SHARE = 0.25;
/** Consecutive successes that restore the threshold: directly after closing, and after a new key has failed. */
const CLEAN_RECOVERY = 3;
const LATE_RECOVERY = 10;
/** Milliseconds without a newly failing key that restore it too: the run of failing keys is over. */
const QUIET = 10_000;

/** The failures since the last success. */
class Streak {
  readonly keys = new Set<string>();
  failures = 0;
  /** The number of the earliest failed call, and of the calls that have since ended as neither success nor failure. */
  firstCall = Infinity;
  neutral = 0;
  /** It has opened the breaker, which refunds its attempts. */
  isOutage = false;
}

/** What the breaker remembers about an event that has failed. The caller keeps one per failing head. */
export class FailingHead {
  /** Failures that count against the retry limit. */
  attempts = 0;
  /** The number of its first failed call that no outage explains. */
  firstCall = 0;
  streak: Streak | null = null;

  /** It fails on its own, so its failures say nothing about the destination. */
  isPoison = false;
  /** The error that it was stored with as a dead letter. If that comes again, it is poison. */
  storedError: ShortError | null = null;
  /** With groups, this record is that of the group's breaker, and the pipeline's has another. */
  inPipeline: FailingHead | null = null;
}

/**
 * Tells an outage of the destination from keys that fail on their own (poison keys). It has no clock or I/O: the caller
 * numbers each handler call with `begin` and reports its outcome.
 *
 *     closed ──`threshold` keys fail, and no call succeeds──► open
 *     open ──a call succeeds, or `maxOpen` has passed──► closed
 *
 * Only a success can tell the two apart, and it is used in two ways:
 * - A head that failed before a successful call began is taken for poison. It spends attempts and cannot open the breaker.
 * - A successful probe raises the threshold, so that a long run of untried poison keys is worked through with few pauses.
 *
 * Both are undone by signs that the outage was real: the first when one of the failed heads succeeds, the second after a
 * run of successes or a quiet period.
 */
export class CircuitBreaker {
  readonly #policy: BreakerPolicy;
  #streak: Streak | null = null;
  #threshold: number;
  #successesToRestore = 0;
  #openedAt: number | null = null;
  /** When a key last failed for the first time, or a probe began. */
  #activeAt = 0;
  #probeDelay = 0;
  #nextProbeAt = 0;
  // These are call numbers, which order the calls by their start.
  #lastCall = 0;
  #lastSuccess = 0;
  #firstOfOutage = 0;
  #lastBeforeOpening = 0;
  #lastBeforeClosing = 0;
  /** Failures up to this call were caused by an outage. */
  #explained = 0;

  /** @param lastCall the calls that have been numbered without it */
  constructor(policy: BreakerPolicy, lastCall = 0) {
    this.#lastCall = lastCall;
    this.#policy = policy;
    this.#threshold = policy.keys;
  }

  get isOpen(): boolean {
    return this.#openedAt !== null;
  }

  /** Null while closed. */
  get openedAt(): number | null {
    return this.#openedAt;
  }

  /** Meaningful only while open. */
  get nextProbeAt(): number {
    return this.#nextProbeAt;
  }

  /** Numbers a call that is starting. */
  begin(): number {
    this.#lastCall += 1;
    return this.#lastCall;
  }

  /** Schedules the next probe from the start of this one, so that a probe that hangs does not delay recovery. */
  probed(now: number): void {
    this.#probeDelay = Math.min(this.#policy.maxProbeDelay, this.#probeDelay * PROBE_BACKOFF);
    this.#nextProbeAt = now + this.#probeDelay;
    this.#activeAt = now;
  }

  /** @param head given if the event had failed before */
  succeeded(call: number, head?: FailingHead): void {
    if (call > this.#lastSuccess) this.#lastSuccess = call;
    if (this.#openedAt !== null) {
      // A slow call that began before the failures says nothing about the present.
      if (call < this.#firstOfOutage) return;
      if (call > this.#lastBeforeOpening) this.#threshold *= ESCALATION;
      this.#close(CLEAN_RECOVERY);
    } else if (this.#successesToRestore > 0 && call > this.#lastBeforeClosing) {
      this.#successesToRestore -= 1;
      if (this.#successesToRestore === 0) this.#threshold = this.#policy.keys;
    }
    if (head !== undefined && head.firstCall > this.#explained && head.firstCall <= this.#lastBeforeClosing)
      this.#explained = this.#lastBeforeClosing;
    this.#streak = null;
  }

  /**
   * The call was deferred, failed permanently or did no work, so it says nothing about the destination.
   *
   * @param wasFree it has not reached the destination, so another probe may follow at once
   */
  ignore(call: number, wasFree: boolean): void {
    if (this.#streak !== null && call > this.#streak.firstCall) this.#streak.neutral += 1;
    if (wasFree && call === this.#lastCall) this.#nextProbeAt = 0;
  }

  /**
   * Records a retryable failure or a timeout. Returns true if it is put down to an outage and so spends no attempt.
   * Opening also refunds the attempts of the heads that caused it.
   *
   * @param mayOpen false while the failures are confined to some of the groups
   */
  failed(call: number, key: string, head: FailingHead, now: number, mayOpen = true): boolean {
    if (head.firstCall <= this.#explained) head.firstCall = call;
    if (head.streak?.isOutage === true) [head.attempts, head.streak] = [0, null];
    if (this.#openedAt !== null || call <= this.#lastBeforeClosing) return true;
    if (this.#threshold === Infinity) return false;
    // The numbers are equal when other events of the same batch have succeeded.
    if (head.isPoison || head.firstCall <= this.#lastSuccess) {
      this.ignore(call, false);
      return false;
    }
    if (head.firstCall === call) this.#newKeyFailed(now);
    const streak = (this.#streak ??= new Streak());
    if (streak.keys.size < this.#threshold) streak.keys.add(key);
    head.streak = streak;
    streak.failures += 1;
    streak.firstCall = Math.min(streak.firstCall, head.firstCall);
    if (streak.keys.size < this.#threshold || !mayOpen) return false;
    if (streak.failures < FAILED_SHARE * (this.#lastCall - streak.firstCall - streak.neutral)) return false;
    this.#open(streak, now);
    return true;
  }

  /** Whether other keys have failed like this head since the last success, so that an outage may be beginning. */
  isSuspect({ streak }: FailingHead): boolean {
    return streak !== null && streak === this.#streak && streak.keys.size > 1;
  }

  /** Closes the breaker and returns true if it has been open for `maxOpen`. */
  expire(now: number): boolean {
    if (this.#openedAt === null || now - this.#openedAt < this.#policy.maxOpen) return false;
    this.#threshold = Infinity;
    this.#close(1);
    return true;
  }

  #newKeyFailed(now: number): void {
    if (now - this.#activeAt > QUIET) this.#threshold = this.#policy.keys;
    if (this.#successesToRestore > 0) this.#successesToRestore = LATE_RECOVERY;
    this.#activeAt = now;
  }

  #open(streak: Streak, now: number): void {
    streak.isOutage = true;
    streak.keys.clear();
    this.#streak = null;
    this.#firstOfOutage = streak.firstCall;
    this.#openedAt = now;
    this.#lastBeforeOpening = this.#lastCall;
    this.#probeDelay = this.#policy.initialProbeDelay;
    this.#nextProbeAt = now + this.#probeDelay;
  }

  #close(successesToRestore: number): void {
    this.#openedAt = null;
    this.#lastBeforeClosing = this.#lastCall;
    this.#successesToRestore = successesToRestore;
  }
}
