import type { Batch, CrossKeyBatches, OutboxEvent, Strand } from '@strandline/core';
import { isThenable } from '@strandline/core/mistakes';
import type { BatchHandler, Handler } from '../config/options.js';
import type { CallOrigin } from '../support/call-origin.js';
import { Condition } from '../support/promises.js';
import { CallWatch } from '../telemetry/call-watch.js';
import { BatchCallContext } from './batch-context.js';
import { BatchOutcomes } from './batch-outcomes.js';
import type { CallGate } from './call-gate.js';
import { CallContext } from './handler-context.js';
import { NOT_CALLED, type AnyHandler } from './handlers.js';
import { InFlight } from './in-flight.js';
import { Linger } from './linger.js';
import { endsSession } from './lost-effects.js';
import { Outcomes, type OnExhausted } from './outcomes.js';
import type { SessionContext } from './session-context.js';
import { SharedCallContext } from './shared-context.js';
import { SharedOutcomes } from './shared-outcomes.js';

/** Milliseconds after which a call no longer counts against `Sharing.calls`. That may be 1, and a slow key must not stop the others. */
const SLOW_CALL = 1_000;

/** Calls the handler for each strand or batch that the executor hands out. */
export class Dispatcher {
  readonly inFlight: InFlight;
  readonly gate: CallGate;
  /** True while a handler is on the stack, that is, until its first await. */
  calling = false;
  readonly #context: SessionContext;
  readonly #handle: AnyHandler;
  readonly #origin: CallOrigin;
  readonly #mayCall: () => boolean;
  readonly #outcomes: Outcomes;
  readonly #batchOutcomes: BatchOutcomes;
  readonly #sharedOutcomes: SharedOutcomes;
  readonly #linger: Linger;
  readonly #watch: CallWatch;
  readonly #storedWatch: CallWatch;
  #taking = true;
  /** Unix milliseconds; 0 while no slice is open. */
  #sliceStart = 0;
  #yielded = false;
  /** Created on demand, so that `pump` checks for idleness only during a drain. */
  #idle: Condition | null = null;

  /** @param mayCall asked when a call is ready to start. After a refusal, its owner must call `pump`. */
  constructor(
    context: SessionContext,
    handle: Handler | BatchHandler,
    exhausted: OnExhausted,
    mayCall = (): boolean => true,
  ) {
    const { config, labels, scope } = context;
    const dispatch = this.pump.bind(this);
    this.#context = context;
    this.gate = context.gate;
    this.#handle = handle as AnyHandler;
    this.#origin = config.origin.orCurrent();
    this.#mayCall = mayCall;
    this.#outcomes = new Outcomes(context, exhausted, dispatch);
    this.#batchOutcomes = new BatchOutcomes(context, this.#outcomes);
    this.#sharedOutcomes = new SharedOutcomes(context, this.#outcomes);
    // A replay reads a backlog, and its last batch would wait for events that never come.
    const linger = labels.replay === null ? config.batch?.across && config.batch.linger : undefined;
    this.#linger = new Linger(context.sharing === null ? linger : 0, dispatch);
    this.#watch = new CallWatch(labels, labels.replay === null ? 'live' : 'replay', scope.acrossKeys);
    this.#storedWatch = new CallWatch(labels, 'letter', scope.acrossKeys);
    this.inFlight = new InFlight(context, (strand, batch, ctx, value, threw) => {
      this.#settle(strand, batch, ctx, value, threw);
      this.pump();
    });
  }

