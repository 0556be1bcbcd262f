import type { OutboxEvent } from '../../events/event.js';
import type { Lane, Strand } from '../strands/strand.js';

/** Consecutive events of one strand. */
export interface BatchPart {
  readonly strand: Strand;
  readonly count: number;
}

/**
 * Why the events of a batch run together:
 *
 * - `fresh`: they were next in the ready queue, and have not failed.
 * - `retry`: they have failed before, or must run alone.
 * - `search`: they are part of a batch that threw.
 */
export type BatchKind = 'fresh' | 'retry' | 'search';

/** One handler call across keys. It carries the `inFlight` events of each strand. */
export class Batch {
  strands: readonly Strand[];
  /** The number of events. */
  readonly size: number;
  /** The highest attempt of any strand. */
  readonly attempt: number;
  /** The call has timed out, and its slot is free. */
  isStuck = false;

  /**
   * @param parts of running strands, starting at their heads
   * @param untested the rest of the batch that threw. Its strands stay `running`; the first may also be the last of `parts`.
   */
  constructor(
    readonly lane: Lane,
    readonly kind: BatchKind,
    public parts: readonly BatchPart[],
    public untested: readonly BatchPart[] = [],
  ) {
    let attempt = 1;
    for (const { strand, count } of parts) {
      strand.inFlight = count;
      attempt = Math.max(attempt, strand.attempt);
    }
    this.strands = parts.map(({ strand }) => strand);
    this.size = sizeOf(parts);
    this.attempt = attempt;
  }

  /** Key by key, each in order. */
  events(): OutboxEvent[] {
    const events: OutboxEvent[] = [];
    for (const { strand, count } of this.parts) strand.events(count, events);
    return events;
  }
}

export function sizeOf(parts: readonly BatchPart[]): number {
  return parts.reduce((sum, { count }) => sum + count, 0);
}

/** Divides the parts after `size` events. A strand may end up on both sides. */
export function splitParts(parts: readonly BatchPart[], size: number): [BatchPart[], BatchPart[]] {
  const first: BatchPart[] = [];
  const second: BatchPart[] = [];
  let left = size;
  for (const { strand, count } of parts) {
    const taken = Math.min(left, count);
    if (taken > 0) first.push({ strand, count: taken });
    if (taken < count) second.push({ strand, count: count - taken });
    left -= taken;
  }
  return [first, second];
}
