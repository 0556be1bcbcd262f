import { within } from '@strandline/core/timing';
import type { AbortWatch } from '../common/abort-watch.js';
import type { StatementLimit } from '../common/database.js';
import { unwatched } from '../common/use-watch.js';

/**
 * Tells whether an effect may have met the `lock_timeout` of its shared transaction. The effect can catch that error in a
 * savepoint, and a function on the server in an EXCEPTION block, where no client sees it. The event would then commit without a
 * write that never fails when it runs alone.
 *
 * Only a statement that lasts for the whole limit can meet it, and most effects end sooner. During a longer effect, pings show that
 * the connection is free. With a limit of 250 ms, an effect that waits 400 ms for a service passes: four pings are answered
 * meanwhile. One whose UPDATE waits for 250 ms does not, because the ping behind it waits too. Nor does a slow statement, which
 * cannot be told from that.
 */
export class StatementWatch {
  /** A late ping has failed, as it does right behind a statement that has failed. */
  hasMetError = false;
  readonly #limit: StatementLimit;
  readonly #abort: AbortWatch;
  readonly #timer: NodeJS.Timeout;
  /** Every statement that began before this time has been judged. */
  #since = performance.now();
  #mayHaveMetLimit = false;
  #ping: Promise<void> | null = null;

  /**
   * @param onGoingOn is called if the effect goes on after it has evidently met the limit. It may be repeating its statement, and
   * the application's transaction would then become the victim of the deadlock.
   */
  constructor(limit: StatementLimit, tx: unknown, abort: AbortWatch, onGoingOn: () => void) {
    this.#limit = limit;
    this.#abort = abort;
    let ticksSinceMet = 0;
    this.#timer = setInterval(() => {
      // The connection may be another transaction's by now.
      if (abort.isAborted) clearInterval(this.#timer);
      else if (!this.hasMetError) this.#ping ??= this.#send(tx);
      else if ((ticksSinceMet += 1) > 1) onGoingOn();
    }, limit.milliseconds / 3);
  }

  /** To be called when the effect has ended. Waits for the last ping. */
  async mayHaveMetLimit(): Promise<boolean> {
    clearInterval(this.#timer);
    // On a connection that has gone silent, only the abort comes.
    while (this.#ping !== null && !this.#abort.isAborted) await within(this.#limit.milliseconds, this.#ping);
    this.#judge();
    return this.#mayHaveMetLimit;
  }

  async #send(tx: unknown): Promise<void> {
    const sentAt = performance.now();
    const isAnswered = await unwatched(tx, this.#limit.ping).then(
      () => true,
      () => false,
    );
    this.#judge();
    if (isAnswered) this.#since = sentAt;
    this.hasMetError ||= !isAnswered && this.#mayHaveMetLimit;
    this.#ping = null;
  }

  #judge(): void {
    this.#mayHaveMetLimit ||= performance.now() - this.#since >= this.#limit.milliseconds;
  }
}
