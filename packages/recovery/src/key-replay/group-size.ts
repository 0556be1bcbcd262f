import type { PipelineConfig } from '@strandline/delivery';
import { maxReadKeys } from '../history/stretches.js';

/** Targets in milliseconds: how long a group's handlers run, and how long the keys of a large group are held. */
const HANDLING = 2_000;
const HOLDING = 4_000;
const FIRST_GROUP = 32;
const GROWTH = 8;
/**
 * `HOLDING` never shrinks a group below this size. A smaller group's wait between its hold and its handlers is mostly
 * fixed overhead, so fewer keys would not shorten it.
 */
const LARGE_GROUP = 1_000;
/** Each held key adds about 300 bytes to the pipeline's controls, which are read and written whole. */
const MAX_GROUP = 4_000;

/** The size and the durations of the previous group. All are 0 before the first. */
interface GroupCost {
  readonly size: number;
  /** Milliseconds from its first handler call to its last, and from its hold to its end. */
  readonly handling: number;
  readonly holding: number;
}

/**
 * The number of keys in the next group. Each group waits for the owner, opens its connections and searches the history, so large
 * ones are faster. But the live events of held keys pile up in the owner's window, which slows a busy pipeline's other keys.
 */
export function nextGroupSize(
  config: Pick<PipelineConfig, 'concurrency' | 'history'>,
  { size, handling, holding }: GroupCost,
): number {
  const fitting = (wanted: number, taken: number): number => Math.floor((size * wanted) / Math.max(1, taken));
  const limits = [
    GROWTH * size,
    fitting(HANDLING, handling),
    Math.max(LARGE_GROUP, fitting(HOLDING, holding)),
    MAX_GROUP,
    // The history is also read for the events without a key.
    maxReadKeys(config) - 1,
  ];
  return Math.max(Math.min(config.concurrency, FIRST_GROUP), Math.min(...limits));
}
