import { OwnershipLostError } from '@strandline/core';
import { within } from '@strandline/core/timing';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { Committer } from '../engine/committer.js';
import type { Dispatcher } from '../engine/dispatcher.js';
import type { HaltedKeys } from '../engine/halted-keys.js';
import type { SessionContext } from '../engine/session-context.js';
import { problemWarning } from '../support/warnings.js';
import type { Background } from './background.js';
import type { Backpressure } from './backpressure.js';
import type { ControlSync } from './control-sync.js';
import { FailingStores } from './failing-stores.js';
import { HangingCalls } from './hanging-calls.js';
import type { Interventions } from './interventions.js';
import { leaveCalls } from './left-calls.js';
import type { OffsetKeeper } from './offset-keeper.js';

/** Milliseconds that handlers get after their signal is aborted. */
const ABORT_GRACE = 5_000;
/** Milliseconds for which a drain awaits the calls that are known to hang. */
const HANGING_GRACE = 5_000;
const NOT_ENDED = 'handlers did not end in time; their events will be delivered again';

export interface Components {
  readonly backpressure: Backpressure;
  readonly dispatcher: Dispatcher;
  readonly committer: Committer;
  readonly halted: HaltedKeys;
  readonly deadLetters: DeadLetterQueue | null;
  readonly controls: ControlSync | null;
  readonly keeper: OffsetKeeper | null;
  readonly interventions: Interventions;
}

/** Ends a session: it drains while this process still owns the log, and abandons its work when ownership is lost. */
export class Shutdown {
  readonly #context: SessionContext;
  readonly #components: Components;
  readonly #background: Background | undefined;
  readonly #hanging: HangingCalls;
  readonly #stores: FailingStores;
  readonly #begun: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #stopped: PromiseWithResolvers<void> = Promise.withResolvers();
  /** The first cause wins. Its error is null after `stop`. */
  #cause: { readonly error: unknown } | null = null;

  constructor(context: SessionContext, components: Components, background: Background | undefined) {
    this.#background = background;
    this.#context = context;
    this.#components = components;
    this.#hanging = new HangingCalls(context, components.dispatcher.inFlight);
    this.#stores = new FailingStores(components.committer, components.deadLetters);
  }

