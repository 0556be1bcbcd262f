import { LinkedSet, type Batch, type Linked, type Strand } from '@strandline/core';
import { HUNG_AFTER, hungAfter } from '../telemetry/hung-calls.js';
import { reportTimeoutBegin, reportTimeoutEnd, timeOut } from './failures.js';
import type { CallContext } from './handler-context.js';
import { NOT_CALLED } from './handlers.js';
import type { SessionContext } from './session-context.js';

/** Sweeps per `handlerTimeout`, so a call times out after 1 to 1.25 times that. A timer for each call would cost more. */
const SWEEPS = 4;
/** Milliseconds between sweeps for hung calls when there is no `handlerTimeout`. */
const HUNG_SWEEP_INTERVAL = 1_000;

/** A handler call that has exceeded `handlerTimeout`. */
export interface StuckCall {
  readonly key: string;
  /** The id of the event, or of the first event of a batch. */
  readonly id: string;
  readonly position: string;
  readonly attempt: number;
  /** A lower bound on the milliseconds since the call began. */
  readonly age: number;
}

/** A key whose handler call has not ended. */
export interface RunningCall {
  readonly strand: Strand;
  /** Identifies the call. The keys of one batch share it. */
  readonly context: CallContext;
  /** The call has exceeded `handlerTimeout`. */
  readonly stuck: boolean;
  /** It has done that, or is reported as hung. */
  readonly isOverdue?: boolean;
  /** When it was called, Unix milliseconds. */
  readonly startedAt: number;
}

/** How an asynchronous handler call ended: with its result or, if `threw`, with its error. */
type CallEnded = (
  strand: Strand,
  batch: Batch | null,
  ctx: CallContext,
  value: unknown,
  threw: boolean,
) => void;

/** One pending call. Slots and their callbacks are reused, so a call allocates no closure. */
class Slot implements Linked<Slot> {
  older: Slot | null = null;
  newer: Slot | null = null;
  /** The first one of a batch across keys. */
  strand: Strand | null = null;
  batch: Batch | null = null;
  ctx: CallContext | null = null;
  sweeps = 0;
  /** Unix milliseconds. */
  startedAt = 0;
  /** On the monotonic clock; null until the call times out or is reported as hung. */
  stuckAt: number | null = null;
  readonly fulfilled: (result: unknown) => void;
  readonly rejected: (error: unknown) => void;

  constructor(end: (slot: Slot, value: unknown, threw: boolean) => void) {
    this.fulfilled = (result) => {
      const failure = this.ctx?.failureIn(result);
      if (failure) failure.catch(this.rejected);
      else end(this, result, false);
    };
    this.rejected = (error) => {
      end(this, error, true);
    };
  }
}

/** The handler calls whose promises are pending, and their timeouts. */
export class InFlight {
  /** The milliseconds of the longest overdue call that has succeeded after all. */
  slowestSuccess = 0;
  readonly #context: SessionContext;
  readonly #ended: CallEnded;
  readonly #free: Slot[] = [];
  readonly #busy = new LinkedSet<Slot>();
  readonly #sweeper: NodeJS.Timeout;
  /** Without a timeout, a hung call is only reported. */
  readonly #hasTimeout: boolean;

  constructor(context: SessionContext, ended: CallEnded) {
    this.#context = context;
    this.#ended = ended;
    const { handlerTimeout } = context.config;
    this.#hasTimeout = handlerTimeout < Infinity;
    const interval = this.#hasTimeout ? handlerTimeout / SWEEPS : HUNG_SWEEP_INTERVAL;
    this.#sweeper = setInterval(this.#sweep, interval).unref();
  }

  add(
    strand: Strand,
    batch: Batch | null,
    ctx: CallContext,
    result: PromiseLike<unknown>,
    startedAt: number,
  ): void {
    const slot = this.#free.pop() ?? new Slot(this.#end);
    slot.strand = strand;
    slot.batch = batch;
    slot.ctx = ctx;
    slot.sweeps = 0;
    slot.startedAt = startedAt;
    this.#busy.add(slot);
    void result.then(slot.fulfilled, slot.rejected);
  }

