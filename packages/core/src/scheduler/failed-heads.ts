import { invariant } from '../errors/errors.js';
import type { StrandTable } from './strands/strand-table.js';
import type { Strand } from './strands/strand.js';

/**
 * The decisions that the failure policy or an operator can take about a strand's head. A method that returns false found
 * the strand in the wrong state and changed nothing.
 */
export class FailedHeads {
  readonly #strands: StrandTable;

  constructor(strands: StrandTable) {
    this.#strands = strands;
  }

  /** Retries the events of an exhausted batch one by one, to find the one that fails. False for a single event. */
  narrow(strand: Strand): boolean {
    if (strand.state !== 'exhausted' || strand.inFlight <= 1) return false;
    strand.narrow();
    this.#strands.requeue(strand);
    return true;
  }

  /** Stops an exhausted strand. Its events keep holding back the watermark. */
  halt(strand: Strand): void {
    this.#strands.move(strand, 'halted');
  }

  /** Settles the events that an exhausted strand had in flight, once they are stored elsewhere. */
  skip(strand: Strand): void {
    invariant(
      strand.state === 'exhausted',
      () => `the strand of key ${JSON.stringify(strand.key)} has not failed permanently`,
    );
    this.#strands.settleInFlight(strand);
  }

  /** Like `skip`, for all events of the strand. */
  skipAll(strand: Strand): void {
    strand.inFlight = strand.length;
    this.skip(strand);
  }

  /** Ends a backoff early. */
  tryNow(strand: Strand): boolean {
    if (strand.state !== 'backoff') return false;
    this.#strands.requeue(strand);
    return true;
  }

  /** Retries a halted head with a full set of attempts. */
  tryAfresh(strand: Strand): boolean {
    if (strand.state !== 'halted') return false;
    strand.forgetFailures();
    this.#strands.requeue(strand);
    return true;
  }

  /** Treats the head of a waiting strand, alone, as exhausted. Requeueing the strand undoes it. */
  giveUp(strand: Strand): boolean {
    if (strand.state === 'running' || strand.state === 'stuck' || strand.state === 'exhausted') return false;
    this.#strands.move(strand, 'exhausted');
    strand.inFlight = 1;
    return true;
  }
}
