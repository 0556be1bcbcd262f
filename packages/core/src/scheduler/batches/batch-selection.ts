import type { BatchPart } from './batch.js';
import type { Entry, Strand } from '../strands/strand.js';

export interface BatchLimits {
  /** A single larger event is a batch of its own. */
  readonly maxBytes: number;
  /** Only keys of one group share a batch, such as the keys of one worker thread. */
  readonly groupOf?: ((key: string) => number) | undefined;
}

/** As a literal, V8 could allocate it in the old generation, where it would retain its strand until a full collection. */
class Part implements BatchPart {
  constructor(
    readonly strand: Strand,
    readonly count: number,
  ) {}
}

/** Whether the head has not failed and may run with other events. */
export function isFresh(strand: Strand): boolean {
  return strand.attempt === 0 && !strand.alone;
}

/**
 * Selects the events of the next batch from the ready queue, without changing it. A key gives all its events before the
 * next key gives any, so a batch ties up as few keys as possible and leaves the others to concurrent batches. Retries
 * are batched only with each other, and carry only their heads.
 *
 * @param first the front of the ready queue
 * @returns the parts in queue order
 */
export function selectBatch(first: Strand, max: number, limits: BatchLimits): BatchPart[] {
  const parts: BatchPart[] = [];
  scan(first, max, limits, parts);
  return parts;
}

/** Whether waiting for more events would not make the next batch larger. */
export function isBatchFull(first: Strand, max: number, limits: BatchLimits): boolean {
  return scan(first, max, limits, null);
}

/** Appends the batch to `parts`, and returns whether it is full. */
function scan(
  first: Strand,
  max: number,
  { maxBytes, groupOf }: BatchLimits,
  parts: BatchPart[] | null,
): boolean {
  if (first.alone) {
    parts?.push(new Part(first, 1));
    return true;
  }
  const isRetry = first.attempt > 0;
  const group = groupOf?.(first.key);
  let size = 0;
  let bytes = 0;
  for (let strand: Strand | null = first; strand !== null; strand = strand.nextReady) {
    if (strand.alone || strand.attempt > 0 !== isRetry || groupOf?.(strand.key) !== group) continue;
    const wanted = Math.min(max - size, isRetry ? 1 : strand.batchable);
    let count = 0;
    for (let entry: Entry | null = strand.head; entry !== null && count < wanted; entry = entry.next) {
      bytes += entry.event.bytes;
      if (bytes > maxBytes && size + count > 0) break;
      count += 1;
    }
    if (count > 0) parts?.push(new Part(strand, count));
    size += count;
    if (size === max || bytes >= maxBytes) return true;
  }
  return false;
}
