import {
  callRecordOf,
  DeferError,
  deferralOf,
  isInboxWait,
  warning,
  type HandlerContext,
  type OutboxEvent,
  type SharedCall,
} from '@strandline/core';
import { isConflict } from '../common/driver-errors.js';
import { InboxEndedError } from '../common/errors.js';
import type { Inbox } from '../common/inbox.js';
import { Pace } from './pace.js';
import { CaughtLimit, SharedTransaction, type SingleEffect } from './transaction.js';

const NOT_SHARED = warning(
  'INBOX_CONFIG',
  'The inbox itself must be the handler, not inside a function or route(), in a pipeline without threads or a rateLimit.',
);
/** An event that is rebuilt or discarded never comes again, and would be remembered for ever. */
const MAX_IN_DOUBT = 10_000;
const ENDED_FOR_ALL =
  'The transaction was shared, so that may have been the effect of another event, and any of its events may be applied. Rebuild their keys before you retry them.';

/**
 * An inbox with `shareTransactions`: what becomes of the events when a shared transaction fails.
 *
 * If the third of five effects throws, the transaction is rolled back. The first two run again at once, and commit. The other three go
 * back to the pipeline, which delivers the third alone. A savepoint for each event would save that repetition, but would double the
 * statements of every event.
 */
export class SharingInbox<Tx> {
  readonly pace: Pace;
  readonly #inbox: Inbox<Tx>;
  readonly #effect: SingleEffect<Tx>;
  /** By `nameOf` an event: part of its effect may have committed without a record, so its next call must fail instead of repeating it. */
  readonly #inDoubt = new Map<string, InboxEndedError>();
  #openShared = 0;
  #lastSharedEnd = -Infinity;
  #hasWarned = false;

  constructor(inbox: Inbox<Tx>, effect: SingleEffect<Tx>) {
    this.pace = new Pace(inbox.connections);
    this.#inbox = inbox;
    this.#effect = effect;
  }

  /** Null if the caller is not a pipeline that follows this inbox's pace. */
  handle(input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): Promise<void> | null {
    const record = callRecordOf(ctx);
    if (record?.sharing === this.pace) {
      if ('key' in input) return this.#alone(input, ctx);
      if (record.shared !== undefined) return this.#together(input, ctx, record.shared);
    }
    if (!this.#hasWarned && record !== undefined && ctx.sessionId !== undefined) {
      this.#hasWarned = true;
      ctx.log.warn(NOT_SHARED, 'shareTransactions has no effect here.');
    }
    return null;
  }

