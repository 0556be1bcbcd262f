import { within } from '@strandline/core/timing';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { Committer } from '../engine/committer.js';

/** Milliseconds that a stop gives a store whose last call has failed. One that has just recovered can connect in that time. */
const GRACE = 2_000;

/**
 * A shutdown's waits for the stores. Each call to a silent server takes a whole timeout, and they queue behind each other, so a stop
 * waits only briefly for a store that is known to fail. That loses nothing: an event whose write is given up is delivered again. A
 * store that is only slow gets all the time that it needs.
 */
export class FailingStores {
  /** Without a stop another session follows, which needs the same stores. */
  isStopped = false;
  readonly #committer: Committer;
  readonly #deadLetters: DeadLetterQueue | null;

  constructor(committer: Committer, deadLetters: DeadLetterQueue | null) {
    this.#committer = committer;
    this.#deadLetters = deadLetters;
  }

  /** Waits until no dead letter is being stored. */
  async letters(): Promise<void> {
    if (this.#deadLetters !== null) await this.table(this.#deadLetters.idle());
  }

  /** For a stop that has left calls behind. The release of a dead letter waits for its call, and may never end. */
  async lettersBriefly(): Promise<void> {
    if (this.#deadLetters !== null) await within(GRACE, this.#deadLetters.idle());
  }

  async table(work: Promise<void>): Promise<void> {
    await this.#unlessFailing(work, () => this.#isSqlStoreFailing());
  }

  async finalCommit(): Promise<void> {
    const committer = this.#committer;
    const isFailing = (): boolean =>
      committer.isFailing || (committer.awaited === 'SQL store' && this.#isSqlStoreFailing());
    if (!(await this.#unlessFailing(committer.finish(this.isStopped), isFailing))) committer.giveUp();
  }

  #isSqlStoreFailing(): boolean {
    return this.#deadLetters?.table.available === false || this.#committer.awaitsSqlStore;
  }

  /** False if the work was given up. */
  async #unlessFailing(work: Promise<void>, isFailing: () => boolean): Promise<boolean> {
    while (!(await within(GRACE, work))) if (this.isStopped && isFailing()) return false;
    return true;
  }
}
