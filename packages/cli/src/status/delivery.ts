import type { InstanceDetails } from '@strandline/pipeline';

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
