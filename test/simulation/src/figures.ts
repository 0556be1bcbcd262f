/** A seed whose schedule broke a promise. */
export interface BrokenSeed {
  readonly seed: number;
  /** The name of a regression schedule. */
  readonly name?: string;
  /** The rule that was broken, then a colon and the details. */
  readonly error: string;
}

/** The totals of many schedules. */
export interface Figures {
  runs: number;
  /** Committed rows. */
  rows: number;
  /** Counts of what the pipelines did, such as handler calls. */
  readonly seen: Record<string, number>;
  /** How often each fault was injected, including when its target was not running. */
  readonly faults: Record<string, number>;
  /** For each exemption, the schedules in which it excused a violation. */
  readonly excused: Record<string, number>;
  /** The other schedules that allowed for it, and were not played again to see whether they need it. */
  readonly undecided: Record<string, number>;
  readonly broken: BrokenSeed[];
}

export function noFigures(): Figures {
  return { runs: 0, rows: 0, seen: {}, faults: {}, excused: {}, undecided: {}, broken: [] };
}

export function add(figures: Figures, more: Figures): void {
  figures.runs += more.runs;
  figures.rows += more.rows;
  for (const counts of ['seen', 'faults', 'excused', 'undecided'] as const)
    for (const [name, count] of Object.entries(more[counts]))
      figures[counts][name] = (figures[counts][name] ?? 0) + count;
  figures.broken.push(...more.broken);
}

export function tally(names: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const name of names) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}
