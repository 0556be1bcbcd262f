import { recognizeAcrossCopies } from '../errors/across-copies.js';
import { millisecondsOf, type Duration } from '../config/units.js';

/** The longest delay of a timer, in milliseconds. */
const LONGEST_DELAY = 2_147_483_647;

/**
 * Thrown by a handler to be called again with the same event after `delay`. The key's later events wait.
 * A deferral is not a failure: it spends no attempt and does not affect the circuit breaker.
 */
export class DeferError extends Error {
  static {
    recognizeAcrossCopies(this, 'DeferError');
  }

  override readonly name = 'DeferError';
  /** In milliseconds. */
  readonly delay: number;

  /** @throws RangeError unless `delay` is between 0 and 2,147,483,647 milliseconds */
  constructor(delay: Duration) {
    const milliseconds = millisecondsOf(delay);
    super(`The event is deferred for ${String(milliseconds)} ms.`);
    this.delay = milliseconds;
    if (!(typeof milliseconds === 'number' && milliseconds >= 0 && milliseconds <= LONGEST_DELAY))
      throw new RangeError(
        `new DeferError(${String(delay)}): the delay must be 0 to ${String(LONGEST_DELAY)} milliseconds.`,
      );
  }
}

/** The delay of a thrown `DeferError`, or null for any other value. It never throws, not even for a revoked proxy. */
export function deferralOf(thrown: unknown): number | null {
  try {
    return thrown instanceof DeferError ? thrown.delay : null;
  } catch {
    return null;
  }
}

const INBOX_WAIT = 'INBOX_UNAVAILABLE';

/** The deferral of an event whose inbox cannot use its database. Unlike a handler's own, it is reported as a problem. */
export function inboxWait(delay: number, cause?: unknown): DeferError {
  return Object.assign(new DeferError(delay), { code: INBOX_WAIT, cause });
}

/** @param deferral a value for which `deferralOf` is not null */
export function isInboxWait(deferral: unknown): boolean {
  return (deferral as { readonly code?: unknown }).code === INBOX_WAIT;
}
