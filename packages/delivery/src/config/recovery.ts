import type { AnyPipelineOptions } from './options.js';

/** `parking.schedule` in milliseconds. */
interface ParkingSchedule {
  readonly initialDelay: number;
  readonly maxDelay: number;
}

/** When keys that are out of retries are tried again without an operator. */
interface SlowRetry extends ParkingSchedule {
  /** Whether keys parked by a permanent error are included. */
  readonly permanent: boolean;
  /** Whether keys halted by a retryable error are included. */
  readonly halted: boolean;
}

/** Behaviour that is on by default, and off where the user has set an option that it would override. */
export interface RecoveryConfig {
  readonly slowRetry: SlowRetry | null;
  /** Slow, failing and held keys overflow to the dead-letter table. */
  readonly isolates: boolean;
  /** The session reads only the rows of a repair, so no other key will come to show that a waiting one is no outage. */
  readonly isRepairOnly?: boolean;
  /** A drain gives up the calls that are known to hang before `drainTimeout`. */
  readonly abortsHanging: boolean;
  /** `parking.concurrency`, or null if dead letters share `concurrency` with live events. */
  readonly storedConcurrency: number | null;
}

const DEFAULT_DELAYS = { initialDelay: 30_000, maxDelay: 900_000 };

/** @param options valid options as the user wrote them, without defaults */
export function recoveryOf(
  options: Omit<AnyPipelineOptions, 'handle'>,
  schedule: ParkingSchedule | null,
): RecoveryConfig {
  const { deadLetters, maxPerKey, overflow, onFailure, parking } = options;
  const keepsPolicy = onFailure !== 'skip' || deadLetters?.skipFailed !== undefined;
  return {
    slowRetry: slowRetryOf(options, parking?.schedule === undefined ? undefined : schedule),
    isolates: deadLetters !== undefined && maxPerKey === undefined && overflow !== 'pause' && keepsPolicy,
    abortsHanging: options.drainTimeout === undefined,
    storedConcurrency: parking?.concurrency ?? null,
  };
}

function slowRetryOf(
  { onFailure, retry }: Omit<AnyPipelineOptions, 'handle'>,
  schedule: ParkingSchedule | null | undefined,
): SlowRetry | null {
  if (schedule === null) return null;
  if (schedule !== undefined) return { ...schedule, permanent: true, halted: onFailure !== 'halt' };
  const isLimited = [onFailure, retry?.attempts, retry?.maxElapsed].some((option) => option !== undefined);
  return isLimited ? null : { ...DEFAULT_DELAYS, permanent: false, halted: true };
}

/** The wait of a key that has run out of retries `rounds` times before. */
export function slowRetryDelay({ initialDelay, maxDelay }: SlowRetry, rounds: number): number {
  return Math.min(maxDelay, initialDelay * 2 ** rounds);
}
