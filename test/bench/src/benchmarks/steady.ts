/**
 * The events at the beginning of a backlog that a steady rate leaves out. While they are delivered, V8 compiles the code,
 * connections open and batches grow to their size, which would otherwise make the rate depend on the size of the backlog.
 */
export function warmUpOf(events: number): number {
  return Math.floor(events / 3);
}

/**
 * Events a second after the warm-up, from the moment of each event in milliseconds, in any order. The clock starts with a whole
 * transaction or batch, whose events share one moment.
 *
 * @param afterwards milliseconds of work after the last event that count as well
 */
export function steadyRate(moments: readonly number[], afterwards = 0): number {
  const sorted = Float64Array.from(moments).sort();
  const [from = NaN, to = NaN] = [sorted[warmUpOf(sorted.length)], sorted.at(-1)];
  return ((sorted.length - 1 - sorted.lastIndexOf(from)) * 1_000) / (to - from + afterwards);
}
