import type { OutboxEvent } from '@strandline/core';

/** Milliseconds after which a call counts as hung when there is no `handlerTimeout`. */
export const HUNG_AFTER = 30_000;

/** Milliseconds after which a call is reported. */
export function hungAfter({ handlerTimeout }: { readonly handlerTimeout: number }): number {
  return handlerTimeout === Infinity ? HUNG_AFTER : handlerTimeout;
}

/** A handler call that is still running after `handlerTimeout`, or after 30 seconds without one. */
export interface HungCall {
  readonly key: string;
  /** The id of the event, or of the first event of a batch. */
  readonly id: string;
  readonly position: string;
  readonly attempt: number;
  /** A lower bound on the milliseconds since the call began. */
  readonly age: number;
}

interface Call {
  readonly attempt: number;
}

/** The hung calls of live events and of dead letters. A call stays listed until it ends, even after its session has. */
export class HungCalls {
  readonly #calls = new Map<Call, { readonly event: OutboxEvent; readonly startedAt: number }>();

  add(call: Call, event: OutboxEvent, age: number): void {
    this.#calls.set(call, { event, startedAt: performance.now() - age });
  }

  delete(call: Call): void {
    this.#calls.delete(call);
  }

  /** Oldest first. */
  list(): HungCall[] {
    const now = performance.now();
    return [...this.#calls].map(([{ attempt }, { event, startedAt }]) => {
      const { key, id, position } = event;
      return { key, id, position, attempt, age: Math.round(now - startedAt) };
    });
  }
}
