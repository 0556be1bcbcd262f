import { backoff, type ReplicaLag, type ServerLoad } from '@strandline/core';
import type { PruneConfig, PrunePause } from '@strandline/delivery';
/** The chunk size grows after a chunk that took less than this fraction of `longest`. */
const FAST_FRACTION = 0.5;

interface PaceLimits {
  /** Rows. */
  readonly chunk: number;
  /** Milliseconds. */
  readonly longest: number;
}

/**
 * The size of the next chunk, given the milliseconds that the last one took. It is halved, kept, or raised by a
 * quarter.
 */
export function nextChunk(size: number, elapsed: number, { chunk, longest }: PaceLimits): number {
  if (elapsed > longest) return Math.max(1, Math.floor(size / 2));
  if (elapsed >= longest * FAST_FRACTION) return Math.min(size, chunk);
  return Math.min(chunk, Math.ceil(size * 1.25));
}

/** Milliseconds to sleep after working for `elapsed`, so that the fraction `duty` of the time is spent working. */
export function sleepAfter(elapsed: number, duty: number): number {
  return (elapsed * (1 - duty)) / duty;
}

type LoadLimits = Pick<PruneConfig, 'replicaLag' | 'activeSessions'>;

/** The reason why the server's load requires a pause; null if it does not. */
export function pauseFor({ active, replicas }: ServerLoad, limits: LoadLimits): PrunePause | null {
  for (const replica of replicas) {
    const why = lagging(replica, limits.replicaLag);
    if (why !== null) return { kind: 'replicas', why };
  }
  if (active <= limits.activeSessions) return null;
  const why = `${String(active)} sessions are active, above the limit of ${String(limits.activeSessions)}`;
  return { kind: 'busy', why };
}

function lagging({ name, time, bytes }: ReplicaLag, limits: LoadLimits['replicaLag']): string | null {
  // A replica that reports no lag may be arbitrarily far behind.
  if (time === null && bytes === null) return `the replica ${name} does not report its lag`;
  if (bytes !== null && bytes > limits.bytes) return `the replica ${name} is ${String(bytes)} bytes behind`;
  if (time !== null && time > limits.time)
    return `the replica ${name} is ${String(Math.round(time))} ms behind`;
  return null;
}

const MAX_SKIPPED_ROUNDS = 15;

/**
 * Backs off from partitions that are locked. While an attempt waits for its lock, the table's writers queue behind it.
 * So after each consecutive failure partitions are skipped for 1, 3, 7 and at most 15 rounds.
 */
export class PartitionBackoff {
  #failures = 0;
  #roundsToSkip = 0;

  /** Whether this round should try partitions. Call it once per round. */
  begin(): boolean {
    if (this.#roundsToSkip === 0) return true;
    this.#roundsToSkip -= 1;
    return false;
  }

  locked(): void {
    this.#failures += 1;
    this.#roundsToSkip = backoff(1, MAX_SKIPPED_ROUNDS + 1, this.#failures) - 1;
  }

  succeeded(): void {
    this.#failures = 0;
  }
}
