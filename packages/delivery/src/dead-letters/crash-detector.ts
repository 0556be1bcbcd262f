import {
  eventsIn,
  eventFingerprint,
  readThrown,
  type CrashRecord,
  type OutboxEvent,
  type Strand,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import { CallContext } from '../engine/handler-context.js';
import { NOT_CALLED, type AnyHandler } from '../engine/handlers.js';
import type { SessionContext } from '../engine/session-context.js';
import { HandlerCrashError } from '../support/errors.js';
import { RECORD_WAIT, type DeadLetterTable } from './table.js';

/** Consecutive crashes without progress that make the pending events suspects. */
const SUSPICIOUS = 3;
/** Consecutive crashes during one event's call that blame it. One is no evidence: any kill finds some event running. */
const CONCLUSIVE = 2;

/**
 * Finds the event whose handler ends the process. Only a session that calls handlers can count as a crash, so it says so
 * in the table before its first call. After repeated crashes without progress, events run one at a time, each recorded in
 * the table before its call. One that is on record at two crashes in a row fails without being called again.
 */
export class CrashDetector {
  readonly #context: SessionContext;
  readonly #table: DeadLetterTable;
  readonly #crashes: number;
  readonly #aborted = new AbortController();
  /** Calls still to run alone. It starts at one window, the most that the crashed owner had admitted. */
  #left = 0;
  #culprit: string | null;
  /** Dead letters that have crashed the process before. */
  readonly #watched = new WeakSet<OutboxEvent>();
  #isWatching = false;
  #hasAnnounced = false;
  /** The calls whose events are on record, or about to be. */
  #onRecord = 0;
  /** The writes that the next call waits for. */
  #awaited = 0;

  constructor(context: SessionContext, table: DeadLetterTable, { suspect, inARow }: CrashRecord) {
    this.#context = context;
    this.#table = table;
    this.#crashes = inARow;
    this.#culprit = inARow >= CONCLUSIVE ? suspect : null;
    if (suspect === null && inARow < SUSPICIOUS) return;
    this.#left = context.config.window.events;
    context.executor.slots.isExclusive = true;
    context.log.warn(
      { unclean: inARow, suspect },
      'the process crashed repeatedly at the same position; running events one at a time to find the cause',
    );
  }

  get active(): boolean {
    return this.#left > 0;
  }

  /** Whether the end of this session would count as a crash. */
  get hasCalled(): boolean {
    return this.#hasAnnounced && this.#awaited === 0;
  }

  /** To be asked only when a call is ready to start. After a refusal, the session dispatches again by itself. */
  readonly mayCall = (): boolean => {
    if (!this.#hasAnnounced) void this.delayCalls(this.#table.announceCalls());
    this.#hasAnnounced = true;
    return this.#awaited === 0;
  };

  /** Starts no call until a write has ended, because the call may end the process. */
  async delayCalls(write: Promise<void>): Promise<void> {
    this.#awaited += 1;
    await within(RECORD_WAIT, write);
    this.#awaited -= 1;
    this.#context.advance();
  }

  /** Makes the next crash the first of its series. False while that would erase the record of a suspect. */
  endSeries(): boolean {
    if (this.active || this.#onRecord > 0) return false;
    void this.delayCalls(this.#table.announceCalls(true));
    return true;
  }

  /** The head runs alone and on record, so that a crash makes it the suspect at once. */
  watch(strand: Strand): void {
    this.#isWatching = true;
    this.#watched.add(strand.head.event);
    strand.isolate(0, 1);
  }

  handler(): AnyHandler {
    const handle = this.#context.config.handle as AnyHandler;
    return (input, ctx) => {
      if (!this.active && !this.#isWatching) return handle(input, ctx);
      const [head] = eventsIn(input);
      if (head === undefined || !(this.active || this.#watched.has(head))) return handle(input, ctx);
      this.#onRecord += 1;
      return this.#recorded(head, ctx, () => handle(input, ctx)).finally(() => {
        this.#onRecord -= 1;
        if (this.#left === 1) this.#end();
        else if (this.active) this.#left -= 1;
      });
    };
  }

  abort(): void {
    this.#aborted.abort();
  }

  /**
   * Called when nothing is pending but events that wait. It has no effect before the first call, because the log may be slow
   * to deliver the suspects.
   */
  drained(): void {
    if (this.#left < this.#context.config.window.events) this.#end();
  }

  #end(): void {
    const { executor, log } = this.#context;
    this.#left = 0;
    log.info({}, 'crash detection ended; resuming normal concurrency');
    executor.slots.isExclusive = false;
    this.#context.advance();
  }

  /** Makes a call with its event on record. Returns `NOT_CALLED` if ownership was lost, the key held or its group throttled meanwhile. */
  async #recorded(event: OutboxEvent, ctx: object, call: () => unknown): Promise<unknown> {
    const { executor, gate, guard, untimed } = this.#context;
    const fingerprint = suspectFingerprint(event);
    if (fingerprint === this.#culprit) {
      this.#culprit = null;
      throw new HandlerCrashError(this.#crashes);
    }
    untimed.add(ctx);
    await this.#table.call((store, fence) => store.suspect(fence, fingerprint));
    try {
      await guard.untilConfirmed(this.#aborted.signal);
      if (this.#aborted.signal.aborted || !executor.holds.mayRun(event.key)) return NOT_CALLED;
      if (ctx instanceof CallContext && gate.isThrottled(ctx)) return NOT_CALLED;
      untimed.delete(ctx);
      return await call();
    } catch (error) {
      // The outcome is applied only after the next write, and other calls could start meanwhile.
      if (ctx instanceof CallContext) gate.obeyRateLimit(ctx);
      throw error;
    } finally {
      untimed.add(ctx);
      await this.#table.call((store, fence) => store.suspect(fence, null));
    }
  }
}

/** Whether a call has failed because its event was blamed. */
export function isCrash(error: unknown): boolean {
  return readThrown(error).isError && error instanceof HandlerCrashError;
}

/** The stored fingerprint of a suspect. */
export function suspectFingerprint(event: OutboxEvent): string {
  return JSON.stringify(eventFingerprint(event));
}
