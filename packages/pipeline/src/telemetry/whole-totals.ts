import type { Totals } from './counters.js';

/** Counts, and records of counts. */
interface Counts {
  readonly [name: string]: number | Counts;
}

/** What several have done together. */
export function addTotals(first: Totals, ...others: readonly Totals[]): Totals {
  const all: readonly Counts[] = others.map((one) => ({ ...one }));
  return all.reduce(added, { ...first }) as unknown as Totals;
}

/** All names are those of the first. */
function added(a: Counts, b: Counts): Counts {
  const sums = Object.entries(a).map(([name, value]): [string, number | Counts] => {
    const other = b[name];
    if (typeof value === 'number') return [name, value + (typeof other === 'number' ? other : 0)];
    return [name, typeof other === 'object' ? added(value, other) : value];
  });
  return Object.fromEntries(sums);
}