  /** Lets all keys of a call across keys go on, except one. */
  keepOnly(batch: Batch, key: string): void {
    this.#context.executor.batches?.keepOnly(batch, key);
    const [kept] = batch.strands;
    for (const slot of this.#busy) {
      const { strand, ctx, stuckAt } = slot;
      if (slot.batch !== batch || kept === undefined || strand === kept) continue;
      slot.strand = kept;
      if (stuckAt === null || strand === null || ctx === null) continue;
      // The timeout was reported for the call's first key, which goes on now.
      const age = hungAfter(this.#context.config) + performance.now() - stuckAt;
      reportTimeoutEnd(this.#context, strand.head.event, ctx);
      reportTimeoutBegin(this.#context, kept.head.event, ctx, age);
    }
    this.#context.advance();
  }

  /** The number of calls that began less than `age` milliseconds ago. A clock that was set back makes a call old too. */
  countYoung(wall: number, age: number): number {
    let count = 0;
    for (const { startedAt } of this.#busy) if (Math.abs(wall - startedAt) < age) count += 1;
    return count;
  }

  abort(reason: unknown): void {
    for (const slot of this.#busy) slot.ctx?.abort(reason);
  }

  close(): void {
    clearInterval(this.#sweeper);
  }

  /** Longest-running first. */
  *calls(): Generator<RunningCall> {
    for (const { strand: first, batch, ctx, stuckAt, startedAt } of this.#busy) {
      if (first === null || ctx === null) continue;
      const isOverdue = stuckAt !== null;
      for (const strand of batch?.strands ?? [first])
        yield { strand, context: ctx, stuck: this.#hasTimeout && isOverdue, isOverdue, startedAt };
    }
  }

  keys(): string[] {
    return [...this.calls()].map(({ strand }) => strand.key);
  }

  /** The timed-out calls, oldest first. */
  stuck(): StuckCall[] {
    if (!this.#hasTimeout) return [];
    const now = performance.now();
    return [...this.#busy].flatMap(({ strand, stuckAt }) => {
      if (strand === null || stuckAt === null) return [];
      const { key, id, position } = strand.head.event;
      const age = Math.round(now - stuckAt + this.#context.config.handlerTimeout);
      return [{ key, id, position, attempt: strand.attempt, age }];
    });
  }

  readonly #end = (slot: Slot, value: unknown, threw: boolean): void => {
    const { strand, batch, ctx, stuckAt } = slot;
    if (strand === null || ctx === null) return;
    slot.strand = null;
    slot.batch = null;
    slot.ctx = null;
    slot.stuckAt = null;
    this.#busy.remove(slot);
    this.#free.push(slot);
    if (stuckAt !== null) {
      const { key, position } = strand.head.event;
      const late = Math.round(performance.now() - stuckAt);
      const succeeded = !threw && value !== NOT_CALLED;
      if (succeeded)
        this.slowestSuccess = Math.max(this.slowestSuccess, hungAfter(this.#context.config) + late);
      reportTimeoutEnd(this.#context, strand.head.event, ctx);
      this.#context.log.info({ key, position, late, succeeded }, 'a timed-out handler call has ended');
    }
    this.#ended(strand, batch, ctx, value, threw);
  };

  readonly #sweep = (): void => {
    const { executor, happenings, untimed } = this.#context;
    const sweeps = this.#hasTimeout ? SWEEPS : HUNG_AFTER / HUNG_SWEEP_INTERVAL;
    for (const slot of this.#busy) {
      const { strand, batch, ctx } = slot;
      if (ctx !== null && untimed.has(ctx)) continue;
      slot.sweeps += 1;
      if (slot.sweeps <= sweeps || slot.stuckAt !== null || strand === null || ctx === null) continue;
      const { event } = strand.head;
      if (batch !== null) executor.batches?.overdue(batch, this.#hasTimeout);
      else if (this.#hasTimeout) executor.markStuck(strand);
      for (const one of batch?.strands ?? [strand]) happenings.addHead(one, 'stuck');
      slot.stuckAt = performance.now();
      timeOut(this.#context, event, ctx);
    }
    // Timed-out handlers no longer count against the concurrency, and a hung batch has released its search.
    // A hung probe no longer keeps its group's next one waiting.
    if (this.#hasTimeout || (executor.batches ?? executor.groups) !== null) this.#context.advance();
  };
}
