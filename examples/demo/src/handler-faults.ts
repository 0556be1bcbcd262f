import { setTimeout as delay } from 'node:timers/promises';
import { PermanentError } from 'strandline';

/** One order in this many gets each fault. They are primes, so no order before the 600th gets two. */
const REFUSED = 31;
const UNREACHABLE = 29;
const SLOW = 67;

/** The first order that is parked, and the first that is late. */
export const TROUBLED = { refused: String(REFUSED), late: String(UNREACHABLE) };

/** The duration of a carrier outage and of a slow order, in milliseconds. */
const OUTAGE = 120_000;
const SLOWNESS = 40_000;

/** The `handlerTimeout` while faults are injected. */
export const HANDLER_TIMEOUT = 15_000;

/**
 * Injects handler faults under `--keep`, so that the console has problems to show: one order in 31 fails permanently,
 * one in 29 fails for two minutes, and one in 67 exceeds the handler timeout.
 */
export class HandlerFaults {
  readonly #since = new Map<string, number>();

  async inject(order: string, attempt: number, signal: AbortSignal): Promise<void> {
    const id = Number(order);
    if (id % REFUSED === 0) throw new PermanentError('the carrier does not deliver to this address');
    if (id % UNREACHABLE === 0 && this.#isOut(order)) {
      throw attempt <= 3
        ? coded('CARRIER_TIMEOUT', 'the carrier did not respond within 2 s')
        : coded('CARRIER_UNAVAILABLE', 'the carrier returned 503 Service Unavailable');
    }
    // Honor the signal. A handler that ignores it would block its key, even for an operator.
    if (id % SLOW === 0 && attempt === 1) await delay(SLOWNESS, undefined, { signal });
  }

  #isOut(order: string): boolean {
    const since = this.#since.get(order) ?? Date.now();
    this.#since.set(order, since);
    return Date.now() - since < OUTAGE;
  }
}

function coded(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}
