import type { InstanceDetails } from '@strandline/pipeline';
import { amount } from '../text.js';
import { secondsText } from '../units.js';

/** The status lines that tell delivered events from merely settled ones. */
export function deliveryFacts(details: InstanceDetails): (readonly [string, string])[] {
  const { succeeded, parkedEvents, skippedEvents, breaker } = details;
  const facts: (readonly [string, string])[] = [];
  if (succeeded !== null) {
    const counts = `${String(succeeded)} succeeded, ${String(parkedEvents)} parked, ${String(skippedEvents)} skipped`;
    const filtered = details.filtered > 0 ? `, ${String(details.filtered)} filtered` : '';
    const ignored = details.ignored > 0 ? `, ${String(details.ignored)} ignored` : '';
    facts.push(['events', `${counts}${filtered}${ignored} since the takeover`]);
  }
  if (breaker !== null) facts.push(['breaker', breakerText(breaker)]);
  return facts;
}

/** An owner's problems with delivery. */
export function deliveryProblems(details: InstanceDetails): string[] {
  const { breaker, hung, hungFor, succeeded, skippedEvents } = details;
  const problems: string[] = [];
  if (breaker?.state === 'open')
    problems.push(
      'the circuit breaker is open: calls fail across keys. Delivery resumes when a probe succeeds',
    );
  if (hung > 0)
    problems.push(
      `${amount(hung, 'handler')} hung, the longest for ${secondsText(hungFor)}: the offset cannot advance. Restart ` +
        'the process if they do not return',
    );
  if (succeeded === 0 && skippedEvents > 1)
    problems.push(
      `no event has succeeded, and ${String(skippedEvents)} were skipped. See strandline dead-letters list`,
    );
  return problems;
}

function breakerText({
  state,
  since,
  nextProbeAt,
  throttledUntil,
}: NonNullable<InstanceDetails['breaker']>): string {
  return [
    since === null ? state : `${state} since ${since}`,
    ...(nextProbeAt === null ? [] : [`next probe at ${nextProbeAt}`]),
    ...(throttledUntil === null ? [] : [`the destination asked to wait until ${throttledUntil}`]),
  ].join(', ');
}
