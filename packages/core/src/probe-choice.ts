import type { Strand } from './strand.js';

/** A probe is made for a key that an operator names, or else for the one that its sequence number selects. */
export interface Probe {
  readonly sequence: number;
  readonly key: string | null;
}

/**
 * Selects the ready strand for a probe of the circuit breaker. Probes in queue order would not get past a run of poison
 * keys, so the rule rotates:
 *
 * - the newest untried key, which finds healthy events behind the poison and those that have just arrived;
 * - a random untried key, which finds those in between;
 * - the most tried key, which finds a handler that needs several attempts for every event.
 *
 * When all keys have been tried, the first two rules take them in queue order, so that every key is reached.
 *
 * @param ready in queue order
 * @param random a number in [0, 1)
 */
export function chooseProbe(ready: readonly Strand[], probe: Probe, random: number): Strand | undefined {
  const named = ready.find(({ key }) => key === probe.key);
  if (named !== undefined) return named;
  const rule = probe.sequence % 4;
  if (rule === 3) return ready.reduce((most, strand) => (strand.attempt > most.attempt ? strand : most));
  const untried = ready.filter(({ attempt }) => attempt === 0);
  return (rule === 0 ? untried.at(-1) : untried[Math.floor(random * untried.length)]) ?? ready[0];
}
