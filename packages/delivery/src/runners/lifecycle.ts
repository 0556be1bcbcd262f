import { makePasteable, type Logger } from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { errorWarning } from '../support/warnings.js';
import type { PipelineState } from '../telemetry/states.js';

interface LifecycleOptions {
  readonly name: string;
  readonly log: Logger;
  /** Also called when a state is entered again, as `running` is by a new session. */
  readonly changed: (state: PipelineState, before: PipelineState) => void;
  /** Releases resources once the state is final, even if `start` was never called. */
  readonly close?: () => Promise<void>;
}

/** Start, stop and the `PipelineState` machine, for a pipeline of either kind and for each of its partitions. */
export class Lifecycle {
  /** The error that ends it, or null. */
  failure: unknown = null;
  /** Whether it has been running or on standby, which shows that its configuration works. */
  hasWorked = false;
  readonly #options: LifecycleOptions;
  readonly #stopping = new AbortController();
  readonly #started: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #end: PromiseWithResolvers<void> = Promise.withResolvers();
  /** Aborts on `stop`. */
  readonly signal: AbortSignal = this.#stopping.signal;
  readonly finished: Promise<void> = this.#end.promise;
  #state: PipelineState = 'idle';
  #main: Promise<void> | null = null;

  constructor(options: LifecycleOptions) {
    this.#options = options;
  }

  get state(): PipelineState {
    return this.#state;
  }

  /** Resolves when `run` calls `working` or returns. `run` must return once `signal` aborts. */
  async start(run: () => Promise<void>): Promise<void> {
    if (this.#state !== 'idle') {
      throw new PipelineError(
        'PIPELINE_STATE',
        `The pipeline ${this.#options.name} is ${this.#state}.`,
        'A pipeline can be started only once. Call definePipeline() again to restart it.',
      );
    }
    this.#setState('starting');
    this.#main = this.#run(run);
    this.#main.then(this.#end.resolve, this.#end.reject);
    try {
      await Promise.race([this.#started.promise, this.#main]);
    } catch (error) {
      // The caller gets the error here, so `finished` must not become an unhandled rejection too.
      this.finished.catch(() => undefined);
      throw error;
    }
  }

  working(state: 'running' | 'standby'): void {
    this.#setState(state);
    this.hasWorked = true;
    this.#started.resolve();
  }

  /** Idempotent. A handler must not `wait`, because the drain waits for that handler. */
  async stop({ wait }: { readonly wait: boolean }): Promise<void> {
    this.#stopping.abort();
    if (this.#state === 'idle') {
      this.#setState('stopped');
      const closed = Promise.resolve(this.#options.close?.()).then(this.#end.resolve);
      if (wait) await closed;
      else closed.catch(this.#end.reject);
      return;
    }
    this.#setState('stopping');
    // `start` and `finished` report the error.
    if (wait) await this.#main?.catch(() => undefined);
  }

  async #run(run: () => Promise<void>): Promise<void> {
    const { name, log, close } = this.#options;
    try {
      await run();
      this.#setState('stopped');
      log.info({}, 'stopped');
    } catch (error) {
      makePasteable(error, name);
      this.failure = error;
      this.#setState('failed');
      log.error(errorWarning(error), 'the pipeline was stopped by an error');
      throw error;
    } finally {
      await close?.();
    }
  }

  #setState(next: PipelineState): void {
    const before = this.#state;
    if (before === 'stopped' || before === 'failed') return;
    const state = this.signal.aborted && next !== 'stopped' && next !== 'failed' ? 'stopping' : next;
    this.#state = state;
    // The other states are logged where more is known about them.
    if (state !== before && (state === 'starting' || state === 'stopping')) this.#options.log.info({}, state);
    this.#options.changed(state, before);
  }
}
