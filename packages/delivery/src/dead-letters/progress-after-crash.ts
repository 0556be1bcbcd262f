import type { HeadAttempts, ParkedKey, Strand } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { SessionContext } from '../engine/session-context.js';
import { precedesLog } from '../support/position.js';
import type { CatchUp } from './catch-up.js';
import { CHECK_INTERVAL, waitsForGroup } from './slow-keys.js';
import type { StoredKey, StoredKeys } from './stored-keys.js';

/** A failing event may end the process in a retry. It is cleared after so many calls, or if its next is so many milliseconds away. */
const SURVIVED_CALLS = 3;
const DISTANT_RETRY = 5_000;

interface ProgressParts {
  readonly keys: StoredKeys;
  readonly catchUp: CatchUp;
  readonly stopping: AbortSignal;
}

/**
 * Tells whether the session that follows a crash has made progress, apart from the keys that wait.
 *
 * The store goes by the watermark and the oldest released dead letter. One held, deferred or retrying key keeps either in place,
 * and unrelated kills would then add up. Nor is it enough that events settle: those of other keys do so beside an event that takes a
 * second to end the process. So the oldest events that do not wait must have settled, both in the log and in the table. A fatal
 * event has only so many in front of it, and then no session makes progress any more.
 */
export class ProgressAfterCrash {
  readonly #context: SessionContext;
  readonly #parts: ProgressParts;
  /** The keys that were released at the takeover, oldest first. */
  readonly #released: readonly StoredKey[];
  /** The live strands at the first sign of progress whose heads are not cleared yet, each with its `settled` of that moment. */
  #heads: readonly (readonly [Strand, number])[] | null = null;
  /** Whether the log has been read to its end. Null until that is needed. */
  #isLogRead: boolean | null = null;

  constructor(context: SessionContext, parts: ProgressParts, claimed: readonly ParkedKey[]) {
    const older = ({ position: a }: ParkedKey, { position: b }: ParkedKey): number =>
      precedesLog(a) || precedesLog(b)
        ? Number(precedesLog(b)) - Number(precedesLog(a))
        : context.stream.compare(a, b);
    this.#context = context;
    this.#parts = parts;
    this.#released = claimed
      .filter(({ state }) => state === 'released')
      .sort(older)
      .flatMap(({ key }) => parts.keys.get(key) ?? []);
  }

  isMade(): boolean {
    if (!this.#hasBegun()) return false;
    const { strands } = this.#context.executor;
    this.#heads ??= strands
      .filter(({ origin }) => origin === 'log')
      .map((one) => [one, one.settled] as const);
    this.#heads = this.#heads.filter(
      ([one, settled]) => one.length > 0 && one.settled === settled && !isCleared(one),
    );
    if (!this.#heads.every(([strand]) => waitsForGroup(strand))) return false;
    const oldest = this.#released.find((stored) => stored.handled > 0 || !this.#waits(stored));
    return oldest === undefined || oldest.handled > 0;
  }

  /** Whether all events that are left wait. */
  isDrained(): boolean {
    const runnable = this.#context.executor.strands.filter((one) => !isCleared(one) && !waitsForGroup(one));
    const stored = (['ahead', 'released', 'queued', 'delivering'] as const).flatMap((state) => [
      ...this.#parts.keys.in(state),
    ]);
    return this.#hasBegun() && runnable.length === 0 && stored.every((one) => this.#waits(one));
  }

  /** The log may be slow to deliver a fatal event. So an event must have settled, or the pipeline be known to have no other. */
  #hasBegun(): boolean {
    const { settled, redelivered } = this.#context.executor.progress;
    if (settled + redelivered > 0) return true;
    // After an error, only a settled event counts.
    if (this.#isLogRead === null) this.#watchLog().catch(() => undefined);
    return this.#isLogRead === true;
  }

  async #watchLog(): Promise<void> {
    const { config, stream, log } = this.#context;
    const { catchUp, stopping: signal } = this.#parts;
    this.#isLogRead = false;
    const { head } = await config.source.inspect({ pipeline: config.name, signal, log });
    while (!signal.aborted && stream.compare(catchUp.position, head) < 0) await pause(CHECK_INTERVAL, signal);
    this.#isLogRead = !signal.aborted;
  }

  #waits(stored: StoredKey): boolean {
    const { strands, holds, groups } = this.#context.executor;
    const { key, state, attempts, head } = stored;
    if (this.#parts.keys.get(key) !== stored || state.is === 'parked' || holds.has(key)) return true;
    const strand = strands.get(key);
    if (strand !== undefined) return isCleared(strand) || waitsForGroup(strand);
    if (groups?.get(head?.group)?.isLimited === true) return true;
    return attempts !== null && attempts.dueAt > 0 && hasSurvived(attempts.calls, attempts.dueAt);
  }
}

/** Whether the strand's head cannot be what ends the process: it is not called, or its calls return. */
function isCleared({ state, hasBackedOff, attempts, dueAt }: Strand): boolean {
  return state === 'held' || state === 'halted' || (hasBackedOff && hasSurvived(attempts, dueAt));
}

/** For a head that has failed or was deferred. */
function hasSurvived({ failures }: HeadAttempts, dueAt: number): boolean {
  if (failures === null || dueAt - performance.now() >= DISTANT_RETRY) return true;
  return (failures.history.at(-1)?.last ?? 0) >= SURVIVED_CALLS;
}
