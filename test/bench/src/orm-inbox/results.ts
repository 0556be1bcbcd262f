import type { Tail } from '../report/histogram.js';
import type { BacklogKind } from './lanes.js';

export interface Drain {
  readonly events: number;
  /** Events a second. */
  readonly rate: number;
  /** Microseconds of the contestant's process for each event. */
  readonly cpu: number;
  /** The mean number of events that committed in one transaction of the ORM. */
  readonly perTransaction: number;
  /** Effects that were rolled back. */
  readonly repeated: number;
}

/** Of one process, by workload. */
export interface Results extends Partial<Record<BacklogKind, Drain>> {
  /** `wholeRate` includes the warm-up, and the time before the first effect and after the last. */
  rebuild?: Drain & { readonly wholeRate: number };
  latency?: Tail;
  /** `added` is the milliseconds that the proxy added to a round trip. */
  distant?: Drain & { readonly added: number };
}
