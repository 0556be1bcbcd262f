/** For each part of a scenario, in a fixed order, whether it is kept. */
export type Kept = readonly boolean[];

export interface Shrinkable<Scenario> {
  /** The number of parts that can be left out. */
  partsOf(scenario: Scenario): number;
  without(scenario: Scenario, kept: Kept): Scenario;
  /** A smaller scenario must break the same rule. Null without an error. */
  ruleOf(error: Error | null): string | null;
}

/** The smallest scenario that fast-check finds, which still fails by the same seed. */
export async function shrunk<Scenario>(
  scenario: Scenario,
  kind: Shrinkable<Scenario>,
  fails: (smaller: Scenario) => Promise<boolean>,
): Promise<Scenario> {
  const parts = kind.partsOf(scenario);
  // Imported lazily, because only a failure needs it, and the mutation tests start a hundred processes.
  const fc = await import('fast-check');
  const property = fc.property(
    fc.tuple(...Array.from({ length: parts }, () => fc.boolean())),
    async (kept) => !(await fails(kind.without(scenario, kept))),
  );
  const everything: Kept = Array.from({ length: parts }, () => true);
  let smallest = everything;
  await fc.assert(property, {
    examples: [[[...everything]]],
    numRuns: 1,
    // The default reporter would reject, and a failure is expected here.
    noDefaultPlugins: true,
    plugins: [
      () => ({
        onAllRunsComplete: ({ counterexample }) => {
          smallest = counterexample?.[0] ?? everything;
        },
      }),
    ],
  });
  return kind.without(scenario, smallest);
}