  async #alone(event: OutboxEvent, ctx: HandlerContext): Promise<void> {
    const doubt = this.#doubtOf(event, ctx);
    if (doubt !== undefined) {
      this.#inDoubt.delete(nameOf(event, ctx));
      throw doubt;
    }
    const startedAt = performance.now();
    const effect = async (tx: Tx): Promise<void> => {
      const from = performance.now();
      await this.#effect(tx, event, ctx);
      this.pace.ran(1, performance.now() - from);
    };
    try {
      await this.#inbox.run([event], ctx, effect, true);
    } catch (error) {
      // MySQL ends a deadlock by rolling back the smaller transaction, which is this one.
      const hasMetShared = this.#openShared > 0 || this.#lastSharedEnd >= startedAt;
      if (!hasMetShared || !isConflict(error)) throw error;
      this.#conflict(ctx);
      throw new DeferError(0);
    }
    this.pace.committed(1);
    this.pace.contention.ended(startedAt, 1);
  }

  async #together(events: readonly OutboxEvent[], ctx: HandlerContext, call: SharedCall): Promise<void> {
    const doubt = events.map((event) => this.#doubtOf(event, ctx)).find(Boolean);
    if (doubt !== undefined) throw doubt;
    for (let remaining = events; remaining.length > 0;) {
      const transaction = new SharedTransaction(this.#effect, call, this.pace);
      try {
        call.putBack(remaining.slice(await this.#commit(transaction, remaining, ctx)));
        return;
      } catch (error) {
        remaining = this.#failed(transaction, remaining, error, ctx, call);
      }
    }
  }

  /** @returns the number of events that are applied */
  async #commit(
    transaction: SharedTransaction<Tx>,
    events: readonly OutboxEvent[],
    ctx: HandlerContext,
  ): Promise<number> {
    const startedAt = performance.now();
    let applied = 0;
    let isOpen = true;
    const end = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.#openShared -= 1;
      this.#lastSharedEnd = performance.now();
      this.pace.contention.ended(startedAt, applied);
    };
    this.#openShared += 1;
    // An abort ends the transaction, although its effect may never end.
    callRecordOf(ctx)?.addAbortListener?.(end);
    try {
      await this.#inbox.run(events, ctx, transaction.apply);
      applied = transaction.firstLeft === null ? events.length : events.indexOf(transaction.firstLeft);
      this.pace.committed(applied);
      return applied;
    } finally {
      end();
    }
  }

  /** Returns the events to run again at once. Rethrows an error for which no single effect is to blame. */
  #failed(
    { begun, current, isAbandoned, isEndedByCurrent }: SharedTransaction<Tx>,
    events: readonly OutboxEvent[],
    error: unknown,
    ctx: HandlerContext,
    call: SharedCall,
  ): readonly OutboxEvent[] {
    const hasConflict = error instanceof CaughtLimit ? error.isConflict : isConflict(error);
    if (hasConflict) this.#conflict(ctx);
    if (isAbandoned) return [];
    if (deferralOf(error) !== null && isInboxWait(error)) {
      const waiting = events.filter((event) => this.#inbox.isInAbandoned(event));
      if (waiting.length === 0) throw error;
      // Deferred together, the others would come back with them, and wait as long.
      for (const event of waiting) call.isolate(event);
      call.putBack(events);
      return [];
    }
    if (!hasConflict) this.pace.failed(events.length);
    if (error instanceof InboxEndedError) {
      this.#doubt(isEndedByCurrent ? begun.slice(-1) : begun, error, ctx);
      if (!isEndedByCurrent) throw error;
    }
    if (current === null) throw error;
    const again = hasConflict || ctx.signal.aborted ? 0 : events.indexOf(current);
    if (error instanceof CaughtLimit) {
      ctx.log.info({ id: current.id }, `${error.message} Rolled back, and running its event alone.`);
      call.isolate(current);
    } else call.suspect(current, error);
    call.putBack(events.slice(again));
    return events.slice(0, again);
  }

  #doubt(events: readonly OutboxEvent[], error: InboxEndedError, ctx: HandlerContext): void {
    const doubt = events.length > 1 ? new InboxEndedError(error, ENDED_FOR_ALL) : error;
    for (const event of events) this.#inDoubt.set(nameOf(event, ctx), doubt);
    for (const oldest of [...this.#inDoubt.keys()].slice(0, -MAX_IN_DOUBT)) this.#inDoubt.delete(oldest);
    if (doubt !== error)
      ctx.log.error(
        {
          ...warning(doubt.code, "Correct the effect, and rebuild these events' keys before you retry them."),
          ids: events.map(({ id }) => id),
        },
        doubt.message,
      );
  }

  #doubtOf(event: OutboxEvent, ctx: HandlerContext): InboxEndedError | undefined {
    return this.#inDoubt.size === 0 ? undefined : this.#inDoubt.get(nameOf(event, ctx));
  }

  #conflict(ctx: HandlerContext): void {
    if (this.pace.contention.conflict())
      ctx.log.info(
        {},
        'A shared transaction has met a locked row. Using fewer or smaller transactions for 30 s.',
      );
  }
}

/** The same when the event comes back from the dead-letter table or in a new session, and another in a rebuild. */
function nameOf({ table, id }: OutboxEvent, { pipeline, replayRun }: HandlerContext): string {
  return JSON.stringify([pipeline, replayRun?.id, table, id]);
}