  /** Runs `work` until it or the session ends, then shuts down. Rejects with the cause, unless that was `stop`. */
  async after(work: () => Promise<void>): Promise<void> {
    const { stream, guard } = this.#context;
    const onLost = (): void => {
      this.lose(stream.lost.reason);
    };
    stream.lost.addEventListener('abort', onLost);
    if (stream.lost.aborted) onLost();
    stream.onDoubt?.(guard.setDisconnected.bind(guard));
    try {
      // One race for the whole session: a race per batch kept handled batches alive. Closing the stream ends a pending read.
      await Promise.race([work(), this.#begun.promise]);
    } catch (error) {
      // Not `begin`: the events before a fault in the log are still dispatched.
      this.#cause ??= { error };
    }
    this.#background?.abort();
    const { error } = this.#cause ?? { error: null };
    try {
      await (error instanceof OwnershipLostError ? this.#abandon(error) : this.#drain());
    } finally {
      this.#components.backpressure.close();
      stream.lost.removeEventListener('abort', onLost);
    }
    if (error !== null) throw error as unknown;
  }

  /** Waits for the calls that the drain has left, so that the next session cannot overlap one. A stop ends the wait. */
  async beforeNextSession(): Promise<void> {
    const { dispatcher } = this.#components;
    if (!this.#stores.isStopped && dispatcher.inFlight.keys().length > 0)
      await this.#outlast(dispatcher.idle());
  }

  /** Ends the session without an error. */
  readonly stop = (): void => {
    this.#stopped.resolve();
    this.#hanging.stopped();
    this.#stores.isStopped = true;
    this.begin(null);
  };

  /** Stops admission and dispatch. `after` does the rest. */
  begin(error: unknown): void {
    if (this.#cause !== null) return;
    this.#cause = { error };
    this.#begun.resolve();
    this.#stopTaking();
    this.#components.backpressure.stop();
  }

  /** Aborts the handlers even during a drain, because the new owner may be running the same keys. */
  lose(error: unknown): void {
    this.begin(error);
    this.#abort(error);
  }

  /** Resolves when no handler runs and nothing is being stored. Unlike `after`, it has no time limit. */
  async idle(): Promise<void> {
    await this.#components.dispatcher.idle();
    await this.#components.deadLetters?.idle();
  }

  async #drain(): Promise<void> {
    const { gate, guard, signals, stream } = this.#context;
    const { dispatcher, keeper } = this.#components;
    if (guard.unconfirmed) this.#stopTaking();
    gate.drain();
    signals.dispatch();
    const letters = (): Promise<unknown> => this.#stores.letters();
    const end = await this.#awaitCalls(dispatcher.idle().then(letters));
    if (end === 'expired') {
      this.#abort(new Error('The pipeline is stopping, and drainTimeout has expired'));
      if (!(await within(ABORT_GRACE, dispatcher.idle().then(letters)))) this.#warn(NOT_ENDED);
    }
    this.#stopTaking();
    if (end === 'hanging') await this.#stores.lettersBriefly();
    await keeper?.finish();
    await this.#stores.finalCommit();
    await this.#background?.stop();
    await this.#stores.table(this.#close(true));
    await stream.close();
  }

  /** `hanging`: a stop has left the last calls behind. `expired`: `drainTimeout` has passed. */
  async #awaitCalls(idle: Promise<unknown>): Promise<'ended' | 'hanging' | 'expired'> {
    const { config, scope } = this.#context;
    const deadline = performance.now() + config.drainTimeout + ABORT_GRACE;
    const onlyHanging: PromiseWithResolvers<void> = Promise.withResolvers();
    const check = (): void => {
      if (this.#hanging.check()) onlyHanging.resolve();
    };
    // It repeats, because a call's or a group's first timeout may come during the drain.
    const timer = setInterval(check, HANGING_GRACE);
    const end = Promise.race([idle.then(() => 'ended'), onlyHanging.promise]);
    const isInTime = await within(config.drainTimeout, end).finally(() => {
      clearInterval(timer);
    });
    if (!isInTime) return 'expired';
    if ((await end) === 'ended') return 'ended';
    leaveCalls(scope.eventsOf, this.#components.dispatcher.inFlight.calls(), deadline);
    this.#warn(NOT_ENDED);
    return 'hanging';
  }

  /** Waits for every handler, so that the next session cannot overlap one. After `stop` there is no next session. */
  async #abandon(error: OwnershipLostError): Promise<void> {
    const { dispatcher, keeper } = this.#components;
    this.#abort(error);
    keeper?.close();
    await this.#context.stream.close();
    // This saves the settled work if no other process has claimed the offset yet, and is fenced otherwise.
    await this.#stores.finalCommit();
    await this.#background?.stop();
    void this.idle().then(() => this.#close(false));
    const idle = dispatcher.idle().then(() => this.#stores.letters());
    if ((await this.#awaitCalls(idle)) === 'expired') await this.#outlast(idle);
  }

  async #outlast(idle: Promise<unknown>): Promise<void> {
    this.#warn(
      'handlers are ignoring their abort signal; this process cannot become a standby until they end',
    );
    await Promise.race([idle, this.#stopped.promise]);
    if (!(await within(ABORT_GRACE, idle))) this.#warn(NOT_ENDED);
  }

  #stopTaking(): void {
    this.#components.dispatcher.stopTaking();
    this.#components.halted.stop();
    this.#components.deadLetters?.stopTaking();
  }

  #abort(reason: unknown): void {
    const { inFlight } = this.#components.dispatcher;
    this.#stopTaking();
    // After a restart of the SQL store, this process may still park the event, or skip it, for an error that is not the event's.
    if (reason instanceof OwnershipLostError)
      for (const { context } of inFlight.calls())
        if (!context.signal.aborted) this.#context.cutShort.add(context);
    inFlight.abort(reason);
    this.#components.deadLetters?.crashes.abort();
  }

  async #close(graceful: boolean): Promise<void> {
    const { dispatcher, controls, interventions, deadLetters } = this.#components;
    dispatcher.inFlight.close();
    this.#context.guard.close();
    controls?.close();
    interventions.close();
    await deadLetters?.table.close(graceful);
  }

  #warn(message: string): void {
    const keys = this.#components.dispatcher.inFlight.keys().slice(0, 10);
    const remedy =
      'Restart the process if the handler does not return. In a handler of your own, pass ctx.signal to the operations that it awaits.';
    this.#context.log.warn({ keys, ...problemWarning('HANDLERS_HUNG', remedy) }, message);
  }
}
