import { pasteable, type HandlerContext, type OutboxEvent, type SharedCall } from '@strandline/core';
import type { OpenTransaction, Shared } from '../common/database.js';
import { InboxEndedError, MISSING_GRANTS } from '../common/errors.js';
import { isRefusedCommit } from '../common/postgres-guard.js';
import { confining } from './hooks.js';
import { timeLimits, type Pace } from './pace.js';
import { StatementWatch } from './statement-watch.js';

export type SingleEffect<Tx> = (tx: Tx, event: OutboxEvent, ctx: HandlerContext) => unknown;

/** Rolls back a transaction in which an effect may have caught a timeout that the sharing has caused. */
export class CaughtLimit extends Error {
  /** @param isConflict a statement has evidently failed, and was not merely slow */
  constructor(readonly isConflict: boolean) {
    super('A statement in a shared transaction has lasted as long as its lock_timeout.');
  }
}

/** Runs effects one after another in an open transaction, within its time limits, and remembers how far they came. */
export class SharedTransaction<Tx> {
  /** The events whose effects have begun. */
  readonly begun: OutboxEvent[] = [];
  /** The event whose effect is running, or has failed. */
  current: OutboxEvent | null = null;
  /** The first event for which no time was left. It and all later ones have no records. */
  firstLeft: OutboxEvent | null = null;
  /** The effect of `current` is known to have ended the transaction, so no other has run outside it. */
  isEndedByCurrent = false;
  /** The transaction was given up while an effect was running, and its events have been put back. */
  isAbandoned = false;
  readonly #effect: SingleEffect<Tx>;
  readonly #call: SharedCall;
  readonly #pace: Pace;
  #startedAt = 0;

  constructor(effect: SingleEffect<Tx>, call: SharedCall, pace: Pace) {
    this.#effect = effect;
    this.#call = call;
    this.#pace = pace;
  }

  readonly apply = async (tx: Tx, events: readonly OutboxEvent[], open: OpenTransaction): Promise<void> => {
    const { lastStart, longest } = timeLimits(this.#call.handlerTimeout);
    const shared = await open.connection.share(longest);
    if (shared === null) {
      this.#pace.stopSharing();
      throw new Error(
        `shareTransactions is off until a restart, because the user lacks DELETE on the inbox table. ${pasteable(MISSING_GRANTS, undefined).remedy}`,
      );
    }
    open.abort.throwIfAborted();
    const startedAt = (this.#startedAt = performance.now());
    const timer = setTimeout(() => {
      this.#abandon(new Error(`A shared transaction may take ${String(longest)} ms.`));
    }, longest);
    try {
      for (const event of events) {
        if (this.begun.length > 0 && performance.now() - startedAt > lastStart) {
          this.firstLeft = event;
          break;
        }
        await this.#run(tx, event, open, shared);
      }
    } finally {
      clearTimeout(timer);
      if (!this.isAbandoned) this.#pace.ran(this.begun.length, performance.now() - startedAt);
    }
    if (this.firstLeft !== null) await open.unrecordFrom(this.firstLeft);
  };

  async #run(
    tx: Tx,
    event: OutboxEvent,
    { abort, connection }: OpenTransaction,
    { limit, around }: Shared,
  ): Promise<void> {
    this.begun.push(event);
    this.current = event;
    const watch =
      limit &&
      new StatementWatch(limit, tx, abort, () => {
        this.#abandon(new CaughtLimit(true));
      });
    try {
      await this.#call.run(event, (own, ctx) => {
        const effect = async (): Promise<void> => {
          await this.#effect(tx, own, ctx);
          abort.throwIfAborted();
        };
        return around === undefined ? effect() : around(effect, confining(event, ctx));
      });
      if (connection.hasEnded === true) throw new InboxEndedError();
      if (watch !== undefined && (await watch.mayHaveMetLimit())) throw new CaughtLimit(watch.hasMetError);
    } catch (error) {
      // pg warns if the rollback has to queue behind a ping.
      await watch?.mayHaveMetLimit();
      this.isEndedByCurrent = connection.hasEnded === true || isRefusedCommit(error);
      throw error;
    }
    abort.throwIfAborted();
    this.current = null;
  }

  /** Aborting the call rolls the transaction back. */
  #abandon(reason: Error): void {
    if (this.current === null || this.isAbandoned) return;
    this.isAbandoned = true;
    this.#pace.ran(this.begun.length, performance.now() - this.#startedAt);
    this.#call.abandon(this.current, reason);
  }
}