  /** Starts every call that may start now, then offers unused permits to other partitions. */
  pump(): void {
    if (!this.#yielded) this.#startCalls();
    this.#context.shared?.permits.serve();
    this.#context.shared?.releases?.serve();
    this.gate.serve();
  }

  /** See `Outcomes.backOff`. */
  backOff(strand: Strand, dueAt: number): void {
    this.#outcomes.backOff(strand, dueAt);
  }

  /** Starts no more calls. Those in flight continue. */
  stopTaking(): void {
    this.#taking = false;
    this.gate.leave();
    this.#outcomes.stop();
    this.#linger.cancel();
    this.#context.executor.batches?.cancelSearches();
  }

  /** Resolves when no call is in flight and none can start. From now on no batch waits to fill. */
  idle(): Promise<void> {
    if (this.#isIdle()) return Promise.resolve();
    const idle = (this.#idle ??= new Condition()).wait();
    if (this.#context.executor.batches !== null) this.pump();
    return idle;
  }

  #startCalls(): void {
    const { config, executor, guard, signals } = this.#context;
    const { batches } = executor;
    if (this.#sliceStart === 0) this.#openSlice();
    while (this.#taking) {
      // A call reads the wall clock once: the guard, the slice and telemetry share it.
      const wall = Date.now();
      if (guard.unconfirmedAt(wall)) break;
      // A clock that was set back ends the slice too.
      if (Math.abs(wall - this.#sliceStart) > config.dispatchSlice) {
        this.#yielded = true;
        break;
      }
      if (this.#isInboxFull(wall)) break;
      if (!(batches === null ? this.#startStrand(wall) : this.#startBatch(batches, wall))) break;
    }
    if (
      batches?.hasWaitingSearch === true &&
      (!this.#taking || executor.holds.paused || this.gate.isPaused)
    ) {
      batches.cancelSearches();
      signals.settled();
    }
    if (this.#idle !== null && this.#isIdle()) this.#idle.notify();
  }

  /** Whether events must wait for a transaction of a sharing inbox to end. */
  #isInboxFull(wall: number): boolean {
    const { executor, sharing } = this.#context;
    if (sharing === null || !executor.canTake) return false;
    if (this.inFlight.countYoung(wall, SLOW_CALL) < sharing.calls()) return false;
    this.#linger.wait(SLOW_CALL / 10);
    return true;
  }

  #startStrand(wall: number): boolean {
    const { executor, scope } = this.#context;
    if (!executor.canTake || !this.#mayCall() || !this.gate.allows()) return false;
    const strand = executor.take(this.gate.nextProbe());
    if (strand === null) return false;
    this.#call(strand, null, scope.isBatched || strand.inFlight > 1 ? strand.inFlightEvents() : null, wall);
    return true;
  }

  #startBatch(batches: CrossKeyBatches, wall: number): boolean {
    const hasLive = batches.canTake('live') && !this.#lingers(batches);
    if (!(hasLive || batches.canTake('stored')) || !this.#mayCall() || !this.gate.allows()) return false;
    const batch = batches.take(this.gate.nextProbe(), !hasLive);
    const first = batch?.strands[0];
    if (batch === null || first === undefined) return false;
    if (batch.lane === 'live') this.#linger.started(batch);
    this.#call(first, batch, this.#context.scope.isBatched || batch.size > 1 ? batch.events() : null, wall);
    return true;
  }

  /** Whether the next batch of live events waits for more events. */
  #lingers(batches: CrossKeyBatches): boolean {
    const { executor, isLogPaused } = this.#context;
    const hasRunningCalls = executor.slots.running > 0;
    const expectsEvents = this.#idle === null && (hasRunningCalls || !isLogPaused);
    if (!expectsEvents || this.gate.isPaused) return false;
    const delay = this.#linger.remaining(hasRunningCalls);
    if (delay <= 0 || !batches.canGrow) return false;
    this.#linger.wait(delay);
    return true;
  }

  /** @param strand the first one of a batch across keys */
  #call(strand: Strand, batch: Batch | null, events: readonly OutboxEvent[] | null, wall: number): void {
    const { scope } = this.#context;
    const { event } = strand.head;
    const { attempt } = batch ?? strand;
    const watch = strand.origin === 'table' ? this.#storedWatch : this.#watch;
    const isShared = events !== null && !scope.isBatched;
    let ctx: CallContext;
    if (events === null) ctx = new CallContext(event, attempt, scope);
    else if (isShared) ctx = this.#sharedContext(event, events, batch, watch);
    else ctx = new BatchCallContext(event, events, attempt, scope);
    this.gate.begin(strand, ctx);
    const input = events ?? event;
    let value: unknown;
    let threw = false;
    this.calling = true;
    try {
      value = this.#origin.run(() => {
        // A listener may set the call's context too.
        const watched = isShared ? null : watch.begin(event, attempt, events, wall);
        ctx.watched = watched;
        const result =
          watched === null ? this.#handle(input, ctx) : watched.run(() => this.#handle(input, ctx));
        // An ORM's query begins only in its `then`. This is free for a native promise, and keeps any other from settling twice,
        // synchronously, or by a throw.
        return isThenable(result) ? Promise.resolve(result) : (ctx.failureIn(result) ?? result);
      });
    } catch (error) {
      value = error;
      threw = true;
    }
    this.calling = false;
    if (!threw && isThenable(value)) this.inFlight.add(strand, batch, ctx, value, wall);
    else this.#settle(strand, batch, ctx, value, threw);
  }

  #sharedContext(
    head: OutboxEvent,
    events: readonly OutboxEvent[],
    batch: Batch | null,
    watch: CallWatch,
  ): CallContext {
    const { config, scope } = this.#context;
    const keepOnly = (key: string): void => {
      if (batch !== null) this.inFlight.keepOnly(batch, key);
    };
    return new SharedCallContext(head, events, {
      scope,
      watch,
      gate: this.gate,
      handlerTimeout: config.handlerTimeout,
      keepOnly,
    });
  }

  /** Every call ends here, whether it was synchronous or not. */
  #settle(strand: Strand, batch: Batch | null, ctx: CallContext, value: unknown, threw: boolean): void {
    ctx.hasEnded = true;
    if (endsSession(this.#context, ctx, threw ? value : undefined)) {
      // A drain that has another cause would make the same call again.
      this.stopTaking();
      this.#apply(strand, batch, ctx, NOT_CALLED, false);
    } else this.#apply(strand, batch, ctx, value, threw);
    this.#context.signals.settled();
  }

  #apply(strand: Strand, batch: Batch | null, ctx: CallContext, value: unknown, threw: boolean): void {
    if (!threw && value !== NOT_CALLED) this.#countTypes(strand, ctx);
    if (this.#context.sharing !== null) this.#sharedOutcomes.apply(strand, batch, ctx, value, threw);
    else if (ctx instanceof BatchCallContext) this.#batchOutcomes.apply(strand, batch, ctx, value, threw);
    else this.#outcomes.apply(strand, ctx, value, threw);
  }

  #countTypes(strand: Strand, ctx: CallContext): void {
    const { counters, stories } = this.#context;
    const { types } = counters;
    if (ctx instanceof BatchCallContext) {
      const events = ctx.succeededEvents();
      const ignored = ctx.ignoredCount === 0 ? null : new Set(ctx.ignoredIn(events));
      events.forEach(({ type }, index) => (types.of(type)[ignored?.has(index) ? 'ignored' : 'handled'] += 1));
      if (ignored !== null)
        for (const [index, event] of events.entries()) if (ignored.has(index)) stories?.ignored(event);
    } else if (ctx.didWork) types.of(strand.head.event.type).handled += 1;
    else {
      types.of(strand.head.event.type).ignored += 1;
      stories?.ignored(strand.head.event);
    }
  }

  /** Without slices, handlers that never wait would work through the whole window without yielding. */
  #openSlice(): void {
    this.#sliceStart = Date.now();
    setImmediate(() => {
      this.#sliceStart = 0;
      if (!this.#yielded) return;
      this.#yielded = false;
      this.pump();
    });
  }

  #isIdle(): boolean {
    const { strands, holds } = this.#context.executor;
    if (strands.running + strands.stuck > 0) return false;
    if (!this.#taking || holds.paused || this.gate.isPaused) return true;
    return !(this.gate.groups?.hasWork ?? strands.hasReady);
  }
}
