import type { Probe } from '../pacing/circuit-breaker.js';
import type { OutboxEvent } from '../events/event.js';
import type { Strand } from './strands/strand.js';

/** The rules that take turns among the keys in the window. */
export const PROBE_RULES = 3;

/**
 * Selects the ready strand for a probe of the circuit breaker. Probes in queue order would not get past a run of failing
 * keys. So every other one goes to a key from beyond the window, if there is one, and the others rotate among:
 *
 * - the newest untried key, which finds healthy events behind the failing ones and those that have just arrived;
 * - a random untried key, which finds those in between;
 * - the most tried key, which finds a handler that needs several attempts for every event.
 *
 * When all keys have been tried, the first two rules take them in queue order, so that every key is reached.
 *
 * @param ready in queue order
 */
export function chooseProbe(
  ready: readonly Strand[],
  { key, sequence }: Probe,
  random: () => number,
): Strand | undefined {
  const named = ready.find((strand) => strand.key === key);
  const ahead = sequence % 2 === 1 ? ready.find(({ origin }) => origin === 'ahead') : undefined;
  if (named !== undefined || ahead !== undefined || ready.length === 0) return named ?? ahead;
  const rule = sequence % PROBE_RULES;
  if (rule === 2) return ready.reduce((most, strand) => (strand.attempt > most.attempt ? strand : most));
  const untried = ready.filter(({ attempt, origin }) => attempt === 0 && origin !== 'ahead');
  return (rule === 0 ? untried.at(-1) : randomByGroup(untried, random)) ?? ready[0];
}

/** Events of one transaction and type tend to fail together, so a random choice gives each such group the same chance. */
export function probeGroupOf({ transaction, type }: OutboxEvent): string {
  return `${transaction.id} ${type ?? ''}`;
}

function randomByGroup(strands: readonly Strand[], random: () => number): Strand | undefined {
  const groups = new Map<string, Strand[]>();
  for (const strand of strands) {
    const name = probeGroupOf(strand.head.event);
    if (groups.get(name)?.push(strand) === undefined) groups.set(name, [strand]);
  }
  const group = [...groups.values()][Math.floor(random() * groups.size)] ?? [];
  return group[Math.floor(random() * group.length)];
}
