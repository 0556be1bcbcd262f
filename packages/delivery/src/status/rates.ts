import type { ExecutorView } from '../session/view.js';
import { RATE_WINDOW } from '../state/report-changes.js';

/** Events per second. */
export interface Rates {
  /** Events read from the log that were not already settled. */
  readonly admitted: number;
  readonly settled: number;
}

interface Sample extends Rates {
  readonly at: number;
}

/** Computes rates by sampling the executor's counters. With one report per second it keeps eleven samples. */
export class RateMeter {
  #executor: ExecutorView | null = null;
  #samples: Sample[] = [];

  /** Null until there are two samples. */
  snapshot(executor: ExecutorView, now: number): Rates | null {
    if (executor !== this.#executor) {
      // The counters restart with each session.
      this.#executor = executor;
      this.#samples = [];
    }
    const { settled, unsettled } = executor.progress;
    const sample = { at: now, admitted: settled + unsettled, settled };
    this.#samples = this.#samples.filter(({ at }) => now - at <= RATE_WINDOW);
    this.#samples.push(sample);
    const [first] = this.#samples;
    if (first === undefined || first === sample || first.at === now) return null;
    const per = (name: keyof Rates): number =>
      Math.round(((sample[name] - first[name]) * 10_000) / (now - first.at)) / 10;
    return { admitted: per('admitted'), settled: per('settled') };
  }
}
