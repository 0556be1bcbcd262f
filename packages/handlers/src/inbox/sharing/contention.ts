/**
 * - `parallel`: several shared transactions at once.
 * - `serial`: one transaction at a time.
 * - `single`: one event in each transaction, as without sharing.
 */
export type Mode = 'parallel' | 'serial' | 'single';

/** Milliseconds of work for which each fallback is tried. */
const TRIAL = 400;
/** Milliseconds after a conflict at which shared transactions run in parallel again. */
const FALLBACK = 30_000;

/**
 * Keeps shared transactions from waiting for each other's rows. If all keys update ten rows, two such transactions lock those in
 * different orders and deadlock, although no single effect could.
 *
 * Either fallback ends that. `serial` is several times faster for a quick statement on a nearby server, and `single` for an effect that
 * mostly waits. The duration of an effect does not tell which applies, so both are tried:
 *
 *     parallel ──conflict──► trial of serial ──► trial of single ──► the faster one ──30 s after the conflict──► parallel
 */
export class Contention {
  #mode: Mode = 'parallel';
  #until = 0;
  /** Null outside a trial. `time` leaves out the periods without a transaction, and is counted up to `lastEnd`. */
  #trial: { readonly since: number; events: number; time: number; lastEnd: number } | null = null;
  /** Events in a millisecond. */
  #serialRate = 0;

  get mode(): Mode {
    return performance.now() < this.#until ? this.#mode : 'parallel';
  }

  /** @returns whether this conflict begins a fallback */
  conflict(): boolean {
    if (this.mode !== 'parallel') return false;
    this.#until = performance.now() + FALLBACK;
    this.#try('serial');
    return true;
  }

  /** @param events those that the transaction has committed */
  ended(startedAt: number, events: number): void {
    const trial = this.#trial;
    if (trial === null || startedAt < trial.since) return;
    const now = performance.now();
    trial.events += events;
    trial.time += now - Math.max(startedAt, trial.lastEnd);
    trial.lastEnd = now;
    if (trial.time < TRIAL) return;
    const rate = trial.events / trial.time;
    if (this.#mode === 'serial') {
      this.#serialRate = rate;
      this.#try('single');
    } else {
      this.#mode = rate < this.#serialRate ? 'serial' : 'single';
      this.#trial = null;
    }
  }

  #try(mode: Mode): void {
    this.#mode = mode;
    this.#trial = { since: performance.now(), events: 0, time: 0, lastEnd: 0 };
  }
}
