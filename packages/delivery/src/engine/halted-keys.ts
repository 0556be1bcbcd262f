import type { Strand } from '@strandline/core';
import { slowRetryDelay } from '../config/parking.js';
import { problemWarning } from '../support/warnings.js';
import { failureFields } from './failures.js';
import { mayRecover } from './refusals.js';
import type { SessionContext } from './session-context.js';

interface Halt {
  /** How often this head has been halted before. */
  readonly rounds: number;
  readonly timer: NodeJS.Timeout;
  /** On the monotonic clock. */
  readonly dueAt: number;
}

/** Keys that stop in memory: by the `halt` policy, or because the dead-letter table is full or missing. After a retryable error, the latter follow `parking.schedule`. */
export class HaltedKeys {
  readonly #context: SessionContext;
  /** By head, so that the next event of a key starts at the shortest delay. */
  readonly #halts = new WeakMap<object, Halt>();
  readonly #timers = new Set<NodeJS.Timeout>();
  #stopped = false;

  constructor(context: SessionContext) {
    this.#context = context;
  }

  /** @param resume runs when the retry is due, if the strand is still halted at the same event */
  halt(
    strand: Strand,
    error: unknown,
    problem = 'handler failed permanently',
    resume: (strand: Strand) => void = this.retry,
  ): void {
    const { executor, gate, log } = this.#context;
    const { head } = strand;
    const retry = (): void => {
      if (!this.#stopped && strand.length > 0 && strand.state === 'halted' && strand.head === head)
        resume(strand);
    };
    executor.failures.halt(strand);
    // The retry is deferred, because the breaker closes while another call's outcome is being applied.
    gate.refundAfterOutage(strand.group, error, () => setImmediate(retry));
    const retryIn = this.#schedule(strand, error, retry);
    if (retryIn === null) this.#context.stories?.halted(head.event, error);
    log.error(
      { ...failureFields(strand, error), ...problemWarning('KEYS_HALTED'), retryIn },
      `${problem}: the key is halted and holds back the offset; other keys continue${retryIn === null ? '' : '. It will be retried'}`,
    );
  }

  /** Gives a halted head a full set of attempts. */
  readonly retry = (strand: Strand): void => {
    const { executor, happenings } = this.#context;
    happenings.addHead(strand, 'retried');
    executor.failures.tryAfresh(strand);
    this.#context.advance();
  };

  /** When a halted strand is retried; NaN if it waits for an operator. */
  retryAt(strand: Strand | undefined): number {
    const halt = strand && this.#halts.get(strand.head);
    return halt !== undefined && this.#timers.has(halt.timer) ? halt.dueAt : NaN;
  }

  stop(): void {
    this.#stopped = true;
    for (const timer of this.#timers) clearTimeout(timer);
  }

  /** Returns the delay in milliseconds, or null if the key waits for an operator. */
  #schedule(strand: Strand, error: unknown, resume: () => void): number | null {
    const { parking, retry } = this.#context.config;
    const { head } = strand;
    const earlier = this.#halts.get(head);
    if (earlier !== undefined) this.#cancel(earlier.timer);
    if (parking.schedule === null || this.#stopped || !mayRecover(retry, error)) return null;
    const rounds = earlier === undefined ? 0 : earlier.rounds + 1;
    const delay = slowRetryDelay(parking.schedule, rounds);
    const timer = setTimeout(() => {
      this.#cancel(timer);
      resume();
    }, delay);
    this.#timers.add(timer);
    this.#halts.set(head, { rounds, timer, dueAt: performance.now() + delay });
    return delay;
  }

  #cancel(timer: NodeJS.Timeout): void {
    clearTimeout(timer);
    this.#timers.delete(timer);
  }
}
