import type { OutboxEvent } from '@strandline/core';

/** The third attempt may take 16 times the timeout, and the fifth 256 times. */
const GROWTH = 4;
/** Milliseconds: the longest delay of a timer. */
const LONGEST = 2_147_483_647;
/** The events to remember. One that is skipped or discarded never commits, and would stay for ever. */
const MAX_EVENTS = 10_000;

/**
 * The time that an effect gets after it was rolled back at `handlerTimeout`. The rollback frees the locks of an effect that
 * hangs, but one that is merely slow would meet it at every attempt. So each retry may take longer than the one before.
 */
export class Allowances {
  readonly #milliseconds = new Map<string, number>();

  /** Milliseconds; 0 unless the effect of one of these events has timed out. */
  of(events: readonly OutboxEvent[]): number {
    if (this.#milliseconds.size === 0) return 0;
    return events.reduce((most, event) => Math.max(most, this.#milliseconds.get(nameOf(event)) ?? 0), 0);
  }

  /** @returns the allowance of the retry */
  extend(events: readonly OutboxEvent[], elapsed: number): number {
    const allowance = Math.min(Math.ceil(elapsed * GROWTH), LONGEST);
    for (const event of events) this.#milliseconds.set(nameOf(event), allowance);
    for (const oldest of this.#milliseconds.keys()) {
      if (this.#milliseconds.size <= MAX_EVENTS) break;
      this.#milliseconds.delete(oldest);
    }
    return allowance;
  }

  forget(events: readonly OutboxEvent[]): void {
    if (this.#milliseconds.size > 0) for (const event of events) this.#milliseconds.delete(nameOf(event));
  }
}

export function nameOf({ table, id }: OutboxEvent): string {
  return `${table}\0${id}`;
}
