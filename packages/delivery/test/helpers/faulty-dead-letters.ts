import { StrandlineError, type DeadLetterStore, type NewDeadLetter } from '@strandline/core';
import { MemoryDeadLetters } from '@strandline/test-kit';
import { vi } from 'vitest';

/** The in-memory dead-letter store of one pipeline, with switches for faults and with spies on its calls. */
export class FaultyDeadLetters {
  readonly #table = new MemoryDeadLetters(() => Date.now());
  readonly #inner = this.#table.store();
  /** While true, storing, polling and pruning fail with a transient error. */
  unreachable = false;
  /** The id of an event that the store rejects as too large. */
  rejects: string | null = null;
  /** The time of the scheduled retry that was stored with each failure. */
  readonly retryAts: (string | null)[] = [];

  readonly store = {
    ...this.#inner,
    park: async (fence, key, letters, where, limits, retryAt = null) => {
      this.#injectFaults(letters);
      if (letters.some(({ reason }) => reason !== 'behind' && reason !== 'overflow'))
        this.retryAts.push(retryAt);
      return this.#inner.park(fence, key, letters, where, limits, retryAt);
    },
    skip: async (fence, letter, limits) => {
      this.#injectFaults([letter]);
      return this.#inner.skip(fence, letter, limits);
    },
    failed: (fence, letter, failure, retryAt) => {
      this.retryAts.push(retryAt);
      return this.#inner.failed(fence, letter, failure, retryAt);
    },
    prune: async (fence, isSettled, limit) => {
      this.#injectFaults();
      return this.#inner.prune(fence, isSettled, limit);
    },
    released: vi.fn<DeadLetterStore['released']>(async (...args) => {
      this.#injectFaults();
      return this.#inner.released(...args);
    }),
    suspect: vi.fn<DeadLetterStore['suspect']>((...args) => this.#inner.suspect(...args)),
    release: vi.fn<DeadLetterStore['release']>((...args) => this.#inner.release(...args)),
  } satisfies DeadLetterStore;

  constructor(readonly pipeline = 'shop') {}

  /** The dead letters in every state, in the order of insertion. */
  get all(): ReturnType<MemoryDeadLetters['all']> {
    return this.#table.all(this.pipeline);
  }

  /** The number of polls for released keys. */
  get polls(): number {
    return this.store.released.mock.calls.length;
  }

  waiting(key: string): ReturnType<MemoryDeadLetters['all']> {
    return this.all
      .filter(({ event, state }) => event.key === key && state === 'waiting')
      .sort((a, b) => a.place - b.place);
  }

  idsWaiting(key: string): string[] {
    return this.waiting(key).map(({ event }) => event.id);
  }

  /** Releases a parked key, as an operator does. */
  async retry(key: string): Promise<void> {
    await this.#table.desk().retry(this.pipeline, { key, state: 'waiting' });
  }

  #injectFaults(letters: readonly NewDeadLetter[] = []): void {
    if (this.unreachable)
      throw new StrandlineError('LETTERS_UNAVAILABLE', 'The table is unreachable.', 'Wait.', {
        transient: true,
      });
    if (letters.some(({ event }) => event.id === this.rejects))
      throw new StrandlineError('LETTERS_REFUSED', 'The event is too large.', 'Make it smaller.');
  }
}
