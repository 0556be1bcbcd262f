import type { PipelineAnswer } from '@strandline/admin';
import { amount } from '../text/numbers.ts';
import { due, seconds } from '../text/times.ts';
import type { Concern } from './concern.ts';

const ABOUT_PIPELINE = { strand: null, key: null, why: null, holdsUp: null } as const;

/** The circuit breaker, a pause that the destination has asked for, and hung handlers. */
export function deliveryConcerns({ look }: PipelineAnswer, now: number): Concern[] {
  const { breaker, hung, hungFor, stuck } = look;
  const concerns: Concern[] = [];
  const add = (severity: Concern['severity'], leadsTo: Concern['leadsTo'], what: string): void => {
    concerns.push({ ...ABOUT_PIPELINE, severity, leadsTo, what });
  };
  if (breaker?.state === 'open') {
    const next = `Next probe ${due(breaker.nextProbeAt, now)}.`;
    add('outage', 'failing', `The circuit breaker is open: calls fail across keys. ${next}`);
  }
  if (breaker?.state === 'recovering')
    add('notice', 'none', 'The circuit breaker has closed: delivery is ramping up.');
  if (typeof breaker?.throttledUntil === 'string')
    add(
      'notice',
      'none',
      `The destination has asked for a pause. Calls resume ${due(breaker.throttledUntil, now)}.`,
    );
  // Timed-out calls are named with their keys.
  if (hung > stuck)
    add('stands', 'oldest', `${amount(hung, 'handler')} hung, the longest for ${seconds(hungFor)}.`);
  return concerns;
}
