import type { SourceStatus } from '@strandline/core';
import type { PauseReason } from '../telemetry/pause-reason.js';

/** Which of several reasons is told: what an operator has ordered, and then what needs somebody most. */
export const PAUSE_ORDER: readonly PauseReason[] = ['operator', 'offsets', 'window', 'key', 'handlers'];
/** … and which of several states. */
export const SOURCE_ORDER: readonly SourceStatus['state'][] = [
  ...(['reconnecting', 'snapshot', 'paused', 'streaming', 'closed'] as const),
];

/** The first of an order that is among those that were found. */
export function foremost<T>(order: readonly T[], found: readonly (T | null)[]): T | null {
  return order.find((one) => found.includes(one)) ?? null;
}

/** Of times by one clock; all of them must be known, or some. */
export function earliest(times: readonly (string | null)[], which: 'all' | 'some'): string | null {
  const known = times.filter((time) => time !== null).sort();
  return which === 'all' && known.length < times.length ? null : (known[0] ?? null);
}

/** Null where one of them is not known. */
export function sumOrNull(numbers: readonly (number | null | undefined)[]): number | null {
  let sum = 0;
  for (const number of numbers) {
    if (number === null || number === undefined) return null;
    sum += number;
  }
  return sum;
}
