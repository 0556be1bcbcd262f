import {
  callRecordOf,
  makePasteable,
  pasteable,
  warning,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import { isContention, messageOf } from '@strandline/sql';
import { AbandonedTransactions } from './abandoned.js';
import { AbortWatch, isTimeout } from './abort-watch.js';
import { Allowances } from './allowances.js';
import { Chains, type Waiting } from './chains.js';
import { Claims } from './claims.js';
import type { Database, InboxConnection, OpenTransaction } from './database.js';
import { DatabaseBackoff } from './database-backoff.js';
import { errorKind } from './driver-errors.js';
import { InboxEndedError, MISSING_GRANTS, poolExhaustedError } from './errors.js';
import { HeldClaims } from './held-claims.js';
import type { ValidOptions } from './options.js';
import { isRefusedCommit } from './postgres-guard.js';
import { Pruner } from './pruner.js';
import { Recorder, type EventRecords, type Lacking, type Plan, type Recorded } from './recorder.js';
import { refuseSameName } from './same-name.js';
import type { ServerWatch } from './server-watch.js';
import { LastingRecords } from './lasting-records.js';
import { Leases, type Lease } from './leases.js';
import { Turns, type Turn } from './turns.js';
import type { WitnessCheck } from './witness-check.js';

/** The events of an unfinished insert whose records are looked at. */
const MAX_LOOKED_AT = 100;
/** Milliseconds for which a stop waits until the chains have ended. Their server may be gone. */
const DRAIN_WAIT = 1_000;

/** Commits an effect and the records of its events in one transaction. */
export class Inbox<Tx> {
  readonly lasting: LastingRecords;
  readonly #database: Database<Tx>;
  readonly #claims: HeldClaims;
  readonly #name: string | null;
  readonly #recorder: Recorder;
  readonly #leases: Leases<Tx>;
  readonly #chains: Chains<Tx, Plan>;
  readonly #turns: Turns;
  readonly #pruner: Pruner;
  readonly #watch: ServerWatch | null;
  readonly #witnesses: WitnessCheck | null;
  readonly #backoff = new DatabaseBackoff();
  readonly #allowances = new Allowances();
  readonly #abandoned = new AbandonedTransactions();
  /** The check of the table while it runs, true once it has passed, and null when it is due. */
  #prepared: Promise<void> | true | null = null;
  #hasWarnedOfGrants = false;

  constructor(
    database: Database<Tx>,
    options: ValidOptions,
    watch: ServerWatch | null,
    pool: object,
    effect?: object,
  ) {
    const { name, keep } = options;
    this.#claims = new HeldClaims(new Claims(database, options));
    this.lasting = new LastingRecords(database, options, effect, this.#claims);
    this.#watch = watch;
    this.#witnesses = this.lasting.witnesses;
    this.#database = database;
    this.#name = name;
    this.#recorder = new Recorder(database, options, this.#claims, this.lasting);
    this.#leases = new Leases(database);
    this.#chains = new Chains(database);
    this.#turns = Turns.of(pool, database.size, database.needsSpare);
    this.#pruner = new Pruner(keep);
  }

  get connections(): number {
    return this.#database.size;
  }

  /** Whether the event may have to wait for an abandoned transaction. */
  isInAbandoned(event: OutboxEvent): boolean {
    return this.#abandoned.has(event);
  }

  /** The application may close its client next. */
  async endChains(): Promise<void> {
    await within(DRAIN_WAIT, this.#chains.leases.drain());
  }

  /**
   * Runs the effect for the events that are not recorded yet. Errors of the effect and of the server, deadlocks included,
   * are passed on unchanged: the pipeline's retry policy decides, because the effect may have done more than SQL. The
   * events are deferred instead if the database is read-only, or fails before the effect has begun, and while an abandoned
   * transaction keeps their records locked.
   *
   * @param mayChain whether the transaction may follow or precede another in one transaction of the ORM
   */
  async run(
    events: readonly OutboxEvent[],
    ctx: HandlerContext,
    effect: (tx: Tx, events: readonly OutboxEvent[], open: OpenTransaction) => unknown,
    mayChain = false,
  ): Promise<void> {
    const admission = mayChain && this.#chains.admits(ctx);
    const waiting =
      admission !== false && (await admission)
        ? this.#chains.waiting(() => this.#planNow(events, ctx))
        : null;
    const isLastingReplay = this.lasting.isUsedBy(ctx);
    if (isLastingReplay) await this.lasting.refuseHidden(events, ctx);
    this.#watch?.check(ctx, null);
    this.#backoff.check();
    const abort = new AbortWatch(ctx, this.#allowances.of(events));
    let turn: Turn | undefined;
    try {
      if (events.some(this.#abandoned.has)) await this.#abandoned.waitFor(events, ctx, abort);
      const own = (turn = this.#turns.take(waiting));
      const { lease, fresh, passed, unrecordFrom, committed } = await this.#begin(
        events,
        ctx,
        abort,
        turn,
        waiting,
      );
      const { connection } = lease;
      const open = { abort, connection, unrecordFrom };
      this.#chains.recorded(fresh.length === events.length);
      const steps = {
        effect: (tx: Tx): unknown => effect(tx, fresh, open),
        commit: (): Promise<void> =>
          waiting === null ? connection.commit() : this.#chains.commit(lease, own, ctx),
      };
      await this.#apply(connection, events, fresh, steps, ctx, abort, turn);
      if (connection.confirm !== undefined) {
        turn.end();
        await connection.confirm(ctx).catch((error: unknown) => {
          throw this.#backoff.waitsOut(error, ctx) ? this.#backoff.refused(error, ctx) : error;
        });
      }
      committed();
      this.#backoff.committed();
      this.#allowances.forget(events);
      if (isLastingReplay || !this.#pruner.isDue(ctx)) this.#leases.done(lease);
      else {
        const inbox = this.#claims.nameFor(ctx, this.#name ?? ctx.pipeline);
        await this.#leases.release(connection, () =>
          this.#pruner.prune(connection, inbox, events.length, ctx),
        );
      }
      const refusal = refuseSameName(ctx, passed);
      if (refusal !== null) await refusal;
    } finally {
      turn?.end();
      abort.close();
    }
  }

  /** Takes a connection and records the events. An abort ends these waits. */
  async #begin(
    events: readonly OutboxEvent[],
    ctx: HandlerContext,
    abort: AbortWatch,
    turn: Turn,
    waiting: Waiting<Tx, Plan> | null,
  ): Promise<Recorded & { lease: Lease<Tx> }> {
    const { ready } = turn;
    const call = callRecordOf(ctx);
    const leases = waiting === null ? this.#leases : this.#chains.leases;
    try {
      call?.setQueued?.(true);
      if (ready !== null)
        await abort.wait(
          () => ready,
          () => waiting?.begun && void leases.releaseAside(waiting.begun.lease.connection),
        );
      let begun = waiting?.begun ?? null;
      const own = begun?.plan.own ?? (await this.#prepareCall(events, ctx, abort));
      for (; ; begun = null) {
        const lease =
          begun?.lease ??
          (await abort.wait(
            () => leases.open(({ pooled }) => (pooled && this.#watch?.isStale(ctx, pooled)) ?? false),
            (late) => void leases.release(late.connection),
          ));
        call?.setQueued?.(false);
        const plan = begun?.plan ?? this.#recorder.plan(events, own, ctx);
        const { required } = plan;
        const insert = (): Promise<Recorded | Lacking> =>
          this.#recorder.insert(lease.connection, events, plan, ctx);
        const recorded = await this.#record(lease.connection, events, insert, ctx, abort, turn);
        if (!('lacking' in recorded)) return { lease, ...recorded };
        await this.#leases.rollBackAndRelease(lease.connection, undefined);
        await abort.wait(async () => required && this.#witnesses?.explain(required, recorded.lacking, ctx));
      }
    } catch (error) {
      if (errorKind(error) === 'table-missing') {
        this.#prepared = null;
        this.#claims.lost();
      }
      if (errorKind(error) === 'privilege') this.#warnOfGrants(error, ctx);
      throw !abort.isAborted && this.#backoff.waitsOut(error, ctx)
        ? this.#backoff.refused(error, ctx)
        : error;
    }
  }

  /** Does what must precede a call's transaction. */
  async #prepareCall(
    events: readonly OutboxEvent[],
    ctx: HandlerContext,
    abort: AbortWatch,
  ): Promise<EventRecords> {
    if (this.#prepared !== true) await abort.wait(() => this.#prepare());
    const claim = this.#claims.missingFor(ctx);
    if (claim !== null) await abort.wait(claim);
    const own = this.#recorder.recordsFor(events, ctx);
    const identify = this.#witnesses?.missingFor(own.records.inbox, ctx);
    if (identify) await abort.wait(identify);
    return own;
  }

  /** Null if `#prepareCall` would have to wait, and in a rebuild, whose live records usually exist. */
  #planNow(events: readonly OutboxEvent[], ctx: HandlerContext): Plan | null {
    if (this.#prepared !== true || this.#claims.missingFor(ctx) !== null) return null;
    const own = this.#recorder.recordsFor(events, ctx);
    if (own.live !== undefined || this.#witnesses?.missingFor(own.records.inbox, ctx)) return null;
    return this.#recorder.plan(events, own, ctx);
  }

  /**
   * Runs the effect and commits. An abort during the effect frees the transaction and its connection at once, since the effect
   * may be waiting for just that. The call still lasts until the effect ends, so that its key gets no second call. The
   * connection is closed, because after a ROLLBACK each further statement of the effect would commit by itself.
   *
   * An abort does not end the commit: Postgres would stop waiting for its synchronous standbys, and keep the effect.
   */
  async #apply(
    connection: InboxConnection<Tx>,
    events: readonly OutboxEvent[],
    fresh: readonly OutboxEvent[],
    { effect, commit }: { readonly effect: (tx: Tx) => unknown; readonly commit: () => Promise<void> },
    ctx: HandlerContext,
    abort: AbortWatch,
    turn: Turn,
  ): Promise<void> {
    const outcome: { abandoned?: { readonly reason: unknown } } = {};
    abort.listen((reason) => {
      outcome.abandoned = {
        reason: isTimeout(reason) ? this.#timedOut(reason, fresh, ctx, abort, turn) : reason,
      };
      this.#abandon(connection, events, fresh, ctx, turn);
    });
    try {
      abort.throwIfAborted();
      if (fresh.length > 0) await connection.run(effect);
      abort.listen(null);
      if (outcome.abandoned === undefined) await commit();
    } catch (error) {
      abort.listen(null);
      if (outcome.abandoned === undefined) throw await this.#rollBack(connection, error, ctx);
    }
    // Whatever the effect has made of its closed connection would hide the cause.
    if (outcome.abandoned !== undefined) throw outcome.abandoned.reason;
  }

  /**
   * The transaction keeps its turn until it has ended. The next one would otherwise take the spare connection, which is needed to
   * end the running statement, and could then wait for a row that this one has locked.
   *
   * @param fresh null if the insert of the records has not returned
   */
  #abandon(
    connection: InboxConnection<Tx>,
    events: readonly OutboxEvent[],
    fresh: readonly OutboxEvent[] | null,
    ctx: HandlerContext,
    turn: Turn,
  ): void {
    const { ended, awaitsEffect } = connection.abandon();
    const sample = fresh?.slice(0, 1) ?? events.slice(0, MAX_LOOKED_AT);
    const { records } = this.#recorder.recordsFor(sample, ctx);
    const isLocked = async (): Promise<boolean> => {
      try {
        if (sample.length > 0) await this.#database.tryLock(records);
        return false;
      } catch (error) {
        if (isContention(errorKind(error))) return true;
        throw error;
      }
    };
    turn.keepUntil(this.#abandoned.add(events, { ended, hasRecords: fresh !== null, isLocked }));
    if (!awaitsEffect) turn.end();
  }

  /** The error of an effect that has timed out. The cause is logged now, because the effect may never end. */
  #timedOut(
    reason: unknown,
    events: readonly OutboxEvent[],
    ctx: HandlerContext,
    { startedAt }: AbortWatch,
    turn: Turn,
  ): unknown {
    const retryLimit = this.#allowances.extend(events, performance.now() - startedAt);
    const { waiting, size } = this.#database;
    if (!(waiting > 0 && waiting < Infinity)) {
      ctx.log.warn(
        { retryLimit },
        'Rolled back an inbox effect that has timed out. Its retry may take longer.',
      );
      return reason;
    }
    turn.leaveMore(size);
    const error = poolExhaustedError();
    ctx.log.warn({ ...warning(error.code, error), connections: size, waiting }, error.message);
    return error;
  }

  async #record(
    connection: InboxConnection<Tx>,
    events: readonly OutboxEvent[],
    insert: () => Promise<Recorded | Lacking>,
    ctx: HandlerContext,
    abort: AbortWatch,
    turn: Turn,
  ): Promise<Recorded | Lacking> {
    try {
      const recorded = await abort.wait(insert);
      abort.throwIfAborted();
      this.#watch?.check(ctx, connection.server);
      if ('fresh' in recorded && recorded.fresh.length < events.length)
        this.#logSkipped(events, new Set(recorded.fresh), ctx);
      return recorded;
    } catch (error) {
      // The insert may still be waiting for another transaction, and a ROLLBACK would queue behind it.
      if (!abort.isAborted) throw await this.#rollBack(connection, error, ctx);
      this.#abandon(connection, events, null, ctx, turn);
      throw error;
    }
  }

  /** The handler fails with the server's own error, which has no remedy. */
  #warnOfGrants(error: unknown, { log }: HandlerContext): void {
    if (this.#hasWarnedOfGrants) return;
    this.#hasWarnedOfGrants = true;
    log.warn(
      { reason: messageOf(error), ...pasteable(warning('INBOX_SCHEMA', MISSING_GRANTS), undefined) },
      'The inbox may not use its table, so every event fails.',
    );
  }

  /** @returns the error to throw */
  async #rollBack(connection: InboxConnection<Tx>, error: unknown, ctx: HandlerContext): Promise<unknown> {
    const outcome = await this.#leases.rollBackAndRelease(connection, error);
    if (error instanceof InboxEndedError) return error;
    if (outcome === 'ended' || isRefusedCommit(error)) return new InboxEndedError(error);
    return outcome === 'read-only' ? this.#backoff.refused(error, ctx) : error;
  }

  #logSkipped(events: readonly OutboxEvent[], fresh: ReadonlySet<OutboxEvent>, ctx: HandlerContext): void {
    const ids = events.filter((event) => !fresh.has(event)).map(({ id }) => id);
    ctx.log.debug({ ids }, 'Skipped events that the inbox has already recorded.');
  }

  /** Concurrent calls share one check. After a failure, the next call repeats it. */
  async #prepare(): Promise<void> {
    if (this.#prepared === true) return;
    const prepared = (this.#prepared ??= this.#database.prepare());
    try {
      await prepared;
      if (this.#prepared === prepared) this.#prepared = true;
    } catch (error) {
      if (this.#prepared === prepared) this.#prepared = null;
      // A dead letter keeps only the message. A set-up serves all pipelines.
      makePasteable(error, undefined);
      throw error;
    }
  }
}
